# SPDX-License-Identifier: Apache-2.0
"""Tests the embedded engine through its Python API."""
import collections.abc
import concurrent.futures
import datetime
import math
import os
import subprocess
import sys
import tempfile
import threading
import time

import pytest

import firn
from waiting import LONG_SECONDS_MAX, until


@pytest.fixture(name="database")
def open_database(tmp_path):
    with firn.open(tmp_path / "a.db") as database:
        yield database


def test_a_database_is_a_mapping(database):
    assert not database
    database["b"] = "text"
    database[b"a"] = b"\x00\xff"
    database[bytearray(b"c")] = memoryview(b"view")
    database["é"] = ""
    assert database[b"b"] == b"text" and database["a"] == b"\x00\xff"
    assert "c" in database and "d" not in database
    assert database.get("d") is None and database.get("d", 7) == 7
    assert list(database) == [b"a", b"b", b"c", "é".encode()] and len(database) == 4 and database
    assert dict(database) == {b"a": b"\x00\xff", b"b": b"text", b"c": b"view", "é".encode(): b""}
    del database["a"]
    database.delete("never there")
    with pytest.raises(KeyError, match="a"):
        del database["a"]
    with pytest.raises(KeyError, match="a"):
        database["a"]  # pylint: disable=pointless-statement
    with pytest.raises(TypeError):
        database[1] = "number"
    assert database.multi_get(["b", "nothing"]) == [b"text", None]


def test_database_implements_mutable_mapping(database):
    assert isinstance(database, collections.abc.MutableMapping)
    assert all(hasattr(database, name) for name in dir(collections.abc.MutableMapping)
               if not name.startswith("_"))
    database.update({"a": "1", "b": "2"})
    database.update([("c", b"3"), ("d", "4")])
    assert database.pop("a") == b"1" and database.pop("a", None) is None
    with pytest.raises(KeyError):
        database.pop("a")
    assert database.setdefault("a", "new") == b"new" and database.setdefault("a", "9") == b"new"
    assert database.popitem() == (b"a", b"new") and list(database) == [b"b", b"c", b"d"]
    with pytest.raises(TypeError):
        database.update({"x": "1", "y": 2})
    assert "x" not in database
    database.clear()
    assert not database
    with pytest.raises(KeyError):
        database.popitem()


def test_scans_are_iterators(database):
    entries = [(b"%05d" % number, b"v%d" % number) for number in range(5000)]
    with database.batch() as batch:
        for key, value in entries:
            batch[key] = value
    scan = database.scan()
    del database["00000"]  # The scan still sees the key.
    assert list(scan) == entries and not list(scan)
    assert list(database.scan("00100", "00103")) == entries[100:103]
    assert list(database.scan(prefix="0123", reverse=True)) == entries[1239:1229:-1]
    assert list(database.keys(upper="00002")) == [b"00001"]
    assert next(iter(database.values(reverse=True))) == b"v4999"
    with pytest.raises(firn.InvalidArgument):
        database.scan("a", prefix="b")
        list(database.scan("a", prefix="b"))


def test_batch_is_atomic(database):
    database["a"] = "1"
    users = database.keyspace("users")
    with pytest.raises(ZeroDivisionError), database.batch() as batch:
        batch["a"] = "2"
        raise ZeroDivisionError
    assert database["a"] == b"1"
    with database.batch() as batch:
        batch.keyspace(users)["a"] = "user"
        batch["b"] = "2"
        batch.add("a", 41)
        batch.append("b", "!")
        assert len(batch) == 4 and "b" not in database
    assert dict(database) == {b"a": b"42", b"b": b"2!"} and dict(users) == {b"a": b"user"}
    with database.batch() as batch:
        batch.delete_range("a", None)
        del batch.keyspace(users)["a"]
    assert not database and not users


