// SPDX-License-Identifier: Apache-2.0
//! Streams of changes that have a scope or wait. `cluster.rs` repeats the public functions.

use std::sync::mpsc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use firn::ErrorKind::{Closed, NotFound};
use firn::{
    Batch, ChangeOptions, Changes, ChangesCloser, Database, ErrorKind, Keyspace, Options, Reader,
    Result,
};

use crate::{MINUTE, failure, in_memory};

pub fn retaining() -> Options {
    Options::new().change_retention(60 * MINUTE)
}

fn endless() -> ChangeOptions {
    ChangeOptions::new().wait(Duration::MAX)
}

/// A semicolon ends a batch.
fn drain(changes: &mut Changes) -> String {
    String::from_iter(changes.map(Result::unwrap).map(|change| {
        let end = if change.ends_batch { ';' } else { ',' };
        format!("{}:{}{end}", change.keyspace, change.key.escape_ascii())
    }))
}

/// Returns once another thread has received a write, and goes on to wait for the next.
fn start_wait(watched: &Keyspace, writer: &Keyspace) -> (ChangesCloser, JoinHandle<ErrorKind>) {
    let (watched, start) = (watched.clone(), writer.snapshot().sequence());
    let (sender, receiver) = mpsc::channel();
    let waiter = thread::spawn(move || {
        let mut changes = watched.changes_since_with(start, &endless()).unwrap();
        assert_eq!(changes.next().unwrap().unwrap().key, b"wake");
        sender.send(changes.closer()).unwrap();
        failure(changes.next().unwrap())
    });
    writer.put("wake", "").unwrap();
    (receiver.recv().unwrap(), waiter)
}

pub fn check_scopes(db: &Database) -> Result<()> {
    let orders = db.keyspace("orders")?;
    let start = db.snapshot().sequence();
    let mut batch = Batch::new();
    batch.put("eu/0", "");
    batch.in_keyspace(&orders).put("eu/1", "").put("us/1", "");
    db.write(&batch)?;
    for wait in [Duration::ZERO, Duration::from_nanos(1)] {
        let options = ChangeOptions::new().wait(wait);
        for (handle, options, expected) in [
            (&**db, options.clone(), ":eu/0,orders:eu/1,orders:us/1;"),
            (&**db, options.clone().prefix(""), ":eu/0;"),
            (&orders, options.clone(), "orders:eu/1,orders:us/1;"),
            (&orders, options.clone().prefix("eu/"), "orders:eu/1;"),
            (&orders, options.clone().prefix(b"\xff\0"), ""),
        ] {
            let mut changes = handle.changes_since_with(start, &options)?;
            assert_eq!(changes.sequence(), start);
            assert_eq!(drain(&mut changes), expected);
            assert_eq!(changes.sequence(), db.snapshot().sequence());
        }
    }
    Ok(())
}

pub fn check_ends_of_waits(db: Database) -> Result<()> {
    let orders = db.keyspace("orders")?;
    let (closer, waiter) = start_wait(&orders, &orders);
    closer.close();
    assert_eq!(waiter.join().unwrap(), Closed);
    closer.close();

    let db = db.into_shared();
    let waits = [start_wait(&orders, &orders), start_wait(&db, &db)];
    db.close()?;
    for (closer, waiter) in waits {
        assert_eq!(waiter.join().unwrap(), Closed);
        closer.close();
    }
    Ok(())
}

#[test]
fn a_stream_has_its_scope_and_tells_its_resume_point() -> Result<()> {
    check_scopes(&in_memory(retaining()))
}

#[test]
fn closing_the_stream_or_the_database_ends_a_wait() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    check_ends_of_waits(Database::open_with(&folder, &retaining())?)
}

#[test]
fn dropping_a_reader_or_a_database_ends_a_wait() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open_with(&folder, &retaining())?;
    let reader = Reader::open(&folder)?;
    let (_, waiter) = start_wait(&reader, &db);
    drop(reader);
    assert_eq!(waiter.join().unwrap(), Closed);
    let (_, waiter) = start_wait(&db, &db);
    drop(db);
    assert_eq!(waiter.join().unwrap(), Closed);
    Ok(())
}

#[test]
fn a_closer_may_race_with_the_drop_of_its_stream() -> Result<()> {
    let db = in_memory(retaining());
    for _ in 0..200 {
        let changes = db.changes_since_with(0, &endless())?;
        let closer = changes.closer();
        thread::scope(|scope| {
            scope.spawn(|| closer.close());
            drop(changes);
        });
    }
    Ok(())
}

#[test]
fn a_wait_needs_retention() -> Result<()> {
    assert_eq!(failure(Database::in_memory()?.changes_since_with(0, &endless())), NotFound);
    Ok(())
}
