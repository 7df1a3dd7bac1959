// SPDX-License-Identifier: Apache-2.0
//! A write has the options of the handle that names its keyspace.

use std::time::{Duration, SystemTime};

use firn::*;

use crate::{MINUTE, in_memory, join, text};

fn expiring(minutes: u32) -> WriteOptions {
    WriteOptions::new().expire_after(minutes * MINUTE)
}

fn durability(durability: Durability) -> WriteOptions {
    WriteOptions::new().durability(durability)
}

/// Returns the key's time to live, rounded up to ten minutes.
fn minutes_left(keyspace: &Keyspace, key: &str) -> Option<u64> {
    let mut cursor = keyspace.cursor(key..=key);
    assert!(cursor.move_next().unwrap().is_some(), "{key} is missing");
    let left = cursor.expires()?.duration_since(SystemTime::now()).unwrap();
    Some(left.as_secs().div_ceil(600) * 10)
}

fn on_disk() -> (tempfile::TempDir, Database) {
    let folder = tempfile::tempdir().unwrap();
    let options = Options::new().durability(Durability::Process).sync_interval(Duration::ZERO);
    let db = Database::open_with(&folder, &options).unwrap();
    (folder, db)
}

fn is_synced(db: &Database, write: impl FnOnce() -> Result<()>) -> bool {
    let before = db.statistics().wal_syncs;
    write().unwrap();
    db.statistics().wal_syncs > before
}

#[test]
fn every_write_is_synced_by_default() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open_with(&folder, &Options::new().sync_interval(Duration::ZERO))?;
    for handle in [db.clone(), db.keyspace("orders")?, db.with(expiring(10))] {
        let mut batch = Batch::new();
        batch.in_keyspace(&handle).put("a", "");
        let body = |transaction: &Transaction| {
            transaction.in_keyspace(&handle).put("a", "");
            Ok(())
        };
        assert!(is_synced(&db, || handle.put("a", "")));
        assert!(is_synced(&db, || handle.increment("n", 1).map(drop)));
        assert!(is_synced(&db, || db.write(&batch)));
        assert!(is_synced(&db, || db.transact(body)));
    }
    assert!(!is_synced(&db, || db.with(durability(Durability::Process)).put("a", "")));
    Ok(())
}

#[test]
fn the_longest_duration_makes_a_value_permanent() -> Result<()> {
    let db = Database::in_memory()?;
    check_permanent_writes(&db)?;
    let forever = db.keyspace("tokens")?.with(WriteOptions::new().expire_after(Duration::MAX));
    let mut load = db.bulk_load_into(&forever)?;
    load.put("loaded", "")?;
    load.finish()?;
    assert_eq!(minutes_left(&forever, "loaded"), None);
    Ok(())
}

pub fn check_permanent_writes(db: &Database) -> Result<()> {
    let tokens = db.keyspace_with("tokens", &KeyspaceOptions::new().expire_after(25 * MINUTE))?;
    let forever = tokens.with(WriteOptions::new().expire_after(Duration::MAX));
    forever.put("a", "")?;
    forever.increment("b", 1)?;
    let mut batch = Batch::new();
    batch.in_keyspace(&forever).put("c", "").add("d", 1).append("e", "");
    tokens.write(batch.put("usual", ""))?;
    forever.transact(|transaction| {
        transaction.put("f", "");
        Ok(())
    })?;
    assert_eq!(["a", "b", "c", "d", "e", "f"].map(|key| minutes_left(&tokens, key)), [None; 6]);
    assert_eq!(minutes_left(&tokens, "usual"), Some(30));
    Ok(())
}

#[test]
fn a_lifetime_in_a_batch_starts_when_the_batch_is_written() -> Result<()> {
    let db = Database::in_memory()?;
    let mut batch = Batch::new();
    batch.in_keyspace(&db.with(expiring(10))).put("k", "");
    let expiry_of_a_write = || {
        db.write(&batch).unwrap();
        let mut cursor = db.cursor(..);
        cursor.move_next().unwrap();
        cursor.expires().unwrap()
    };
    let first = expiry_of_a_write();
    assert!((0..10_000_000).any(|_| expiry_of_a_write() > first));
    Ok(())
}