def test_snapshot_ignores_later_writes(database):
    users = database.keyspace("users")
    database["a"] = users["a"] = "old"
    with database.snapshot() as snapshot:
        database["a"] = users["a"] = "new"
        database["b"] = "b"
        assert snapshot["a"] == snapshot.keyspace(users)["a"] == b"old"
        assert list(snapshot) == [b"a"]
    with pytest.raises(firn.Closed, match="the snapshot was closed"):
        snapshot["a"]  # pylint: disable=pointless-statement


def test_taking_the_first_job_does_not_conflict_with_a_producer(database):
    database["job:1"] = "first"
    with database.transaction() as transaction:
        key = next(iter(transaction))
        database["job:2"] = "second"
        del transaction[key]
    assert list(database) == [b"job:2"]


def test_transaction_conflicts_with_a_write_to_its_read_set(database):
    database["seats"] = "2"
    with pytest.raises(firn.Conflict), database.transaction() as transaction:
        assert transaction["seats"] == b"2"
        database["seats"] = "1"
        transaction["seats"] = "0"
        assert list(transaction.items()) == [(b"seats", b"0")]
    assert database["seats"] == b"1"

    calls = []

    def book(transaction):
        seats = int(transaction["seats"])
        if not calls:
            database["seats"] = "10"
        calls.append(seats)
        transaction["seats"] = str(seats - 1)
        return seats

    assert database.transact(book) == 10 and calls == [1, 10] and database["seats"] == b"9"


def test_transact_ends_if_its_body_changes_what_it_reads(database):
    def copy(transaction):
        transaction["copy"] = transaction.get("n", "")
        database.add("n", 1)

    with pytest.raises(firn.Conflict, match="held back"):
        database.transact(copy)
    assert "copy" not in database and database["n"] == b"32"


def test_threads_that_hold_each_other_back_share_the_gil(database):
    def count(name):
        attempts = 0

        def increment(transaction):
            nonlocal attempts
            attempts += 1
            transaction["n"] = str(int(transaction.get("n", "0")) + 1)
            if name not in transaction and attempts < 5:
                database.delete(name)  # Conflicts, so that the fifth attempt holds the others back.

        for _ in range(50):
            attempts = 0
            database.transact(increment)

    threads = [threading.Thread(target=count, args=(name,)) for name in "abc"]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert database["n"] == b"150"


def test_the_body_of_transact_may_end_its_transaction_or_close_the_database(database, tmp_path):
    assert database.transact(lambda t: (t.put("a", "1"), t.commit(), 7)[-1]) == 7
    assert database.transact(lambda t: (t.put("b", "1"), t.discard(), 8)[-1]) == 8

    def reopen(transaction):
        transaction["c"] = "1"
        database.close()
        with firn.open(tmp_path / "a.db") as again:
            assert list(again) == [b"a"]

    with pytest.raises(firn.Closed):
        database.transact(reopen)


def test_keys_cost_no_value_reads(database):
    size, keys = 100_000, [b"a", b"b", b"c"]
    database.update({key: os.urandom(size) for key in keys})
    database.flush()
    before = database.statistics()["table_bytes_read"]
    with database.snapshot() as snapshot, database.transaction() as transaction:
        for reader in database, snapshot, transaction:
            assert reader and len(reader) == 3 and len(reader.values("b")) == 2
            assert list(reader) == list(reader.keys()) == keys == list(reversed(reader))[::-1]
            assert "a" in reader and "d" not in reader
            assert "b" in reader.keys("b") and "a" not in reader.keys("b")
    assert database.statistics()["table_bytes_read"] - before < size / 4
    assert [len(value) for value in database.values()] == [size] * 3
    assert database.statistics()["table_bytes_read"] - before >= 3 * size


def test_close_invalidates_dependent_objects(tmp_path):
    database = firn.open(tmp_path / "a.db")
    users = database.keyspace("users")
    users["a"] = "1"
    scan, snapshot, transaction = users.scan(), users.snapshot(), users.transaction()
    database.close()
    database.close()
    assert repr(database).endswith("a.db', closed>")
    for use in (lambda: next(scan), lambda: snapshot["a"], lambda: transaction["a"],
                lambda: users["a"], lambda: database["a"]):
        with pytest.raises(firn.Closed):
            use()
    with firn.open(tmp_path / "a.db") as again:
        assert again.keyspaces() == ["users"]
        assert again.keyspace("users")["a"] == b"1"
        again.drop_keyspace("users")
        with pytest.raises(firn.Busy, match="LOCK"):
            firn.open(tmp_path / "a.db")


