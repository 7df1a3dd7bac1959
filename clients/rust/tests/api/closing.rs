// SPDX-License-Identifier: Apache-2.0
//! Any clone can close a database, so a close may race with every other call.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Barrier, mpsc};
use std::thread;
use std::time::Duration;

use firn::ErrorKind::*;
use firn::*;

use crate::{MINUTE, failure, join};

#[test]
fn a_second_close_waits_for_the_first() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let (closing, is_closing) = mpsc::channel();
    let has_ended = Arc::new(AtomicBool::new(false));
    let end = has_ended.clone();
    let options = Options::new().event_listener(move |event| {
        if event.kind == EventKind::Closed {
            closing.send(()).unwrap();
            thread::sleep(Duration::from_millis(200));
            end.store(true, SeqCst);
        }
    });
    let db = Database::open_with(&folder, &options)?.into_shared();
    let clone = db.clone();
    let first = thread::spawn(|| clone.close());
    is_closing.recv().unwrap();
    db.close()?;
    assert!(has_ended.load(SeqCst));
    Database::open(&folder)?;
    first.join().unwrap()
}

#[test]
fn every_clone_reports_a_failed_close() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open_with(&folder, &Options::new().wal(false))?.into_shared();
    db.put("k", "v")?;
    folder.close().unwrap(); // The last flush fails.
    assert_eq!(failure(db.clone().close()), failure(db.close()));
    Ok(())
}

#[test]
fn calls_that_race_with_a_close_succeed_or_fail_as_closed() -> Result<()> {
    let calls: [fn(&Database) -> Result<()>; 8] = [
        |db| db.keyspace("users")?.merge("k", "v"),
        |db| db.snapshot().range(..).try_for_each(|entry| entry.map(drop)),
        |db| db.transact(|t| t.get("k").map(|_| t.put("k", [7; 5000]))),
        |db| db.sync().and_then(|()| db.flush()),
        |db| db.compact_range(..),
        |db| db.verify().map(drop),
        |db| db.changes_since(0)?.take(10).try_for_each(|change| change.map(drop)),
        |db| {
            let mut load = db.bulk_load()?;
            load.put("loaded", "")?;
            load.finish()
        },
    ];
    for round in 0..5 {
        let folder = tempfile::tempdir().unwrap();
        let options = Options::new().fallback_merge_operator(join).change_retention(MINUTE);
        let db = Database::open_with(&folder, &options)?.into_shared();
        let started = Barrier::new(calls.len() + 1);
        thread::scope(|scope| {
            for (index, call) in calls.iter().enumerate() {
                let (db, started) = (db.clone(), &started);
                scope.spawn(move || {
                    started.wait();
                    let error = (0..).find_map(|_: u64| call(&db).err()).unwrap();
                    assert_eq!(error.kind(), Closed, "call {index}: {error}");
                });
            }
            started.wait();
            thread::sleep(Duration::from_millis(5 * round));
            db.close()
        })?;
        Database::open_with(&folder, &options)?.verify()?;
    }
    Ok(())
}
