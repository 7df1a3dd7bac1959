// SPDX-License-Identifier: Apache-2.0
//! What is special about the crate on a cluster. Each test starts a node from `FIRN_PROGRAM`.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{env, fs, io, thread};

use firn::ErrorKind::{Closed, SnapshotLost, Unavailable, UnknownOutcome, Unsupported};
use firn::{Batch, Database, EventKind, MirrorState, Options, Reader, Result, ScrubStatus};
use tempfile::TempDir;

use crate::{MINUTE, failure, model, text, watches};

struct Node {
    process: Child,
    folder: TempDir,
}

impl Node {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self { process: Self::serve(folder.path()), folder }
    }

    /// The kernel kills the node if the test aborts. A restart reuses the ports.
    fn serve(folder: &Path) -> Child {
        Command::new("setpriv")
            .args(["--pdeathsig", "KILL", "--"])
            .arg(env::var_os("FIRN_PROGRAM").expect("set FIRN_PROGRAM to the path of firn"))
            .args(["serve", "--data=data", "--ready-file=ready", "--tick=10ms"])
            .args(["--listen=127.0.0.1:0", "--peer-listen=127.0.0.1:0", "--http-listen", ""])
            .current_dir(folder)
            .stdout(Stdio::null())
            .stderr(fs::File::create(folder.join("log")).unwrap())
            .spawn()
            .unwrap()
    }

    /// Waits until the node listens.
    fn url(&self, timeout: &str) -> String {
        let read = |name| fs::read_to_string(self.folder.path().join(name)).unwrap_or_default();
        let deadline = Instant::now() + MINUTE;
        loop {
            if let Some((_, rest)) = read("ready").split_once("\"client\"") {
                return format!("firn://{}?timeout={timeout}", rest.split('"').nth(1).unwrap());
            }
            assert!(Instant::now() < deadline, "the node did not start: {}", read("log"));
            thread::park_timeout(Duration::from_millis(5));
        }
    }

    fn open(&self) -> Database {
        Database::open(self.url("60s")).unwrap()
    }

    fn kill(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }

    /// Loses all snapshots.
    fn restart(&mut self) {
        self.kill();
        self.process = Self::serve(self.folder.path());
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Writes more keys than the first pages of a scan hold.
fn fill(db: &Database) -> Result<()> {
    let mut batch = Batch::new();
    (0..1000_u16).for_each(|number| _ = batch.put(number.to_be_bytes(), "stored"));
    db.write(&batch)
}

#[test]
fn ranges_match_a_map() -> Result<()> {
    let node = Node::start();
    let db = node.open();
    model::compare_with_a_map(&db.keyspace("model")?, &mut fastrand::Rng::with_seed(1), || ());
    Ok(())
}

#[test]
fn handles_know_that_they_are_remote_and_show_no_location() -> Result<()> {
    let node = Node::start();
    let (db, reader) = (node.open(), Reader::open(node.url("60s"))?);
    assert!(db.is_remote() && reader.is_remote() && !Database::in_memory()?.is_remote());
    assert_eq!((db.scrub_status(), failure(db.flush())), (ScrubStatus::default(), Unsupported));
    let shown = format!("{:?}", (&db, &reader, db.snapshot(), db.begin(), db.range(..)));
    assert!(!shown.contains("127.0.0.1"), "{shown}");
    Ok(())
}

#[test]
fn an_iterator_keeps_its_state_at_both_ends_and_after_the_close() -> Result<()> {
    let node = Node::start();
    let db = node.open();
    fill(&db)?;
    let (mut entries, keyspace) = (db.range(..).into_owned(), db.clone());
    db.delete_range(..)?;
    db.close()?;
    assert_eq!(entries.nth_back(99).unwrap()?, (900_u16.to_be_bytes().into(), "stored".into()));
    assert_eq!(entries.keys().collect::<Result<Vec<_>>>()?.len(), 900);
    assert_eq!(failure(keyspace.snapshot().status()), Closed);
    Ok(())
}

#[test]
fn an_increment_returns_its_sum_and_a_value_can_be_permanent() -> Result<()> {
    let node = Node::start();
    let db = node.open();
    crate::features::check_increments(&db)?;
    crate::write_options::check_permanent_writes(&db)
}

#[test]
fn changes_mark_the_end_of_each_batch() -> Result<()> {
    let node = Node::start();
    let db = Database::open_with(node.url("60s"), &Options::new().change_retention(60 * MINUTE))?;
    let changes = db.changes_since(db.snapshot().sequence())?;
    db.write(Batch::new().put("a", "1").delete("b"))?;
    db.add("c", 1)?;
    assert_eq!(
        Vec::from_iter(changes.map(|change| change.unwrap().ends_batch)),
        [false, true, true]
    );
    Ok(())
}

#[test]
fn a_stream_has_its_scope_and_waits_until_it_is_closed() -> Result<()> {
    let node = Node::start();
    let db = Database::open_with(node.url("60s"), &watches::retaining())?;
    watches::check_scopes(&db)?;
    watches::check_ends_of_waits(db)
}

#[test]
fn a_scan_reports_its_lost_snapshot() -> Result<()> {
    let mut node = Node::start();
    let db = node.open();
    fill(&db)?;
    let (skipping, mut reverse) = (db.range(..).skip(500), db.range(..).rev());
    node.restart();
    assert_eq!(failure(skipping.collect::<Result<Vec<_>>>()), SnapshotLost);
    assert_eq!(failure(reverse.next().unwrap()), SnapshotLost);
    Ok(())
}

#[test]
fn transact_forgets_the_error_of_an_attempt_that_lost_its_snapshot() -> io::Result<()> {
    let mut node = Node::start();
    let (db, mut attempts) = (node.open(), 0);
    db.try_transact(|transaction| {
        attempts += 1;
        transaction.add("runs", 1);
        transaction.get("a")?;
        if attempts == 1 {
            node.restart();
        }
        transaction.get("b").map_err(|_| io::Error::other("the caller's own"))
    })?;
    assert_eq!((attempts, text(db.get("runs"))), (2, "1".into()));
    Ok(())
}

#[test]
fn transact_never_forgets_a_panic() {
    let mut node = Node::start();
    let (db, mut attempts) = (node.open(), 0);
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        db.transact(|transaction| {
            attempts += 1;
            transaction.get("a")?;
            if attempts == 1 {
                node.restart();
            }
            Ok(transaction.get("b").unwrap())
        })
    }));
    assert_eq!((outcome.is_err(), attempts), (true, 1));
}

