# SPDX-License-Identifier: Apache-2.0
"""Tests misuse: threads that die in a call, objects kept too long, generators, interpreter
shutdown, and two copies of the library. Python must raise an error rather than crash.

Each program runs in its own interpreter, which poisons freed memory."""
import collections.abc
import copy
import os
import pickle
import subprocess
import sys

import pytest

import firn

TIMEOUT = 60


def run(program, *arguments, **environment):
    """Runs a program that has `database`, with keys k0 to k999 and value "v" + key."""
    start = """if True:
        import gc, os, signal, sys, threading, time, firn
        database = firn.open(sys.argv[1])
        keys = [f"k{number}" for number in range(1000)]
        database.update((key, "v" + key) for key in keys)
        values = [b"v" + key.encode() for key in keys]
    """
    done = subprocess.run([sys.executable, "-c", start + program, *map(str, arguments)],
                          env={**os.environ, "PYTHONMALLOC": "debug", **environment}, check=False,
                          capture_output=True, text=True, timeout=TIMEOUT)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


@pytest.fixture(name="database")
def open_database(tmp_path):
    with firn.open(tmp_path / "a.db") as database:
        yield database


def test_accepts_lazily_created_keys(tmp_path):
    run("""
        class Sequence:
            def __len__(self):
                return 1000
            def __getitem__(self, index):
                if index == 1000:
                    raise IndexError
                return f"k{index}".encode()
        class Text(str):
            pass
        collections = __import__("collections")
        collections.abc.Sequence.register(Sequence)
        for made in (lambda: Sequence(), lambda: (f"k{n}" for n in range(1000)),
                     lambda: map(bytes, (key.encode() for key in keys)),
                     lambda: (bytearray(key.encode()) for key in keys),
                     lambda: (memoryview(key.encode()) for key in keys),
                     lambda: (Text(key) for key in keys), lambda: dict.fromkeys(keys)):
            assert database.multi_get(made()) == values
            other = database.keyspace("other")
            other.update((key, key) for key in made())
            assert len(other) == 1000 and other["k7"] == b"k7"
            other.clear()
    """, tmp_path / "a.db")


def test_keys_stay_alive_while_another_thread_frees_memory(tmp_path):
    run("""
        ended = threading.Event()
        def work():
            while not ended.is_set():
                [bytes([n % 256]) * 5 for n in range(1000)]
        sys.setswitchinterval(1e-5)
        thread = threading.Thread(target=work)
        thread.start()
        for _ in range(50):
            assert database.multi_get(f"k{n}" for n in range(1000)) == values
        ended.set()
        thread.join()
    """, tmp_path / "a.db")


def test_multi_get_requires_an_iterable_of_keys(database):
    for wrong in ("key", b"key", 7, None, [7], ["a", None]):
        with pytest.raises(TypeError):
            database.multi_get(wrong)


def test_escaped_transaction_raises_closed(tmp_path):
    run("""
        kept = []
        def fail(transaction):
            kept.append(transaction)
            kept.append(transaction.keyspace(database))
            raise ZeroDivisionError
        for body in (kept.append, fail, lambda t: t.commit() or kept.append(t)):
            try:
                database.transact(body)
            except ZeroDivisionError:
                pass
        assert len(kept) == 4
        uses = [lambda t: t["k1"], lambda t: t.get("k1"), lambda t: t.put("k1", "x"), list, len,
                lambda t: t.commit(), lambda t: t.keyspace(database)["k1"],
                lambda t: list(t.items())]
        for transaction in kept:
            for use in uses:
                try:
                    use(transaction)
                    sys.exit("an ended transaction answers")
                except firn.Closed as error:
                    assert "has ended" in str(error)
        try:
            list(database.transact(lambda transaction: (transaction[key] for key in keys)))
            sys.exit("a generator reads from an ended transaction")
        except firn.Closed:
            pass
        assert database["k1"] == b"vk1"
    """, tmp_path / "a.db")


def test_object_that_outlives_its_owner_works_or_raises_closed(tmp_path):
    run("""
        scan = database.transact(lambda transaction: transaction.scan())
        assert len(list(scan)) == 1000
        with database.transaction() as transaction:
            inner = transaction.scan()
        del transaction
        gc.collect()
        assert next(inner) == (b"k0", b"vk0")
        def begin():
            snapshot = database.snapshot()
            return snapshot.scan(), snapshot.keys(), database.keyspace("x"), database.batch()
        scan, view, keyspace, batch = begin()
        gc.collect()
        assert len(list(scan)) == len(view) == 1000
        kept = [scan, view, keyspace, batch, database.scan(), database.keys(), database.bulk_load(),
                database.transaction(), database.snapshot()]
        next(kept[4])
        database.close()
        del database
        gc.collect()
        for use in (lambda: len(view), lambda: keyspace["a"], lambda: kept[7]["a"],
                    lambda: kept[6].put("a", "b"), lambda: list(kept[5]), lambda: len(kept[8]),
                    lambda: batch.put("a", "b")):
            try:
                use()
                sys.exit("a closed database answers")
            except firn.Closed:
                pass
        firn.open(sys.argv[1]).close()
    """, tmp_path / "a.db")