#[test]
fn a_second_with_keeps_disk_and_and_with_keeps_everything() -> Result<()> {
    let (_folder, db) = on_disk();
    let holds = db.with(durability(Durability::Disk)).with(expiring(10));
    assert!(is_synced(&db, || holds.put("a", "")));
    assert!(is_synced(&db, || holds.with(expiring(20)).put("b", "")));
    assert!(!is_synced(&db, || holds.and_with(durability(Durability::Process)).put("c", "")));
    assert_eq!(["a", "b", "c"].map(|key| minutes_left(&db, key)), [10, 20, 10].map(Some));
    Ok(())
}

#[test]
fn a_commit_has_the_strongest_durability_of_its_handles() -> Result<()> {
    let (_folder, db) = on_disk();
    let plain = db.keyspace("orders")?;
    let [fast, durable] =
        [Durability::Process, Durability::Disk].map(|d| plain.with(durability(d)));
    for default in [Durability::Process, Durability::Disk] {
        db.set_option(MutableOption::Durability(default))?;
        let handles = [(&fast, false), (&plain, default == Durability::Disk), (&durable, true)];
        for (home, home_syncs) in handles {
            for (named, named_syncs) in handles {
                let mut batch = Batch::new();
                batch.in_keyspace(named).delete("k");
                batch.in_keyspace(&fast).put("k", "");
                assert_eq!(is_synced(&db, || home.write(&batch)), home_syncs || named_syncs);
                batch.clear();
                assert_eq!(is_synced(&db, || home.write(batch.put("k", ""))), home_syncs);

                let transaction = home.begin();
                transaction.in_keyspace(&durable).get("k")?; // Reads do not count.
                transaction.in_keyspace(named).delete("k");
                transaction.in_keyspace(&fast).put("k", "");
                assert_eq!(is_synced(&db, || transaction.commit()), home_syncs || named_syncs);

                let body = |transaction: &Transaction| {
                    transaction.in_keyspace(named).delete("k");
                    Ok(())
                };
                assert_eq!(is_synced(&db, || home.transact(body)), home_syncs || named_syncs);
            }
        }
    }
    Ok(())
}

#[test]
fn transact_syncs_if_its_last_attempt_wrote_through_a_durable_handle() -> Result<()> {
    let (_folder, db) = on_disk();
    let [fast, durable] = [Durability::Process, Durability::Disk].map(|d| db.with(durability(d)));
    for (first, last, syncs) in [(&fast, &durable, true), (&durable, &fast, false)] {
        let mut attempts = [(first, true), (last, false)].into_iter();
        let body = |transaction: &Transaction| {
            let (named, conflicts) = attempts.next().unwrap();
            transaction.get("k")?;
            transaction.in_keyspace(named).put("k", "");
            if conflicts { db.put("k", "") } else { Ok(()) }
        };
        assert_eq!(is_synced(&db, || db.transact(body)), syncs);
    }
    Ok(())
}

#[test]
fn a_bulk_load_is_synced_with_either_durability() -> Result<()> {
    let (_folder, db) = on_disk();
    for durability in [Durability::Process, Durability::Disk] {
        let handle = db.with(WriteOptions::new().durability(durability));
        let mut load = db.bulk_load_into(&handle)?;
        load.put("k", "")?;
        db.put("other", "")?;
        let _snapshot = db.snapshot(); // Makes the engine write the load to the log.
        assert!(is_synced(&db, || load.finish()));
    }
    Ok(())
}

#[test]
fn a_commit_has_the_largest_applied_index_of_its_handles() -> Result<()> {
    let db = Database::in_memory()?;
    let [older, newer] = [7, 8].map(|index| db.with(WriteOptions::new().applied_index(index)));
    let mut batch = Batch::new();
    batch.in_keyspace(&newer).put("k", "");
    older.write(&batch)?;
    db.flush()?;
    assert_eq!(db.applied_index(), 8);
    newer.transact(|transaction| {
        transaction.in_keyspace(&db.with(WriteOptions::new().applied_index(9))).put("k", "");
        transaction.in_keyspace(&older).put("l", "");
        Ok(())
    })?;
    db.flush()?;
    assert_eq!(db.applied_index(), 9);
    Ok(())
}

