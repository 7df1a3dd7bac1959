// SPDX-License-Identifier: Apache-2.0
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::sync::{Arc, mpsc};
use std::time::{Duration, UNIX_EPOCH};
use std::{fs, thread};

use firn::ErrorKind::*;
use firn::*;

use crate::{MINUTE, failure, in_memory, join, listed, text};

#[test]
fn data_survives_reopening_under_a_path_that_is_not_utf8() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join(OsStr::from_bytes(b"caf\xe9"));
    let db = Database::open(&path)?;
    db.put([], [])?;
    db.keyspace("größe")?.put([0, 255], vec![7; 100_000])?;
    assert_eq!(failure(Database::open(&path)), Busy);
    db.close()?;

    let db = Database::open_with(&path, &Options::new().read_only(true))?;
    assert_eq!(db.get("")?, Some(vec![]));
    assert_eq!(db.keyspaces()?, ["größe"]);
    assert_eq!(*db.keyspace("größe")?.get_pinned([0, 255])?.unwrap(), [7; 100_000]);
    assert_eq!(failure(db.put("k", "v")), ReadOnly);
    drop(db);
    let fresh = Options::new().error_if_exists(true);
    assert_eq!(failure(Database::open_with(&path, &fresh)), AlreadyExists);
    Database::destroy(&path)?;
    assert!(!path.exists());
    Ok(())
}

#[test]
fn write_options_apply_only_to_their_handle() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let options = Options::new().durability(Durability::Process).sync_interval(Duration::ZERO);
    let db = Database::open_with(&folder, &options)?;
    let durable = db.with(WriteOptions::new().durability(Durability::Disk));
    let syncs = |write: &dyn Fn() -> Result<()>| {
        let before = db.statistics().wal_syncs;
        write().unwrap();
        db.statistics().wal_syncs > before
    };
    assert!(syncs(&|| durable.put("a", "1")));
    assert!(!syncs(&|| db.put("a", "2")));
    assert!(syncs(&|| db.sync()));
    assert!(syncs(&|| durable.write(Batch::new().put("a", "3"))));
    assert!(syncs(&|| durable.transact(|transaction| {
        transaction.delete("a");
        Ok(())
    })));
    db.set_option(MutableOption::Durability(Durability::Disk))?;
    assert!(syncs(&|| db.put("a", "4")));
    Ok(())
}

#[test]
fn an_increment_returns_its_sum_and_a_refused_add_changes_nothing() -> Result<()> {
    let db = Database::in_memory()?;
    for keyspace in [&*db, &db.keyspace("counts")?] {
        check_increments(keyspace)?;
    }
    Ok(())
}

pub fn check_increments(keyspace: &Keyspace) -> Result<()> {
    assert_eq!([keyspace.increment("n", 1)?, keyspace.increment("n", -3)?], [1, -2]);
    keyspace.put("price", "9.90")?;
    let failures = [
        failure(keyspace.increment("n", i64::MIN)),
        failure(keyspace.increment("price", 1)),
        failure(keyspace.add("price", 1)),
        failure(keyspace.write(Batch::new().put("n", "").add("price", 1))),
    ];
    assert_eq!(failures, [InvalidArgument; 4]);
    assert_eq!(listed(keyspace.range(..)), "n=-2 price=9.90");
    Ok(())
}

#[test]
fn every_mutable_option_and_enumerator_is_accepted() -> Result<()> {
    let resources = Resources::new(64 << 20, 2);
    let options = Options::new().wal_append(WalAppend::Mapped).compression(Compression::Zstd);
    let db = in_memory(options.resources(&resources));
    drop(resources);
    db.keyspace_with("dense", &KeyspaceOptions::new().compression(Compression::Dense))?;
    in_memory(Options::new().compression(Compression::Dense));
    for option in [
        MutableOption::MemoryBudgetBytes(1 << 30),
        MutableOption::MemtableBytes(1 << 20),
        MutableOption::AutoCompaction(false),
        MutableOption::CompactWhenIdle(false),
        MutableOption::BackgroundBytesPerSecond(1 << 30),
    ] {
        db.set_option(option)?;
    }
    db.with(WriteOptions::new().applied_index(7)).put("k", "v")?;
    db.flush()?;
    assert_eq!(db.applied_index(), 7);
    Ok(())
}