CALLS = {
    "multi_get": "database.multi_get(keys)",
    "get and put": "database['k1'], database.put('k1', '1')",
    "scan": "list(database.scan())",
    "count": "len(database)",
    "transact": "database.transact(lambda t: (t['k1'], t.put('k2', 'x'), sum(range(100))))",
    "generator": "database.update((key, key) for key in keys)",
    "keyspace": "database.keyspace('x').update(a='1')",
    "snapshot": "database.snapshot()['k1']",
    "flush": "database.flush()",
    "open": "firn.open(f'{sys.argv[1]}-{threading.get_ident()}').close()",
}


@pytest.mark.parametrize("name", CALLS)
def test_interpreter_exits_while_daemon_threads_are_in_calls(name, tmp_path):
    for end in ("", "database.close()", "sys.exit(0)"):
        run(f"""
        begun = threading.Semaphore(0)
        def work():
            while True:
                try:
                    {CALLS[name]}
                except firn.DatabaseError:
                    pass
                begun.release()
        sys.setswitchinterval(1e-5)
        for _ in range(4):
            threading.Thread(target=work, daemon=True).start()
        for _ in range(8):
            begun.acquire()
        {end}
        """, tmp_path / "a.db")


def test_objects_may_live_until_interpreter_shutdown(tmp_path):
    run("""
        class Late:
            def __del__(self, database=database):
                database["late"] = "1"
                next(database.scan())
        late = [Late(), database.scan(), database.transaction(), database.snapshot()]
        late.append(late)
        next(late[1])
        sys.modules["kept"] = late
    """, tmp_path / "a.db")
    with firn.open(tmp_path / "a.db") as database:
        assert len(database) >= 1000


INTERRUPT = """
        import itertools, operator, pathlib
        interrupted = threading.Event()
        is_armed = False  # On a busy machine, the first signal can arrive before the call.
        def handle(*_):
            if is_armed and not interrupted.is_set():
                interrupted.set()
                raise KeyboardInterrupt
        def press():
            while not interrupted.wait(0.01):
                os.kill(os.getpid(), signal.SIGINT)
        signal.signal(signal.SIGINT, handle)
        thread = threading.Thread(target=press)
"""


@pytest.mark.parametrize("call", ("multi_get", "update"))
def test_ctrl_c_interrupts_a_long_iterable(call, tmp_path):
    run(INTERRUPT + f"""
        items = itertools.repeat("k1" if {call!r} == "multi_get" else ("k1", "new"), 20_000_000)
        thread.start()
        try:
            is_armed = True
            database.{call}(items)
        except KeyboardInterrupt:
            pass
        thread.join()
        assert operator.length_hint(items) > 0
        assert database["k1"] == b"vk1"
    """, tmp_path / "a.db")


def test_ctrl_c_interrupts_blocked_io(tmp_path):
    """Opening a FIFO instead of a file blocks forever."""
    run(INTERRUPT + """
        blocked = pathlib.Path(sys.argv[1] + "-blocked")
        blocked.mkdir()
        os.mkfifo(blocked / "SUPER")
        thread.start()
        try:
            is_armed = True
            firn.open(blocked)
            sys.exit("a pipe is no database")
        except KeyboardInterrupt:
            pass
        thread.join()
        assert database["k1"] == b"vk1"
    """, tmp_path / "a.db")


@pytest.mark.parametrize("call", ("len(database)", "database.verify()", "database.compact_range()",
                                  "database.backup(sys.argv[1] + '-backup')", "database.flush()"))
def test_database_is_usable_after_ctrl_c(call, tmp_path):
    run(INTERRUPT + f"""
        thread.start()
        try:
            is_armed = True
            while True:
                {call}
        except KeyboardInterrupt:
            pass
        thread.join()
        assert database["k1"] == b"vk1" and len(database) == 1000
        database.close()
    """, tmp_path / "a.db")


def test_two_copies_of_the_library_work_in_one_process(tmp_path):
    run("""
        import importlib.util, pathlib, shutil, firn._engine
        name = pathlib.Path(sys.argv[1] + "-copy") / pathlib.Path(firn._engine.__file__).name
        name.parent.mkdir()
        shutil.copy(firn._engine.__file__, name)
        spec = importlib.util.spec_from_file_location("vendored._engine", name)
        copied = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(copied)
        other = copied.open(sys.argv[1] + "-other")
        assert type(other) is not type(database)
        other.update(database)
        assert other == database and len(other) == 1000
        try:
            copied.open(sys.argv[1])
            sys.exit("two writers have one database open")
        except firn.Busy:
            pass
        other.close()
        assert database["k1"] == b"vk1"
    """, tmp_path / "a.db")


