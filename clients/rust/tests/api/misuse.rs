// SPDX-License-Identifier: Apache-2.0
//! Safe programs that break the rules of the C API. None may crash, hang or lose data.
//! `tests/misuse.md` has those that must not compile.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind, panic_any};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Barrier, Mutex, OnceLock, mpsc};
use std::time::{Duration, UNIX_EPOCH};
use std::{env, mem, thread};

use firn::ErrorKind::*;
use firn::*;

use crate::{MINUTE, failure, in_memory, join, listed, text};

#[test]
fn a_panicking_merge_operator_fails_reads_and_loses_no_operand() -> Result<()> {
    type Operator = fn(&[u8], Option<&[u8]>, &[u8]) -> MergeResult;
    for set in [Options::merge_operator, Options::associative_merge_operator] {
        let folder = tempfile::tempdir().unwrap();
        let broken: Operator = |_, _, _| panic!("boom");
        let db = Database::open_with(&folder, &set(Options::new(), "", broken))?;
        db.write(Batch::new().put("a", "1").put("k", "0").merge("k", "1").merge("k", "2"))?;
        for _ in 0..2 {
            let message = db.get("k").unwrap_err().to_string();
            assert!(message.contains("\"k\": the merge operator failed: it panicked: boom"));
            assert_eq!(failure(db.multi_get(["a", "k"])), Unsupported);
            assert_eq!(failure(db.begin().get("k")), Unsupported);
            assert_eq!(Vec::from_iter(db.range(..).map(|entry| entry.is_ok())), [true, false]);
            db.compact_range(..)?;
        }
        db.close()?;
        let db = Database::open_with(&folder, &set(Options::new(), "", join))?;
        assert_eq!(listed(db.range(..)), "a=1 k=0,1,2");
    }
    Ok(())
}

#[test]
fn errors_and_payloads_that_panic_themselves_are_contained() -> Result<()> {
    #[derive(Debug)]
    struct Bomb;
    impl Drop for Bomb {
        fn drop(&mut self) {
            panic!("dropped");
        }
    }
    impl std::fmt::Display for Bomb {
        fn fmt(&self, _: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            Ok(())
        }
    }
    impl std::error::Error for Bomb {}

    let db = in_memory(Options::new().merge_operator("", |key, _, _| match key {
        b"payload" => panic_any(Bomb),
        b"error" => Err(Bomb.into()),
        _ => Err("not a number".into()),
    }));
    for (key, cause) in [("payload", "no message"), ("error", "dropped"), ("k", "not a number")] {
        db.merge(key, "")?;
        assert!(db.get(key).unwrap_err().to_string().contains(cause));
        db.put(key, "overwritten")?;
        assert_eq!(text(db.get(key)), "overwritten");
    }
    Ok(())
}

#[test]
fn a_panicking_filter_keeps_entries_and_a_panicking_listener_is_ignored() -> Result<()> {
    let was_called = Arc::new(AtomicBool::new(false));
    let flag = was_called.clone();
    let options = Options::new().event_listener(|_| panic!("listener"));
    let db = in_memory(options.compaction_filter(move |_, _, _| {
        flag.store(true, Ordering::Relaxed);
        panic!("filter")
    }));
    db.put("k", "v")?;
    db.compact_range(..)?;
    assert!(was_called.load(Ordering::Relaxed));
    assert_eq!(text(db.get("k")), "v");
    db.close()
}

#[test]
fn a_callback_cannot_call_the_database() -> Result<()> {
    static DATABASE: OnceLock<Database> = OnceLock::new();
    let options = Options::new()
        .merge_operator("", |key, _, _| Ok(DATABASE.get().unwrap().get(key)?.unwrap()))
        .event_listener(|_| drop(DATABASE.get().map(|db| db.flush())));
    let db = DATABASE.get_or_init(|| in_memory(options));
    db.merge("k", "")?;
    db.flush()?;
    assert!(db.get("k").unwrap_err().to_string().contains("a callback must not call Firn"));
    db.put("k", "v")
}