def test_the_scrub_names_a_damaged_table(tmp_path):
    with firn.open(tmp_path / "a.db") as database:
        database["a"] = "1"
        database.flush()
        assert database.scrub_status() == {"passes": 0, "bytes_read": 0, "damage": None}
        table, = (tmp_path / "a.db").glob("*.sst")
        with table.open("r+b") as file:
            file.write(b"damage")
        with pytest.raises(firn.InvalidArgument, match="pause"):
            database.set_scrub(pause=-1)
        database.set_scrub(bytes_per_second=1 << 30, pause=datetime.timedelta(hours=1))
        until(lambda: database.scrub_status()["passes"], "a pass of the scrub",
              seconds=LONG_SECONDS_MAX)
        assert table.name in database.scrub_status()["damage"]
        assert database.statistics()["damaged_tables"] == 1


def test_parses_and_validates_options(tmp_path):
    with firn.open(tmp_path / "a.db", compression="zstd", durability="disk", memtable_bytes=1 << 20,
                   sync_interval=datetime.timedelta(milliseconds=5),
                   background_threads=3) as database:
        database.put("a", "1", durability="process", expire_after=3600)
        database.set_options(background_bytes_per_second=1 << 20)
        short = database.keyspace("short", expire_after=1e-9)
        short["a"] = "1"
        assert "a" in database
    for wrong, error, text in (({"compresion": "lz4"}, TypeError, "unknown option 'compresion'"),
                               ({"compression": "lz5"}, firn.InvalidArgument,
                                "none, lz4, zstd, dense"),
                               ({"memtable_bytes": "many"}, TypeError, "memtable_bytes.*'many'"),
                               ({"sync_interval": float("nan")}, ValueError, "seconds"),
                               ({"background_threads": 1025}, firn.InvalidArgument, "0 to 1024"),
                               ({"bloom_bits_per_key": 33}, firn.InvalidArgument, "0 to 32")):
        with pytest.raises(error, match=text):
            firn.open(tmp_path / "a.db", **wrong)
    with pytest.raises(firn.NotFound, match="nowhere"):
        firn.open(tmp_path / "nowhere", create_if_missing=False)
    assert issubclass(firn.NotFound, firn.FirnError)


