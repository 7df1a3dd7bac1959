// SPDX-License-Identifier: Apache-2.0
//! Traits, lifetimes and signatures that programs rely on, although no example shows them.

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

#[test]
fn programs_that_name_shorter_lifetimes_still_compile() -> Result<()> {
    struct Report<'a>(Snapshot<'a>, Iter<'a>, Transaction<'a>, Batch<'a>);
    fn report<'a>(db: &'a Database, users: &'a Keyspace) -> Report<'a> {
        let mut batch = Batch::new();
        batch.in_keyspace(users).put("k", "v");
        Report(db.snapshot().in_keyspace(users), users.range(..), db.begin(), batch)
    }
    let db = Database::in_memory()?;
    let users = db.keyspace("users")?;
    let Report(snapshot, entries, transaction, batch) = report(&db, &users);
    db.write(&batch)?;
    let view = transaction.in_keyspace(&users); // Still in scope at the commit.
    view.put("l", "w");
    transaction.commit()?;
    assert_eq!(
        [listed(snapshot.range(..)), listed(entries), listed(users.range(..))],
        ["", "", "k=v l=w"]
    );
    Ok(())
}

#[test]
fn a_batch_may_stay_in_scope_after_the_lifetime_that_it_names() -> Result<()> {
    fn fill<'a>(batch: &mut Batch<'a>, users: &'a Keyspace) {
        batch.in_keyspace(users).put("k", "v");
    }
    let mut batch = Batch::new();
    let db = Database::in_memory()?;
    fill(&mut batch, &db);
    db.write(&batch)?;
    db.close()
}

#[test]
fn methods_that_are_named_by_path_return_borrows() -> Result<()> {
    fn snapshots(keyspaces: &[Keyspace]) -> impl Iterator<Item = Snapshot<'_>> {
        keyspaces.iter().map(Keyspace::snapshot)
    }
    // As the crates for self-referential structs take them.
    fn takes(
        _: impl Fn(&Keyspace) -> Snapshot<'_>,
        _: impl Fn(&Keyspace) -> Transaction<'_>,
        _: impl Fn(&Keyspace, std::ops::RangeFull) -> Iter<'_>,
        _: impl Fn(&Keyspace, std::ops::RangeFull) -> Cursor<'_>,
        _: impl Fn(&Keyspace, Vec<u8>) -> Result<Option<Pinned<'_>>>,
    ) {
    }
    takes(
        Keyspace::snapshot,
        Keyspace::begin,
        Keyspace::range,
        Keyspace::cursor,
        Keyspace::get_pinned,
    );
    assert_eq!(snapshots(&[Database::in_memory()?.keyspace("users")?]).count(), 1);
    Ok(())
}