#[test]
fn a_callback_may_drop_its_own_database() -> Result<()> {
    let (sender, events) = mpsc::channel();
    let slot = Arc::new(Mutex::new(None));
    let owner = slot.clone();
    let db = in_memory(Options::new().event_listener(move |event| {
        drop::<Option<Database>>(owner.lock().unwrap().take());
        sender.send(event.kind).unwrap();
    }));
    let keyspace = Keyspace::clone(&db);
    db.set_option(MutableOption::MemtableBytes(1 << 10))?;
    *slot.lock().unwrap() = Some(db);
    while keyspace.put("k", [0; 1000]).is_ok() {} // Until a flush has run the listener.
    drop(keyspace);
    assert_eq!(events.iter().last(), Some(EventKind::Closed));
    Ok(())
}

#[test]
fn a_panic_in_a_transaction_writes_nothing() -> Result<()> {
    let db = Database::in_memory()?;
    let body = |transaction: &Transaction| -> Result<()> {
        transaction.put("k", "v");
        panic!("body")
    };
    assert!(catch_unwind(AssertUnwindSafe(|| db.transact(body))).is_err());
    assert_eq!(db.get("k")?, None);
    Ok(())
}

/// Asserts that every call that can fail does.
fn assert_unusable(keyspace: &Keyspace, kind: ErrorKind) {
    let transaction = keyspace.begin();
    transaction.put("k", "v");
    let scanned = transaction.range(..).next().unwrap();
    let results = [
        keyspace.get("k").map(drop),
        keyspace.multi_get(["k"]).map(drop),
        keyspace.range(..).next().unwrap().map(drop),
        keyspace.cursor(..).seek_for_prev("k").map(drop),
        keyspace.snapshot().get("k").map(drop),
        keyspace.put("k", "v"),
        keyspace.delete("k"),
        keyspace.delete_range(..),
        keyspace.merge("k", "v"),
        keyspace.add("k", 1),
        keyspace.increment("k", 1).map(drop),
        keyspace.append("k", "v"),
        keyspace.write(Batch::new().put("k", "v")),
        transaction.get("k").map(drop),
        scanned.map(drop),
        transaction.commit(),
    ];
    assert_eq!(results.map(|result| result.map_err(|error| error.kind())), [Err(kind); 16]);
}

#[test]
fn a_keyspace_outlives_its_database_and_so_do_its_reads() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let separator = Box::new(b'+'); // A freed closure would be noticed.
    let options = Options::new().fallback_merge_operator(move |_, value, operand| {
        Ok([value.unwrap_or_default(), &[*separator], operand].concat())
    });
    let db = Database::open_with(&folder, &options)?;
    let (default, users) = (Keyspace::clone(&db), db.keyspace("users")?);
    users.put("flushed", "1")?;
    db.flush()?;
    users.write(Batch::new().put("k", "2").merge("m", "3"))?;
    let pinned = [users.get_pinned("flushed")?.unwrap(), users.get_pinned("k")?.unwrap()];
    let (entries, snapshot) = (users.range(..), users.snapshot());
    drop((db, options));

    assert_unusable(&default, Closed);
    assert_unusable(&users, Closed);
    assert_eq!([failure(users.compact_range(..)), failure(users.estimate(..))], [Closed; 2]);
    drop(default);
    assert_eq!(failure(snapshot.get("k")), Closed);
    assert_eq!(listed(entries), "flushed=1 k=2 m=+3");
    assert_eq!(failure(Database::open(&folder)), Busy);
    drop(snapshot);
    assert_eq!(Database::open(&folder)?.keyspaces()?, ["users"]);
    assert_eq!([&*pinned[0], &*pinned[1]], [b"1", b"2"]);
    Ok(())
}

#[test]
fn a_dropped_keyspace_stays_dropped() -> Result<()> {
    let db = Database::in_memory()?;
    let old = db.keyspace("users")?;
    old.put("k", "old")?;
    let entries = old.range(..);
    let mut load = db.bulk_load_into(&old)?;
    load.put("loaded", "")?;
    db.drop_keyspace("users")?;
    assert_eq!(failure(db.drop_keyspace("users")), NotFound);
    let new = db.keyspace("users")?;
    assert_unusable(&old, NotFound);
    assert_eq!(failure(load.finish()), NotFound);
    assert_eq!([listed(entries), listed(new.range(..))], ["k=old", ""]);
    Ok(())
}

