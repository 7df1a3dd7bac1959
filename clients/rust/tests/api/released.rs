// SPDX-License-Identifier: Apache-2.0
//! Programs for the crate of 0.3.0 that its own tests do not cover. tests/compat runs those.

use std::panic::{RefUnwindSafe, UnwindSafe};

use firn::*;

use crate::{MINUTE, failure, listed};

#[test]
fn a_clone_of_a_database_is_a_keyspace_that_does_not_keep_it_open() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open(&folder)?;
    let worker: Keyspace = db.clone();
    let _: Keyspace = Reader::open(&folder)?.clone();
    drop(db);
    assert_eq!(failure(worker.get("k")), ErrorKind::Closed);
    Database::open(&folder)?.close()
}

#[test]
fn types_keep_their_auto_traits() {
    fn sent<T: Send + Unpin + UnwindSafe + RefUnwindSafe>() {}
    fn shared<T: Send + Sync + Unpin + UnwindSafe + RefUnwindSafe>() {}
    fn local<T: Unpin + UnwindSafe + RefUnwindSafe>() {}
    shared::<(Database, Reader, Keyspace, Snapshot, Pinned, Error, Statistics, Change, Event)>();
    shared::<(Options, KeyspaceOptions, WriteOptions, Resources, ReaderStatus, ScrubStatus)>();
    sent::<(Iter, Cursor, Batch, Transaction, BulkLoad, Changes)>();
    local::<(TransactionView, Iter<TransactionView>, Cursor<TransactionView>)>();
}

#[test]
fn a_second_with_drops_the_expiry_and_a_weak_durability() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open_with(&folder, &Options::new().durability(Durability::Disk))?;
    let cache = db.with(WriteOptions::new().expire_after(MINUTE).durability(Durability::Process));
    let syncs = db.statistics().wal_syncs;
    cache.with(WriteOptions::new()).put("k", "v")?;
    assert!(db.statistics().wal_syncs > syncs);
    let mut cursor = db.cursor(..);
    assert!(cursor.move_next()?.is_some() && cursor.expires().is_none());
    Ok(())
}