#[test]
fn a_batch_returns_to_the_previous_keyspace() -> Result<()> {
    let db = in_memory(Options::new().fallback_merge_operator(join));
    let (a, b) = (db.keyspace("a")?, db.keyspace("b")?);
    let mut batch = Batch::new();
    {
        let mut in_a = batch.in_keyspace(&a);
        in_a.put("cleared", "").clear();
        in_a.put("1", "a").in_keyspace(&db).put("2", "db");
        in_a.merge("1", "m").append("3", "a");
    }
    batch.put("4", "b").put("5", "b").put("6", "b").delete("5").delete_range("6"..).add("7", -1);
    assert_eq!(batch.len(), 10);
    b.write(&batch)?;
    let all = [&a, &db, &b].map(|keyspace| listed(keyspace.range(..)));
    assert_eq!(all, ["1=a,m 3=a", "2=db", "4=b 7=-1"]);
    Ok(())
}

#[test]
fn a_transaction_spans_keyspaces_and_writes_while_it_scans() -> Result<()> {
    let db = in_memory(Options::new().fallback_merge_operator(join));
    let archive = db.keyspace("archive")?;
    db.write(Batch::new().put("a", "1").put("b", "2").put("z", "9"))?;
    let transaction = db.begin();
    transaction.append("b", "2");
    let archived = transaction.in_keyspace(&archive);
    for entry in transaction.range(.."z") {
        let (key, value) = entry?;
        archived.put(&key, value);
        archived.merge(&key, "old");
        transaction.delete(key);
    }
    transaction.delete_range(Prefix("z"));
    transaction.add("moved", 2);
    assert_eq!(listed(archived.range(..)), "a=1,old b=22,old");
    assert_eq!(listed(archive.range(..)), "");
    transaction.commit()?;
    assert_eq!([listed(db.range(..)), text(archive.get("b"))], ["moved=2", "22,old"]);
    Ok(())
}

#[test]
fn keys_cost_no_value_reads() -> Result<()> {
    const SIZE: u64 = 100_000;
    let db = in_memory(Options::new().compression(Compression::None));
    for key in ["a", "b", "c"] {
        db.put(key, [7; SIZE as usize])?;
    }
    db.flush()?;
    let before = db.statistics().table_bytes_read;
    let (snapshot, transaction) = (db.snapshot(), db.begin());
    db.delete("a")?;
    transaction.delete("c");

    assert_eq!((db.count(..)?, snapshot.count(..)?, transaction.count("b"..)?), (2, 3, 1));
    assert!(!db.contains_key("a")? && db.contains_key("b")? && snapshot.contains_key("a")?);
    assert!(transaction.contains_key("a")? && !transaction.contains_key("c")?);
    assert_eq!(db.range(..).keys().rev().collect::<Result<Vec<_>>>()?, [b"c", b"b"]);
    assert_eq!(snapshot.range(..).count(), 3);
    let mut cursor = transaction.cursor(..);
    cursor.skip_values();
    assert_eq!(cursor.move_next()?, Some((&b"a"[..], &b""[..])));
    assert!(db.statistics().table_bytes_read - before < SIZE / 4);
    db.get("b")?;
    assert!(db.statistics().table_bytes_read - before >= SIZE);
    Ok(())
}

#[test]
fn transact_ends_if_its_body_changes_what_it_reads() -> Result<()> {
    let db = Database::in_memory()?;
    let attempts = std::sync::Mutex::new(0);
    let copied = db.transact(|transaction| {
        let mut guard = attempts.try_lock().expect("the last result is dropped");
        *guard += 1;
        transaction.put("copy", text(transaction.get("n")));
        db.add("n", 1).map(|()| guard)
    });
    assert_eq!(failure(copied), Conflict);
    assert_eq!((*attempts.lock().unwrap(), db.get("copy")?), (32, None));
    Ok(())
}

#[test]
fn transact_retries_conflicts_and_discards_on_error() -> Result<()> {
    let db = Database::in_memory()?;
    let mut attempts = 0;
    db.transact(|transaction| {
        attempts += 1;
        transaction.put("copy", text(transaction.get("k")));
        if attempts < 3 { db.add("k", 1) } else { Ok(()) }
    })?;
    assert_eq!((attempts, text(db.get("copy"))), (3, "2".into()));

    let refused = db.try_transact(|transaction| -> std::io::Result<()> {
        transaction.delete("copy");
        Err(std::io::ErrorKind::PermissionDenied.into())
    });
    assert_eq!(refused.unwrap_err().kind(), std::io::ErrorKind::PermissionDenied);
    assert_eq!(text(db.get("copy")), "2");
    Ok(())
}