#[test]
fn handles_of_another_database_are_refused() -> Result<()> {
    let (db, other) = (Database::in_memory()?, Database::in_memory()?);
    let foreign = other.keyspace("users")?;
    let snapshot = other.snapshot().in_keyspace(&db);
    let mut batch = Batch::new();
    batch.in_keyspace(&foreign).put("k", "v");
    let transaction = db.begin();
    transaction.in_keyspace(&foreign).put("k", "v");
    let scanned = transaction.in_keyspace(&foreign).range(..).next().unwrap();
    let failures = [
        failure(snapshot.get("k")),
        failure(snapshot.multi_get(["k"])),
        failure(snapshot.range(..).next().unwrap()),
        failure(db.write(&batch)),
        failure(scanned),
        failure(transaction.commit()),
        failure(db.bulk_load_into(&foreign)),
    ];
    assert_eq!(failures, [InvalidArgument; 7]);
    Ok(())
}

/// Like `mem::forget`, but keeps what leaks reachable, so that LeakSanitizer can check all else.
fn forget<T>(value: T) {
    static FORGOTTEN: Mutex<Vec<usize>> = Mutex::new(Vec::new());
    FORGOTTEN.lock().unwrap().push(Box::into_raw(Box::new(value)) as usize);
}

#[test]
fn forgotten_borrowers_only_keep_the_directory_locked() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open_with(&folder, &Options::new().fallback_merge_operator(join))?;
    let users = db.keyspace("users")?;
    db.merge("k", "v")?;
    let transaction = db.begin();
    forget(transaction.range(..));
    thread::scope(|scope| scope.spawn(move || transaction.commit()).join().unwrap())?;
    let mut load = db.bulk_load()?;
    (0..2000_u32).try_for_each(|key| load.put(key.to_be_bytes(), [1; 100]))?;
    forget((load, db.get_pinned("k")?, db.snapshot(), db.cursor(..), db.begin()));
    let mut batch = Batch::new();
    mem::forget(batch.in_keyspace(&users));
    db.write(batch.put("k", "user"))?;
    db.close()?;
    drop(users);
    assert_eq!(failure(Database::open(&folder)), Busy);
    assert_eq!(text(Reader::open(&folder)?.keyspace("users")?.get("k")), "user");
    Ok(())
}

#[test]
fn closing_races_with_calls_on_other_threads() -> Result<()> {
    for _ in 0..5 {
        let folder = tempfile::tempdir().unwrap();
        let options = Options::new().memtable_bytes(16 << 10).fallback_merge_operator(join);
        let db = Database::open_with(&folder, &options)?;
        drop(options);
        let started = Arc::new(Barrier::new(5));
        let threads = Vec::from_iter((0..4).map(|number| {
            let (keyspace, started) = (db.keyspace("k").unwrap(), started.clone());
            let work = move |round: u8| match number {
                0 => keyspace.merge([round], [1; 500]),
                1 => keyspace.snapshot().range(..).try_for_each(|entry| entry.map(drop)),
                2 => keyspace.compact_range(..),
                _ => keyspace.transact(|transaction| {
                    transaction.add("n", 1);
                    transaction.get([round]).map(drop)
                }),
            };
            thread::spawn(move || {
                let warm_up = (0..20).try_for_each(&work);
                started.wait();
                warm_up.unwrap();
                (0..=255).cycle().try_for_each(work).unwrap_err()
            })
        }));
        started.wait();
        db.close()?;
        for thread in threads {
            let error = thread.join().unwrap();
            assert_eq!(error.kind(), Closed, "{error}");
        }
        Database::open(&folder)?.verify()?;
    }
    Ok(())
}