def test_threads_share_a_database(database):
    """All threads increment one counter concurrently."""
    def work(number):
        for step in range(200):
            database.add("sum", 1)
            database[f"{number}.{step}"] = "v"
            assert database[f"{number}.{step}"] == b"v"

    threads = [threading.Thread(target=work, args=(number,)) for number in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert database["sum"] == b"1600" and len(database) == 1601


def test_backups_and_reports(database, tmp_path):
    for number in range(100):
        database[f"{number:03}"] = "v" * 100
    database.flush()
    backup = database.backup(tmp_path / "backups")
    database.checkpoint(tmp_path / "checkpoint")
    database.delete_range("000", "050")
    database.compact_range()
    assert len(database) == 50 and database.verify() > 0
    assert database.estimate()["entries"] == 50
    tables = [table for level in database.levels() for table in level["tables"]]
    assert [table["min_key"] for table in tables] == [b"050"]
    assert database.statistics()["flushes"] >= 1
    firn.restore(backup, tmp_path / "restored")
    for copy in ("restored", "checkpoint"):
        with firn.open(tmp_path / copy) as other:
            assert len(other) == 100
        firn.destroy(tmp_path / copy)
        assert not (tmp_path / copy).exists()


def test_a_finished_call_holds_no_lock_even_if_its_thread_is_starved():
    program = """
import contextlib, os, sys
import firn

def outrank_others(flags=0):
    with contextlib.suppress(PermissionError):  # Then the scheduler decides.
        os.sched_setscheduler(0, os.SCHED_FIFO | flags, os.sched_param(1))

os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
outrank_others()
for _ in range(5):
    with firn.open(sys.argv[1]) as database:
        outrank_others(os.SCHED_RESET_ON_FORK)  # Also the thread that counts.
        assert len(database) == 0
        outrank_others()
    firn.destroy(sys.argv[1])
"""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:  # Waiting for a disk would let it run.
        subprocess.run([sys.executable, "-c", program, f"{folder}/db"], check=True, timeout=LONG_SECONDS_MAX)


def test_bulk_load_is_atomic(database):
    database["5"] = "old"
    with database.bulk_load() as load:
        for number in range(10):
            load[str(number)] = f"v{number}"
        assert len(database) == 1
    assert len(database) == 10 and database["5"] == b"v5"
    with pytest.raises(firn.InvalidArgument), database.bulk_load() as load:
        load.put("b", "")
        load.put("a", "")
    assert "b" not in database
    with pytest.raises(firn.Closed):
        load.put("c", "")


def test_rejects_change_retention_together_with_its_alias(tmp_path):
    with pytest.raises(TypeError, match="pass only one"):
        firn.open(tmp_path / "changes", change_retention=1, keep_changes_for=2)


@pytest.mark.parametrize("option", ["change_retention", "keep_changes_for"])
def test_streams_changes_since_a_sequence(option, tmp_path):
    with firn.open(tmp_path / "changes", **{option: 3600}) as database:
        database["a"] = "1"
        users = database.keyspace("users")
        with database.batch() as batch:
            batch["b"] = "2"
            batch.keyspace(users).delete_range("x", None)
        changes = database.changes_since()
        seen = list(changes)
        assert all(isinstance(change, firn.Change) for change in seen)
        assert [(change.kind, change.key, change.value) for change in seen[:1] + seen[-2:]] == [
            ("put", b"a", b"1"), ("put", b"b", b"2"), ("delete_range", b"x", b"")]
        assert (seen[-1].keyspace, seen[-1].upper) == ("users", None)
        assert [change.ends_batch for change in seen[-2:]] == [False, True]
        assert not list(changes)
        database.put("c", "3", expire_after=60)
        assert [change.expires > 1e9 for change in changes] == [True]
        assert [change.key for change in database.changes_since(seen[-1].sequence)] == [b"c"]


def test_tuple_keys_preserve_order():
    parts = [None, b"", b"\0", b"a", "", "a", "a\0", "a\0b", "b", -2**63, -65536, -256, -255, -1, 0,
             1, 255, 256, 2**64 - 1, float("-inf"), -1.5, -0.0, 0.0, 2.5, float("inf"), False, True]
    keys = [firn.tuple_key(part) for part in parts]
    assert keys == sorted(keys) and len(set(keys)) == len(keys)
    assert [firn.parse_tuple_key(key) for key in keys] == [(part,) for part in parts]
    assert firn.tuple_key("order", 7, -3.5) == b"\2order\0\x15\x07\x21\x3f\xf3" + b"\xff" * 6
    lower, upper = firn.tuple_range("a")
    assert lower < firn.tuple_key("a", 1) < upper < firn.tuple_key("a\0b")
    for wrong in (b"\xff", b"\x1c1", b"\x02a", b"\x21"):
        with pytest.raises(ValueError):
            firn.parse_tuple_key(wrong)
    with pytest.raises(ValueError):
        firn.tuple_key(2**64)


def test_with_block_allows_an_explicit_commit_or_discard(database):
    with database.transaction() as transaction:
        transaction["a"] = "1"
        transaction.commit()
    with database.transaction() as transaction:
        transaction["a"] = "2"
        transaction.discard()
    with database.bulk_load() as load:
        load["b"] = "3"
        load.finish()
    assert dict(database) == {b"a": b"1", b"b": b"3"}


def test_rejects_a_keyspace_of_another_database(database, tmp_path):
    with firn.open(tmp_path / "other") as other:
        for target in (other, other.keyspace("k")):
            with pytest.raises(firn.InvalidArgument), database.transaction() as transaction:
                transaction.keyspace(target)["a"] = "1"
            with pytest.raises(firn.InvalidArgument), database.batch() as batch:
                batch.keyspace(target)["a"] = "1"
    assert not database


def test_shared_scan_yields_correct_entries_or_raises(database):
    database.update({f"{number:05}": f"{number:05}" * 50 for number in range(20_000)})
    wrong = []

    def read(scan):
        try:
            wrong.extend(key for key, value in scan if value != key * 50)
        except ValueError as error:
            assert "another thread" in str(error)

    for _ in range(10):
        scan = database.items()
        threads = [threading.Thread(target=read, args=[scan]) for _ in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    assert not wrong


def test_exits_cleanly_while_a_daemon_thread_writes(tmp_path):
    program = """if True:
        import sys, threading, firn
        database = firn.open(sys.argv[1])
        begun = threading.Event()
        def work():
            while True:
                database["x"] = "1"
                begun.set()
        threading.Thread(target=work, daemon=True).start()
        begun.wait()"""
    for _ in range(5):
        subprocess.run([sys.executable, "-c", program, str(tmp_path / "database")], check=True,
                       timeout=60)


def hours_left(reader: firn.Reader) -> dict[bytes, int | None]:
    scan = reader.scan()
    return {key: scan.expires and round((scan.expires - time.time()) / 3600) for key, _ in scan}


@pytest.mark.parametrize("kind", ["database", "batch", "transaction"])
def test_each_write_has_its_own_expiry(database: firn.Database, kind: str) -> None:
    with database.keyspace("keys", expire_after=9 * 3600) as keys:
        target = keys if kind == "database" else getattr(keys, kind)()
        target["before"] = "1"
        target.put("put", "1", expire_after=3600)
        target.add("add", 1, expire_after=datetime.timedelta(hours=2))
        target.append("append", "1", expire_after=3 * 3600)
        for write, operand in (target.put, "2"), (target.add, 1), (target.append, "2"):
            for lifetime in 0, -60, datetime.timedelta():
                with pytest.raises(firn.InvalidArgument, match="above 0"):
                    write("before", operand, expire_after=lifetime)
            write(f"kept {write.__name__}", operand, expire_after=math.inf)
        target["after"] = "1"
        if target is not keys:
            target.commit()
        assert hours_left(keys) == {b"before": 9, b"put": 1, b"add": 2, b"append": 3, b"after": 9,
                                    b"kept put": None, b"kept add": None, b"kept append": None}


def test_a_lifetime_in_a_batch_starts_at_the_commit(database: firn.Database) -> None:
    with database.batch() as batch:
        batch.put("batched", "1", expire_after=3600)
        database.put("marker", "1", expire_after=0.01)
        until(lambda: "marker" not in database, "the marker's expiry")
        database.put("single", "1", expire_after=3600)
    scan = database.scan()
    batched, single = (scan.expires for _ in scan)
    assert batched >= single


def test_an_increment_returns_its_sum_or_changes_nothing(database: firn.Database) -> None:
    database.update(n="100\n", price="9.90")
    assert [database.increment("n"), database.increment("n", number=-59)] == [101, 42]
    assert database.keyspace("counts").increment("n", expire_after=3600) == 1
    assert hours_left(database.keyspace("counts")) == {b"n": 1}
    for add in database.add, database.increment:
        for key, number in ("price", 1), ("n", 2**63 - 1):
            with pytest.raises(firn.InvalidArgument):
                add(key, number)
        with pytest.raises(TypeError):
            add("n", 1.5)
    assert dict(database) == {b"n": b"42", b"price": b"9.90"}


def test_a_bulk_load_takes_an_expiry(database: firn.Database) -> None:
    for target, usual in (database, None), (database.keyspace("keys", expire_after=9 * 3600), 9):
        with target.bulk_load() as load:
            load.put("a", "1", expire_after=3600)
            load["b"] = "2"
            load.put("c", "3", expire_after=math.inf)
        assert hours_left(target) == {b"a": 1, b"b": usual, b"c": None}


def test_each_call_takes_one_sync_by_default(tmp_path: os.PathLike[str]) -> None:
    def write_batch(target: firn.Database) -> None:
        with target.batch() as batch:
            for key in entries:
                batch.put(key, "1", expire_after=60)

    entries = {str(number): "1" for number in range(100)}
    with firn.open(tmp_path, sync_interval=0) as database:
        for target in database, database.keyspace("keys"):
            for write in (lambda d: d.put("a", "1"), lambda d: d.__setitem__("b", "1"), lambda d: d.add("a", 1),
                          lambda d: d.increment("a"), lambda d: d.append("a", "1"), lambda d: d.delete("a"),
                          lambda d: d.pop("b"), lambda d: d.setdefault("a"), lambda d: d.__delitem__("a"),
                          lambda d: d.transact(lambda t: t.put("a", "1", expire_after=60)),
                          lambda d: d.update(entries), write_batch, lambda d: d.clear()):
                before = database.statistics()["wal_syncs"]
                write(target)
                target.put("fast", "1", durability="process")
                assert database.statistics()["wal_syncs"] == before + 1


@pytest.mark.parametrize("options", [{"wal": False}, {"in_memory": True}, {"sync_interval": 1}], ids=str)
def test_the_default_durability_suits_other_options(tmp_path: os.PathLike[str], options: dict[str, bool]) -> None:
    with firn.open(tmp_path, **options) as database:
        database["n"] = "1"
        database.transact(lambda transaction: transaction.add("n", 1, expire_after=60))
        assert database.increment("n") == 3


def test_a_database_without_a_log_refuses_to_promise_the_disk(tmp_path: os.PathLike[str]) -> None:
    with pytest.raises(firn.InvalidArgument, match="wal off"):
        firn.open(tmp_path, wal=False, durability="disk")
    with firn.open(tmp_path, wal=False) as database:
        with pytest.raises(firn.InvalidArgument, match="wal off"):
            database.set_options(durability="disk")
        database.set_options(auto_compaction=False)
        database.set_options(durability="process")
    with firn.open(tmp_path, in_memory=True) as database:
        database.set_options(durability="disk")


def test_threads_get_distinct_sums(database: firn.Database) -> None:
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert sorted(pool.map(database.increment, ["n"] * 400)) == list(range(1, 401))


@pytest.mark.parametrize("default, durability", [("process", "disk"), ("disk", "process")])
def test_transact_takes_a_durability(tmp_path: os.PathLike[str], default: str, durability: str) -> None:
    with firn.open(tmp_path, durability=default, sync_interval=3600) as database:
        before = database.statistics()["wal_syncs"]
        database.transact(lambda t: (t.put("a", "1", expire_after=60), t.put("b", "2")), durability=durability)
        assert database.statistics()["wal_syncs"] - before == (durability == "disk")


def test_multi_get_reads_from_a_snapshot_or_a_transaction(database: firn.Database) -> None:
    database["a"] = "1"
    snapshot, transaction = database.snapshot(), database.transaction()
    transaction["b"] = database["c"] = "2"
    assert snapshot.multi_get(["a", "b", "c"] * 500) == [b"1", None, None] * 500
    assert transaction.multi_get(["a", "b", "c"] * 500) == [b"1", b"2", None] * 500
    with pytest.raises(firn.Conflict):
        transaction.commit()


def test_changes_continue_from_a_snapshot(tmp_path: os.PathLike[str]) -> None:
    with firn.open(tmp_path, change_retention=3600) as database:
        database["old"] = "1"
        with database.snapshot() as snapshot:
            database["new"] = "2"
            assert [change.key for change in database.changes_since(snapshot.sequence)] == [b"new"]


def test_counts_short_and_long_ranges(database: firn.Database) -> None:
    database.update((f"{number:04}", "") for number in range(1100))
    for size in (0, 1023, 1024, 1025, 1100):
        assert len(database.keys(upper=f"{size:04}")) == size