#[test]
fn concurrent_transactions_lose_no_update() -> Result<()> {
    let db = Database::in_memory()?;
    let increment = |transaction: &Transaction| {
        transaction.put("n", [transaction.get("n")?.map_or(1, |n| n[0] + 1)]);
        Ok(())
    };
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| (0..50).for_each(|_| db.transact(increment).unwrap()));
        }
    });
    assert_eq!(db.get("n")?, Some(vec![200]));
    Ok(())
}

#[test]
fn expiry_is_set_by_every_kind_of_write() -> Result<()> {
    let db = Database::in_memory()?;
    let (past, future) = (UNIX_EPOCH - MINUTE, UNIX_EPOCH + Duration::from_secs(7_000_000_000));
    let mut load = db.bulk_load()?;
    load.put_until("a", "", future)?;
    load.put_until("b", "", past)?;
    load.finish()?;
    db.write(Batch::new().put_until("c", "", future).put_until("d", "", past).put("e", ""))?;
    db.with(WriteOptions::new().expire_after(Duration::from_secs(1 << 50))).put("f", "")?;
    let mut cursor = db.cursor(..);
    let mut expiries = vec![cursor.expires()];
    while cursor.move_next()?.is_some() {
        expiries.push(cursor.expires());
    }
    assert_eq!(expiries[..4], [None, Some(future), Some(future), None]);
    assert!(expiries.len() == 5 && expiries[4] > Some(future));

    let sessions = db.keyspace_with("s", &KeyspaceOptions::new().expire_after(1000 * MINUTE))?;
    sessions.put("k", "v")?;
    let mut cursor = sessions.cursor(..);
    assert!(cursor.move_prev()?.is_some() && cursor.expires().is_some_and(|time| time < future));
    Ok(())
}

#[test]
fn a_bulk_load_is_atomic_and_refuses_unsorted_keys() -> Result<()> {
    let db = Database::in_memory()?;
    let users = db.keyspace("users")?;
    db.bulk_load_into(&users)?.put("discarded", "")?;
    let mut load = db.bulk_load_into(&users)?;
    load.put("b", "2")?;
    assert_eq!(failure(load.put("a", "1")), InvalidArgument);
    load.put("c", "3")?;
    assert_eq!(listed(users.range(..)), "");
    load.finish()?;
    assert_eq!(listed(users.range(..)), "b=2 c=3");
    assert_eq!(users.estimate(..)?.entries, 2);
    Ok(())
}

#[test]
fn callbacks_receive_their_arguments_and_are_freed_with_the_last_handle() -> Result<()> {
    let (sender, events) = mpsc::channel();
    let options = Options::new()
        .merge_operator("", |key, value, _| Ok(format!("{key:?} {value:?}").into()))
        .associative_merge_operator("tags", join)
        .compaction_filter(|keyspace, key, value| match (keyspace, key) {
            ("tags", b"old") => FilterVerdict::Delete,
            ("", b"twice") => FilterVerdict::Replace(value.repeat(2)),
            _ => FilterVerdict::Keep,
        })
        .event_listener(move |event| sender.send(event.kind).unwrap());
    let db = in_memory(options.auto_compaction(false));
    let tags = db.keyspace("tags")?;
    db.write(Batch::new().merge("a", "").put("b", "").merge("b", "").put("twice", "x"))?;
    tags.write(Batch::new().merge("post", "c++").merge("post", "rust").put("old", ""))?;
    db.compact_range(..)?;
    assert_eq!(listed(db.range(..)), "a=[97] None b=[98] Some([]) twice=xx");
    assert_eq!(listed(tags.range(..)), "post=c++,rust");
    drop((db, tags));
    let expected = [EventKind::Opened, EventKind::Flushed, EventKind::Compacted, EventKind::Closed];
    assert_eq!(Vec::from_iter(events.try_iter()), expected);
    assert_eq!(events.try_recv(), Err(mpsc::TryRecvError::Disconnected));
    Ok(())
}