#[test]
fn borrowers_move_between_threads_and_outlive_them() -> Result<()> {
    fn elsewhere<T: Send>(work: impl FnOnce() -> T + Send) -> T {
        thread::scope(|scope| scope.spawn(work).join().unwrap())
    }
    let db = Database::in_memory()?;
    db.put("k", "v")?;
    let (mut cursor, pinned, transaction, mut load) =
        elsewhere(|| (db.cursor(..), db.get_pinned("k"), db.begin(), db.bulk_load().unwrap()));
    db.append("k", "w")?;
    db.compact_range(..)?;
    assert_eq!(cursor.move_next()?, Some((&b"k"[..], &pinned?.unwrap()[..])));
    transaction.put("t", "1");
    load.put("l", "2")?;
    elsewhere(move || (drop(cursor), transaction.commit().and(load.finish()))).1?;
    assert_eq!(listed(db.range(..)), "k=vw l=2 t=1");
    Ok(())
}

#[test]
fn a_thread_local_destructor_may_read() -> Result<()> {
    struct ReadsLast(Keyspace, mpsc::Sender<usize>);
    impl Drop for ReadsLast {
        fn drop(&mut self) {
            self.1.send(self.0.get("last").unwrap().unwrap().len()).unwrap();
        }
    }
    thread_local!(static LOCAL: RefCell<Option<ReadsLast>> = const { RefCell::new(None) });

    let folder = tempfile::tempdir().unwrap();
    let db = Database::open_with(&folder, &Options::new().compression(Compression::Zstd))?;
    db.write(Batch::new().put("first", [1; 20_000]).put("last", [2; 20_000]))?;
    db.flush()?;
    db.close()?;
    let db = Database::open(&folder)?;
    let (sender, sizes) = mpsc::channel();
    let keyspace = Keyspace::clone(&db);
    let thread = thread::spawn(move || {
        LOCAL.set(Some(ReadsLast(keyspace.clone(), sender)));
        keyspace.get("first") // Creates the engine's thread-locals, which are destroyed first.
    });
    thread.join().unwrap()?;
    assert_eq!(sizes.recv(), Ok(20_000));
    Ok(())
}

#[test]
fn a_process_may_exit_while_its_database_is_busy() -> Result<()> {
    if let Some(folder) = env::var_os("FIRN_TEST_CHILD") {
        let options = Options::new().memtable_bytes(16 << 10).fallback_merge_operator(join);
        let db = Database::open_with(folder, &options)?;
        db.put("acknowledged", "yes")?;
        thread::scope(|scope| {
            scope.spawn(|| (0_u32..).try_for_each(|key| db.merge(key.to_le_bytes(), [1; 500])));
            while db.statistics().flushes < 3 {
                thread::yield_now();
            }
            std::process::exit(0)
        })
    }
    let folder = tempfile::tempdir().unwrap();
    let mut child = Command::new(env::current_exe().unwrap());
    let child = child.arg("a_process_may_exit").env("FIRN_TEST_CHILD", folder.path());
    let output = child.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(text(Database::open(&folder)?.get("acknowledged")), "yes");
    Ok(())
}

#[test]
fn a_cursor_at_an_end_stays_there() -> Result<()> {
    let db = Database::in_memory()?;
    db.put("k", "v")?;
    let mut cursor = db.cursor(..);
    assert!(cursor.current().is_none() && cursor.move_next()?.is_some());
    for _ in 0..2 {
        assert!(cursor.move_next()?.is_none() && cursor.move_prev()?.is_none());
        assert!(cursor.current().is_none() && cursor.expires().is_none());
    }
    assert!(cursor.seek_to_first()?.is_some());
    Ok(())
}