#[test]
fn each_put_of_a_batch_or_load_expires_as_its_handle_says() -> Result<()> {
    let db = Database::in_memory()?;
    let (short, long) = (db.with(expiring(10)), db.with(expiring(20)));
    let mut batch = Batch::new();
    batch.in_keyspace(&short).put("a", "").put_until("b", "", SystemTime::now() + 29 * MINUTE);
    batch.in_keyspace(&long).put("c", "");
    db.write(batch.put("d", ""))?;
    let mut load = db.bulk_load_into(&long)?;
    load.put("e", "")?;
    load.finish()?;
    let left = ["a", "b", "c", "d", "e"].map(|key| minutes_left(&db, key));
    assert_eq!(left, [Some(10), Some(30), Some(20), None, Some(20)]);
    Ok(())
}

#[test]
fn each_operand_of_a_batch_expires_as_its_handle_says() -> Result<()> {
    let db = in_memory(Options::new().fallback_merge_operator(join));
    let tokens = db.keyspace_with("tokens", &KeyspaceOptions::new().expire_after(30 * MINUTE))?;
    for (plain, default) in [(&*db, None), (&tokens, Some(30))] {
        plain.put("existing", "1")?;
        let mut batch = Batch::new();
        batch.in_keyspace(&plain.with(expiring(10))).add("a", -1).add("existing", 1);
        batch.in_keyspace(&plain.with(expiring(20))).append("b", "x").merge("c", "y");
        plain.write(batch.add("d", 1))?;
        let keys = ["a", "b", "c", "d", "existing"];
        assert_eq!(keys.map(|key| text(plain.get(key))), ["-1", "x", "y", "1", "2"]);
        let left = keys.map(|key| minutes_left(plain, key));
        assert_eq!(left, [Some(10), Some(20), Some(20), default, default]);
    }
    Ok(())
}

#[test]
fn an_expiring_operand_has_the_size_limit_of_other_values() -> Result<()> {
    let db = Database::in_memory()?;
    let mut batch = Batch::new();
    batch.in_keyspace(&db.with(expiring(10))).append("k", vec![0; (64 << 20) + 1]);
    assert_eq!(crate::failure(db.write(&batch)), ErrorKind::InvalidArgument);
    Ok(())
}

#[test]
fn a_transaction_expires_values_as_their_handle_says() -> Result<()> {
    let db = Database::in_memory()?;
    let (users, sessions) = (db.keyspace("users")?, db.keyspace("sessions")?.with(expiring(10)));
    let transaction = sessions.begin();
    transaction.delete("old");
    transaction.in_keyspace(&users).put("alice", "");
    transaction.commit()?;
    let transaction = users.begin();
    transaction.delete_range("b"..);
    transaction.in_keyspace(&sessions).put("new", "");
    transaction.in_keyspace(&sessions).add("count", 1);
    transaction.commit()?;
    sessions.transact(|transaction| {
        transaction.in_keyspace(&users).delete("bob");
        transaction.put("retried", "");
        Ok(())
    })?;
    assert_eq!(minutes_left(&users, "alice"), None);
    assert_eq!(["new", "count", "retried"].map(|key| minutes_left(&sessions, key)), [Some(10); 3]);
    Ok(())
}

#[test]
fn one_transaction_mixes_handles_that_differ_in_expiry() -> Result<()> {
    let db = in_memory(Options::new().fallback_merge_operator(join));
    let (users, sessions) = (db.keyspace("users")?, db.keyspace("sessions")?.with(expiring(10)));
    let tokens = db.keyspace_with("tokens", &KeyspaceOptions::new().expire_after(30 * MINUTE))?;
    let short = tokens.with(expiring(20));
    let handles = [(&users, None), (&sessions, Some(10)), (&tokens, Some(30)), (&short, Some(20))];
    let writes: [fn(&TransactionView, &str); 4] =
        [|t, k| t.put(k, ""), |t, k| t.add(k, 1), |t, k| t.append(k, ""), |t, k| t.merge(k, "")];
    for write in writes {
        for (home, home_left) in handles {
            for (other, other_left) in handles {
                let body = |transaction: &Transaction| {
                    write(transaction, "first");
                    write(&transaction.in_keyspace(other), "other");
                    write(transaction, "last");
                    Ok(())
                };
                let check = || {
                    let left = ["first", "last"].map(|key| minutes_left(home, key));
                    assert_eq!((left, minutes_left(other, "other")), ([home_left; 2], other_left));
                    home.delete_range(..).and_then(|()| other.delete_range(..))
                };
                let transaction = home.begin();
                body(&transaction)?;
                transaction.commit()?;
                check()?;
                home.transact(body)?;
                check()?;
            }
        }
    }
    Ok(())
}
