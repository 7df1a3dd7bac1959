// SPDX-License-Identifier: Apache-2.0
//! Handles that borrow nothing, as an asynchronous service needs them.

use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};
use std::{future, thread};

use firn::ErrorKind::*;
use firn::*;

use crate::{MINUTE, failure, in_memory, join, listed, text};

fn elsewhere<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    thread::spawn(work).join().unwrap()
}

/// Polls the task on a new thread each time, as a work-stealing runtime may.
fn run<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> T {
    let mut task = Box::pin(task);
    loop {
        match elsewhere(|| (task.as_mut().poll(&mut Context::from_waker(Waker::noop())), task)) {
            (Poll::Ready(result), _) => return result,
            (Poll::Pending, pending) => task = pending,
        }
    }
}

async fn yield_now() {
    let mut polls = [Poll::Pending, Poll::Ready(())].into_iter();
    future::poll_fn(move |_| polls.next().unwrap()).await
}

#[test]
fn the_last_clone_closes_the_database() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open(&folder)?.into_shared();
    let (clone, users): (SharedDatabase, _) = (db.clone(), db.keyspace("users")?);
    drop(db);
    users.put("k", "v")?;
    elsewhere(move || clone.put("job", "done"))?;
    assert_eq!(failure(users.get("k")), Closed);

    let reader = Reader::open(&folder)?;
    reader.catch_up(MINUTE)?;
    assert_eq!([text(reader.get("job")), text(Database::open(&folder)?.get("job"))], ["done"; 2]);
    Ok(())
}

#[test]
fn close_closes_all_clones_and_what_borrows_them() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open_with(&folder, &Options::new().change_retention(MINUTE))?.into_shared();
    db.put("k", "v")?;
    let (mut load, mut changes) = (db.bulk_load()?, db.changes_since(0)?);
    load.put("loaded", "")?;
    db.clone().close()?;
    let failures = [
        failure(db.get("k")),
        failure(db.flush()),
        failure(db.verify()),
        failure(db.backup(folder.path().join("backups"))),
        failure(load.finish()),
        failure(changes.next().unwrap()),
    ];
    assert_eq!(failures, [Closed; 6]);
    _ = (db.statistics(), db.scrub_status(), db.applied_index());
    assert_eq!(listed(Database::open(&folder)?.range(..)), "k=v");
    Ok(())
}

#[test]
fn reads_outlive_every_handle_of_their_database() -> Result<()> {
    type Rows = Box<dyn Iterator<Item = Result<(Vec<u8>, Vec<u8>)>> + Send>;
    let folder = tempfile::tempdir().unwrap();
    let (rows, followed, pinned) = {
        let separator = Box::new(b'+'); // A freed closure would be noticed.
        let options = Options::new().fallback_merge_operator(move |_, value, operand| {
            Ok([value.unwrap_or_default(), &[*separator], operand].concat())
        });
        let db = Database::open_with(&folder, &options.clone().resources(&Resources::new(0, 1)))?;
        let users = db.keyspace("users")?;
        users.write(Batch::new().put("a", "1").put("large", [7; 100_000]))?;
        db.flush()?;
        users.write(Batch::new().merge("a", "2").put("b", "3"))?;
        let followed =
            Reader::open_with(&folder, &options)?.keyspace("users")?.range(.."c").into_owned();
        let pinned = ["b", "large"].map(|key| users.get_pinned(key).unwrap().unwrap().into_owned());
        (Box::new(users.range(..).into_owned()) as Rows, followed, pinned)
    };
    assert_eq!(failure(Database::open(&folder)), Busy);
    let values = elsewhere(|| Vec::from_iter(rows.map(|row| row.unwrap().1)));
    assert_eq!(values, [&b"1+2"[..], b"3", &[7; 100_000]]);
    assert_eq!(listed(followed), "a=1+2 b=3");
    assert_eq!([&*pinned[0], &*pinned[1]], values[1..]);
    Database::open(&folder)?.close()
}

#[test]
fn snapshots_transactions_and_batches_move_into_tasks() -> Result<()> {
    let db = Database::in_memory()?.into_shared();
    let mut batch = Batch::new();
    batch.in_keyspace(&db.keyspace("users")?).put("1", "Alice");
    let writer = db.clone();
    elsewhere(move || writer.write(&batch))?;
    let snapshot = db.snapshot().in_keyspace(&db.keyspace("users")?).into_owned();
    let transaction = db.keyspace("users")?.begin().into_owned();
    elsewhere(move || {
        transaction.put("2", "Bob");
        transaction.commit()
    })?;
    assert_eq!(run(async move { listed(snapshot.range(..)) }), "1=Alice");
    assert_eq!(listed(db.keyspace("users")?.range(..)), "1=Alice 2=Bob");
    Ok(())
}