#[test]
fn a_key_that_changes_between_calls_is_read_once() -> Result<()> {
    struct Fickle(Cell<&'static [u8]>);
    impl AsRef<[u8]> for Fickle {
        fn as_ref(&self) -> &[u8] {
            self.0.replace(&[0; 1000])
        }
    }
    let key = || Fickle(Cell::new(b"k"));
    let db = Database::in_memory()?;
    db.put(key(), key())?;
    assert_eq!(db.multi_get([key()])?, [Some(b"k".to_vec())]);
    assert_eq!(listed(db.range(key()..=key())), "k=k");
    Ok(())
}

#[test]
fn oversized_keys_and_inverted_ranges_are_invalid_arguments() -> Result<()> {
    let db = Database::in_memory()?;
    let huge = vec![b'k'; (64 << 10) + 1];
    for keyspace in [&*db, &db.keyspace("users")?] {
        let commit = |write: &dyn Fn(&Transaction)| {
            let transaction = keyspace.begin();
            write(&transaction);
            transaction.put("m", "v");
            _ = (transaction.get("m"), transaction.range(..).collect::<Vec<_>>());
            transaction.commit()
        };
        let results = [
            keyspace.put(&huge, ""),
            keyspace.add(&huge, 1),
            keyspace.delete_range(..&huge),
            keyspace.delete_range("z".."a"),
            keyspace.write(Batch::new().put(&huge, "")),
            keyspace.write(Batch::new().delete_range("z".."a")),
            commit(&|transaction| transaction.put(&huge, "")),
            commit(&|transaction| transaction.delete_range(..&huge)),
            commit(&|transaction| transaction.delete_range("z".."a")),
            db.bulk_load_into(keyspace)?.put(&huge, ""),
        ];
        assert_eq!(results.map(|result| result.map_err(|e| e.kind())), [Err(InvalidArgument); 10]);
        keyspace.put("m", "v")?;
        db.flush()?;
        assert_eq!((keyspace.get(&huge)?, keyspace.multi_get([&huge])?), (None, vec![None]));
        assert_eq!(keyspace.range(&huge..).count(), 1);
        assert_eq!(keyspace.estimate("z".."a")?.entries, 0);
        keyspace.compact_range("z".."a")?;
        assert!(keyspace.multi_get([""; 0])?.is_empty());
    }
    let users = db.keyspace("users")?; // Its prefix counts against the limit.
    let transaction = users.begin();
    transaction.put(&huge[1..], "");
    assert_eq!(failure(transaction.commit()), InvalidArgument);
    Ok(())
}

#[test]
fn bad_names_and_extreme_options_are_errors_or_saturate() -> Result<()> {
    let db = Database::in_memory()?;
    let open = |options: Options| Database::open_with("bad", &options.in_memory(true));
    let failures = [
        failure(Database::open("zero\0byte")),
        failure(db.checkpoint("zero\0byte")),
        failure(db.keyspace("")),
        failure(db.keyspace("zero\0byte")),
        failure(open(Options::new().merge_operator("zero\0byte", join))),
        failure(open(Options::new().memtable_bytes(0))),
        failure(open(Options::new().memory_budget_bytes(usize::MAX))),
        failure(open(Options::new().sync_interval(Duration::MAX))),
        failure(open(Options::new().resources(&Resources::new(1 << 20, u32::MAX)))),
        failure(db.set_option(MutableOption::MemtableBytes(usize::MAX))),
        failure(db.set_scrub(1, Duration::MAX)),
        failure(db.with(WriteOptions::new().expire_after(MINUTE)).write(&Batch::new())),
    ];
    assert_eq!(failures, [InvalidArgument; 12]);

    let extreme = Options::new().change_retention(Duration::MAX).level1_bytes_max(u64::MAX);
    let extreme = extreme.level0_bytes_max(u64::MAX).background_bytes_per_second(u64::MAX);
    for budget in [0, usize::MAX] {
        let db = open(extreme.clone().resources(&Resources::new(budget, 0)))?;
        let forever = db.keyspace_with("k", &KeyspaceOptions::new().expire_after(Duration::MAX))?;
        let latest = UNIX_EPOCH + Duration::from_secs(i64::MAX as u64);
        forever.write(Batch::new().add("a", i64::MIN).add("a", 1).put_until("b", "", latest))?;
        db.compact_range(..)?;
        assert_eq!(listed(forever.range(..)), format!("a={} b=", i64::MIN + 1));
    }
    Ok(())
}