#[test]
fn changes_report_every_operation() -> Result<()> {
    let db = in_memory(Options::new().change_retention(1000 * MINUTE));
    let users = db.keyspace("users")?;
    let start = db.snapshot().sequence();
    let expires = UNIX_EPOCH + MINUTE;
    let mut batch = Batch::new();
    batch.put_until("k", "v", expires).add("k", -5).merge("k", "m").append("k", "a");
    users.write(batch.delete_range("k"..).delete_range("k".."l"))?;
    let changes = db.changes_since(start)?.collect::<Result<Vec<_>>>()?;
    assert!(changes.iter().all(|c| c.keyspace == "users" && c.key == b"k" && c.sequence > start));
    assert_eq!(changes.iter().position(|change| change.ends_batch), Some(changes.len() - 1));
    let expected = [
        Operation::Put { value: b"v".into(), expires: Some(expires) },
        Operation::Add(-5),
        Operation::Merge(b"m".into()),
        Operation::Append(b"a".into()),
        Operation::DeleteRange { upper: None },
        Operation::DeleteRange { upper: Some(b"l".into()) },
    ];
    assert_eq!(Vec::from_iter(changes.into_iter().map(|change| change.operation)), expected);
    assert_eq!(failure(db.changes_since(u64::MAX)?.next().unwrap()), NotFound);
    assert_eq!(failure(db.changes_since(u64::MAX)?.nth(usize::MAX).unwrap()), NotFound);
    assert_eq!(failure(db.changes_since(u64::MAX)?.last().unwrap()), NotFound);
    assert_eq!(db.changes_since(start)?.count(), 6);
    assert_eq!(db.changes_since(start)?.nth(2).unwrap()?.operation, expected[2]);
    Ok(())
}

#[test]
fn a_reader_follows_writes_merges_and_compactions() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(failure(Reader::open(&folder)), NotFound);
    let options = Options::new().fallback_merge_operator(join).poll_interval(Duration::ZERO);
    let writer = Database::open_with(&folder, &options)?;
    writer.keyspace("tags")?.merge("post", "a")?;
    let reader = Arc::new(Reader::open_with(&folder, &options)?);
    let tags = reader.keyspace("tags")?;
    let before = tags.snapshot();
    writer.compact_range(..)?;
    writer.keyspace("tags")?.merge("post", "b")?;
    assert_eq!(text(tags.get("post")), "a");
    reader.catch_up(Duration::MAX)?;
    assert_eq!([text(tags.get("post")), text(before.get("post"))], ["a,b", "a"]);
    let status = reader.status();
    assert_eq!((status.sequence, status.error), (writer.snapshot().sequence(), None));
    assert_eq!(failure(tags.put("k", "v")), ReadOnly);
    assert_eq!(failure(reader.bulk_load()), ReadOnly);
    drop(reader);
    assert_eq!(failure(tags.get("post")), Closed);
    Ok(())
}

#[test]
fn damage_is_an_error_of_every_read_and_ends_an_iterator() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let copy = folder.path().join("copy");
    let options = Options::new().compression(Compression::None).auto_compaction(false);
    let db = Database::open_with(folder.path().join("db"), &options)?;
    (0..2000_u32).try_for_each(|key| db.put(key.to_be_bytes(), [1; 100]))?;
    db.flush()?;
    db.checkpoint(&copy)?;
    assert!(db.verify()? > 200_000);
    db.close()?;
    let mut paths = fs::read_dir(&copy).unwrap().map(|entry| entry.unwrap().path());
    let table = paths.find(|path| path.extension() == Some("sst".as_ref())).unwrap();
    let mut bytes = fs::read(&table).unwrap();
    bytes[100_000] ^= 1;
    fs::write(table, bytes).unwrap();

    let db = Database::open_with(copy, &options)?;
    let mut entries = Vec::from_iter(db.range(..));
    assert_eq!(failure(entries.pop().unwrap()), Corruption);
    assert!(!entries.is_empty() && entries.iter().all(Result::is_ok));
    let lost = (entries.len() as u32).to_be_bytes();
    assert_eq!(failure(db.multi_get([[0; 4], lost])), Corruption);
    let mut cursor = db.cursor(..);
    assert_eq!(failure(cursor.seek(lost)), Corruption);
    assert!(cursor.move_next()?.is_none() && cursor.seek_to_last()?.is_some());
    assert_eq!(failure(db.verify()), Corruption);
    db.set_scrub(u64::MAX, MINUTE)?;
    while db.scrub_status().passes == 0 {
        thread::yield_now();
    }
    assert!(db.scrub_status().damage.unwrap().to_string().contains(".sst"));
    Ok(())
}