#[test]
fn a_scan_keeps_its_position_when_it_becomes_owned() -> Result<()> {
    let db = Database::in_memory()?;
    db.write(Batch::new().put("a", "").put("b", "").put("c", ""))?;
    let (mut keys, mut cursor) = (db.range(..).keys(), db.cursor(..));
    keys.next_back();
    cursor.seek("b")?;
    let (keys, mut cursor) = (keys.into_owned(), cursor.into_owned());
    db.close()?;
    assert_eq!(elsewhere(|| keys.collect::<Result<Vec<_>>>())?, [b"a", b"b"]);
    assert_eq!(cursor.move_next()?.unwrap().0, b"c");
    Ok(())
}

#[test]
fn a_task_awaits_while_it_scans_and_lends_a_transaction() -> Result<()> {
    async fn finish(transaction: &Transaction<'_>, done: &Keyspace, job: Vec<u8>) {
        let view = transaction.in_keyspace(done);
        yield_now().await;
        view.put(&job, "done");
        transaction.delete(job);
    }
    let db = Database::in_memory()?.into_shared();
    db.write(Batch::new().put("a", "").put("b", ""))?;
    let clone = db.clone();
    run(async move {
        let (transaction, done) = (clone.begin(), clone.keyspace("done")?);
        for entry in transaction.range(..) {
            finish(&transaction, &done, entry?.0).await;
        }
        transaction.commit()
    })?;
    assert_eq!(
        [listed(db.range(..)), listed(db.keyspace("done")?.range(..))],
        ["", "a=done b=done"]
    );
    Ok(())
}

#[test]
fn threads_share_a_transaction_without_mixing_up_their_keyspaces() -> Result<()> {
    let db = Database::in_memory()?;
    let keyspaces = ["a", "b", "c"].map(|name| db.keyspace(name).unwrap());
    let transaction = db.begin();
    thread::scope(|scope| {
        for keyspace in &keyspaces {
            let view = transaction.in_keyspace(keyspace);
            scope.spawn(move || {
                for round in 1..=500_u16 {
                    view.put(round.to_be_bytes(), "");
                    view.delete_range([255]..);
                    if round % 25 == 0 {
                        assert_eq!(view.range(..).count(), round.into());
                    }
                }
            });
        }
    });
    transaction.commit()?;
    assert_eq!(
        (keyspaces.map(|keyspace| keyspace.count(..).unwrap()), db.count(..)?),
        ([500; 3], 0)
    );
    Ok(())
}

#[test]
fn a_merge_operator_cannot_call_the_transaction_that_reads_it() -> Result<()> {
    static TRANSACTION: OnceLock<Transaction> = OnceLock::new();
    static DATABASE: OnceLock<Database> = OnceLock::new();
    let options = Options::new()
        .merge_operator("", |key, _, _| Ok(TRANSACTION.get().unwrap().get(key)?.unwrap()));
    let transaction =
        TRANSACTION.get_or_init(|| DATABASE.get_or_init(|| in_memory(options)).begin());
    transaction.merge("k", "");
    assert!(transaction.get("k").unwrap_err().to_string().contains("a callback must not call"));
    assert_eq!(transaction.get("other")?, None);
    Ok(())
}

#[test]
fn a_batch_that_outlives_its_database_is_refused_by_later_ones() -> Result<()> {
    let closure = Arc::new(());
    let mut batch = Batch::new();
    let owned = closure.clone();
    let db = in_memory(Options::new().fallback_merge_operator(move |key, value, operand| {
        let _owned = &owned;
        join(key, value, operand)
    }));
    batch.in_keyspace(&db).put("k", "v");
    batch.put("other", "v");
    drop(db);
    assert_eq!(failure(Database::in_memory()?.write(&batch)), InvalidArgument);
    assert_eq!(Arc::strong_count(&closure), 2); // The first database still has its address.
    batch.clear();
    assert_eq!(Arc::strong_count(&closure), 1);
    Ok(())
}

#[test]
fn a_scan_of_a_transaction_ignores_what_another_thread_then_writes_in_it() -> Result<()> {
    let db = in_memory(Options::new().fallback_merge_operator(join));
    let (users, transaction) = (db.keyspace("users")?, db.begin());
    let keys = || (0..1000_u16).map(u16::to_be_bytes);
    keys().step_by(2).for_each(|key| transaction.merge(key, "old"));
    transaction.delete_range([0, 10]..[0, 20]);
    let expected = listed(transaction.range(..));
    let scans = Vec::from_iter((0..20).map(|_| transaction.range(..)));
    thread::scope(|scope| {
        scope.spawn(|| scans.into_iter().for_each(|scan| assert_eq!(listed(scan), expected)));
        for key in keys() {
            transaction.merge(key, "new");
            transaction.in_keyspace(&users).put(key, "");
            transaction.delete_range(..key);
        }
    });
    transaction.commit()
}