def test_pickle_and_copy_errors_suggest_opening_in_the_worker(database):
    for held in (database, database.scan(), database.snapshot(), database.batch(),
                 database.transaction()):
        for use in (pickle.dumps, copy.copy, copy.deepcopy):
            with pytest.raises(TypeError, match="open the database there"):
                use(held)


def test_busy_error_suggests_alternatives(database, tmp_path):
    program = "import sys, firn; firn.open(sys.argv[1])"
    done = subprocess.run([sys.executable, "-c", program, tmp_path / "a.db"], capture_output=True,
                          text=True, check=False, timeout=TIMEOUT)
    assert "Busy" in done.stderr and "open_reader" in done.stderr and "firn serve" in done.stderr
    assert not database


class Dict(collections.abc.MutableMapping):
    """Reference mapping, which collections.abc derives from the five abstract methods."""

    def __init__(self):
        self.entries = {}

    def __getitem__(self, key):
        return self.entries[key.encode() if isinstance(key, str) else key]

    def __setitem__(self, key, value):
        key, value = (each.encode() if isinstance(each, str) else each for each in (key, value))
        self.entries[key] = value

    def __delitem__(self, key):
        del self.entries[key.encode() if isinstance(key, str) else key]

    def __iter__(self):
        return iter(sorted(self.entries))

    def __len__(self):
        return len(self.entries)


USES = (
    lambda m: [list(view) for view in [m.keys()] * 2],
    lambda m: [list(view) for view in [m.values()] * 2],
    lambda m: [list(view) for view in [m.items()] * 2],
    lambda m: [b"b" in view for view in [m.keys()] * 2],
    lambda m: (len(m.keys()), len(m.items()), len(m.values())),
    lambda m: (m.keys() & {b"a", b"z"}, m.keys() | {b"z"}, m.keys() - {b"a"}, m.keys() ^ {b"a"}),
    lambda m: (m.keys() == {b"a", b"b"}, m.keys() <= {b"a"}, m.keys().isdisjoint([b"c"])),
    lambda m: ((b"a", b"1") in m.items(), (b"a", b"2") in m.items(), (b"c", b"1") in m.items()),
    lambda m: (b"1" in m.values(), b"3" in m.values(), 1 in m.values()),
    lambda m: (m == {b"a": b"1", b"b": b"2"}, m == {b"a": b"1"}, m == {}, m == 7, m != m),
    lambda m: ({b"a": b"1", b"b": b"2", b"c": b"3"} == m, m == {b"a": b"1", b"b": b"3"}),
    lambda m: (m.update(c="3"), m["c"]),
    lambda m: (m.update({"c": "3"}, d="4"), len(m)),
    lambda m: (m.update([("c", "3")]), m.update(), len(m)),
    lambda m: (m.pop("none", default=b"0"), m.pop("none", None), m.pop("a"), len(m)),
    lambda m: m.pop("none"),
    lambda m: m.update([("c",)]),
    lambda m: m.update({}, {}),
    lambda m: (m.setdefault("a", "9"), m.setdefault("c", b"3"), m.get("c"), m.get("d", 4)),
    lambda m: (m.popitem(), m.popitem(), m.popitem()),
    lambda m: (m.clear(), len(m), bool(m), list(m)),
    lambda m: (isinstance(m.keys(), collections.abc.KeysView),
               isinstance(m.items(), collections.abc.ItemsView),
               isinstance(m.values(), collections.abc.ValuesView)),
)


@pytest.mark.parametrize("use", USES, ids=range(len(USES)))
def test_database_matches_a_reference_mapping(use, database):
    answers = []
    for mapping in (Dict(), database):
        mapping["b"] = "2"
        mapping["a"] = "1"
        try:
            answers.append(use(mapping))
        except Exception as error:  # pylint: disable=broad-exception-caught
            answers.append(type(error))
    assert answers[0] == answers[1]


def test_views_support_ranges_and_reverse_order(database):
    database.update((f"{number:03}", str(number)) for number in range(100))
    assert len(database.keys("010", "020")) == len(database.items(prefix="01")) == 10
    assert list(database.keys(prefix="01", reverse=True))[0] == b"019"
    assert "010" in database.keys(prefix="01") and "020" not in database.keys(prefix="01")
    assert "020" not in database.keys("010", "020")
    assert next(reversed(database)) == next(reversed(database.keys())) == b"099"
    with database.snapshot() as snapshot:
        view = snapshot.keys()
        database.clear()
        assert len(view) == 100 and not database.keys()


def test_a_database_is_hashable(database):
    assert {database: 1}[database] == 1