#[test]
fn threads_scan_and_write_in_one_transaction() -> Result<()> {
    let node = Node::start();
    let db = node.open();
    let mut batch = Batch::new();
    (0..1000_u16).for_each(|number| _ = batch.put(number.to_be_bytes(), "0"));
    db.write(&batch)?;
    for _ in 0..10 {
        db.transact(|transaction| {
            thread::scope(|threads| {
                for _ in 0..4 {
                    threads.spawn(|| {
                        transaction
                            .range(..)
                            .for_each(|entry| transaction.add(entry.unwrap().0, 1));
                    });
                }
            });
            Ok(())
        })?;
    }
    assert!(db.range(..).all(|entry| entry.unwrap().1 == b"40"));
    Ok(())
}

#[test]
fn calls_without_a_result_report_an_outage_later() -> Result<()> {
    let mut node = Node::start();
    node.open().put("k", "v")?; // The short timeout need not cover the election.
    let db = Database::open(node.url("2s"))?;
    node.kill();
    thread::scope(|threads| {
        threads.spawn(|| assert_eq!(failure(db.snapshot().status()), Unavailable));
        threads.spawn(|| assert_eq!(failure(db.snapshot().get("k")), Unavailable));
        threads.spawn(|| assert_eq!(failure(db.begin().multi_get(["k"])), Unavailable));
        threads.spawn(|| assert_eq!(failure(db.range(..).nth(1).unwrap()), Unavailable));
        assert!([Unavailable, UnknownOutcome].contains(&failure(db.put("k", "w"))));
    });
    Ok(())
}

#[test]
fn a_mirror_has_a_status_and_reports_its_fallback() -> Result<()> {
    let mut node = Node::start();
    let (sender, events) = mpsc::channel();
    let options = Options::new().event_listener(move |event| _ = sender.send(event.kind));
    let db = Database::open(node.url("60s") + "&mirror=1h")?;
    let hasty = Database::open_with(node.url("60s") + "&mirror=10ms", &options)?;
    assert_eq!(node.open().mirror_status(), None);
    node.kill();
    assert_eq!(db.get("key")?, None);
    let status = db.mirror_status().unwrap();
    assert_eq!((status.state, status.local_reads, status.error), (MirrorState::Current, 1, None));
    assert_eq!(events.recv_timeout(MINUTE), Ok(EventKind::Mirror));
    hasty.close()
}

#[test]
fn a_body_that_fails_on_a_mirror_is_validated() -> Result<()> {
    let mut node = Node::start();
    let writer = node.open();
    let db = Database::open(node.url("60s") + "&mirror=1h")?;
    for (key, panics) in [("error", false), ("panic", true)] {
        let found = db.try_transact(|transaction| {
            transaction.get(key)?.ok_or_else(|| {
                writer.put(key, "new").unwrap();
                assert!(!panics, "stale");
                io::Error::other("stale")
            })
        });
        assert_eq!(found.unwrap(), b"new");
    }
    let db = Database::open(node.url("500ms") + "&open_timeout=60s&mirror=1h")?;
    while db.mirror_status().unwrap().state != MirrorState::Current {}
    let failed = db.try_transact(|transaction| -> Result<(), Box<dyn std::error::Error>> {
        transaction.get("error")?;
        node.kill();
        Err("unvalidated".into())
    });
    assert_eq!(failed.unwrap_err().downcast::<firn::Error>().unwrap().kind(), Unavailable);
    Ok(())
}
