# SPDX-License-Identifier: Apache-2.0
"""Tests what is special to Python when firn.open gets a URL: the GIL, signals, forks, greenlets and
exceptions. A paused node makes calls wait, and a restarted one has lost its snapshots."""
import contextlib
import os
import signal
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import firn
import greenlet_test
import misuse_test
from program import run
from servers import Firn
from waiting import SECONDS_MAX


class Node(Firn):
    wrapper = ("env", "-u", "LD_PRELOAD")  # The program has its own sanitizer runtime.


def url_of(node: Firn, timeout: str = f"{SECONDS_MAX:.0f}s") -> str:
    return f"firn://{node.addresses['client']}?timeout={timeout}"


@pytest.fixture(name="node", scope="module")
def _node() -> Iterator[Firn]:
    with Node(tick="10ms") as node:
        yield node


@pytest.fixture(name="database")
def _database(node: Firn, request: pytest.FixtureRequest) -> Iterator[firn.Database]:
    """Has its own keyspace, which the late writes of other tests cannot reach."""
    with firn.open(url_of(node), change_retention=3600) as whole:
        database = whole.keyspace(request.node.name)
        database.update(a="1", b="2")
        yield database


@contextlib.contextmanager
def paused(node: Firn) -> Iterator[None]:
    node.pause()
    try:
        yield
    finally:
        node.resume()


def restart(node: Firn) -> None:
    node.kill()
    node.start()


def interrupt(call: Callable[[], object], on_signal: Callable[[], object] = lambda: None) -> None:
    """Presses Ctrl-C from another thread, which can run only if the call releases the GIL."""
    started, handled = threading.Event(), threading.Event()

    def handle(_: int, frame: Any) -> None:
        if frame.f_code is call.__code__ and frame.f_lasti > 2 and not handled.is_set():
            handled.set()
            on_signal()
            raise KeyboardInterrupt

    def press() -> None:
        started.wait()
        while not handled.wait(0.01):
            os.kill(os.getpid(), signal.SIGINT)

    previous = signal.signal(signal.SIGINT, handle)
    thread = threading.Thread(target=press)
    thread.start()
    try:
        with pytest.raises(KeyboardInterrupt) as raised:
            started.set()
            call()
            pytest.fail(f"this call did not wait: {call.__code__.co_names} of {call.__code__.co_freevars}")
        assert raised.value.__context__ is None
    finally:
        handled.set()
        thread.join()
        signal.signal(signal.SIGINT, previous)


def test_ctrl_c_interrupts_every_call(node: Firn, database: firn.Database) -> None:
    """With this timeout, a call that ignores the signal hangs. `close` waits only briefly."""
    url = url_of(node, "1h")
    whole, reader = firn.open(url), firn.open_reader(url)
    keys = whole.keyspace("interrupted")
    keys.update((str(number), bytes(100_000)) for number in range(50))
    snapshot, reading, writing = keys.snapshot(), keys.transaction(), keys.transaction()
    batch, scan, changes = keys.batch(), keys.scan(), whole.changes_since(snapshot.sequence)
    batch["c"] = writing["d"] = "3"
    with paused(node):
        for call in (
                lambda: firn.open(url), lambda: firn.open_reader(url), lambda: reader.reader_status(),
                lambda: keys["a"], lambda: "a" in keys, lambda: keys.multi_get(["a"]),
                lambda: len(keys), lambda: bool(keys), lambda: keys.estimate(),
                lambda: keys.put("a", "1"), lambda: keys.pop("a"), lambda: batch.commit(),
                lambda: keys.scan(), lambda: list(scan), lambda: next(changes),
                lambda: whole.keyspace("new"), lambda: whole.keyspaces(),
                lambda: keys.snapshot(), lambda: snapshot["a"], lambda: next(snapshot.scan()),
                lambda: keys.transaction(), lambda: reading["a"], lambda: writing.commit(),
                lambda: keys.transact(len)):
            interrupt(call)
    assert len(batch) == 1 and len(snapshot) == 50 and keys["0"] and database["a"] == b"1"
    with pytest.raises(firn.Unavailable):  # It must not look complete.
        list(scan)


def test_a_signal_handler_may_use_the_database(node: Firn, database: firn.Database) -> None:
    transaction = database.transaction()

    def on_signal() -> None:
        with pytest.raises(firn.Busy, match="signal handler"):
            transaction.get("b")
        node.resume()
        database["c"] = database["b"]

    with paused(node):
        interrupt(lambda: transaction["a"], on_signal)
    assert database["c"] == b"2"


def test_failures_have_the_names_that_the_client_uses(node: Firn) -> None:
    with firn.open(url_of(node, "1s")) as database:
        database["session"] = "is open"
        with paused(node):
            with pytest.raises(firn.UnknownOutcome) as write:
                database["maybe"] = "1"
            with pytest.raises(firn.Unavailable) as read:
                database.snapshot()
    assert isinstance(write.value, firn.DatabaseError) and isinstance(read.value, firn.StoreUnavailable)
    assert not issubclass(firn.UnknownOutcome, firn.DatabaseError)


def test_transact_forgets_an_exception_after_a_lost_snapshot(node: Firn, database: firn.Database) -> None:
    runs: list[bytes] = []

    def body(transaction: firn.Transaction, error: type[BaseException]) -> str:
        runs.append(transaction["a"])
        transaction.add("runs", 1)
        if len(runs) % 2 == 1:
            restart(node)
            with pytest.raises(firn.SnapshotLost), transaction.keyspace(database) as view:
                view.get("b")
            raise error
        return "done"

    assert database.transact(lambda transaction: body(transaction, LookupError)) == "done"
    with pytest.raises(KeyboardInterrupt):
        database.transact(lambda transaction: body(transaction, KeyboardInterrupt))
    assert len(runs) == 3 and database["runs"] == b"1"


def test_transact_does_not_repeat_a_body_that_ends_its_transaction(database: firn.Database) -> None:
    database.transact(lambda t: (t.add("n", 1), t.discard()))
    database.transact(lambda t: (t.add("n", 1), t.commit()))
    with pytest.raises(firn.Conflict):
        database.transact(lambda t: (t.put("b", t["n"]), database.add("n", 1), t.commit()))
    with pytest.raises(KeyError):
        database.transact(lambda t: (t.add("n", 1), t["missing"]))
    assert database["n"] == b"2"


def test_reports_about_files_are_unsupported(database: firn.Database) -> None:
    for call in (database.levels, database.blob_files, database.statistics, database.scrub_status,
                 database.flush, database.verify, database.bulk_load, database.archive_status):
        with pytest.raises(firn.Unsupported, match="on a cluster"):
            call()


def test_a_reader_is_current_and_cannot_write(node: Firn) -> None:
    with firn.open(url_of(node)) as database, firn.open_reader(url_of(node)) as reader:
        database["followed"] = "1"
        assert reader["followed"] == b"1" and reader.reader_status()["error"] is None
        with pytest.raises(firn.ReadOnly):
            reader["followed"] = "2"


def test_a_forked_child_uses_the_handles_but_not_the_snapshots(node: Firn) -> None:
    misuse_test.run("""
        __import__("warnings").simplefilter("ignore", DeprecationWarning)
        counters = database.keyspace("forks")
        inherited = [database.snapshot(), database.transaction()]
        child = os.fork()
        for _ in range(20):
            counters.transact(lambda t: t.put("n", str(int(t.get("n", "0")) + 1)))
        if child == 0:
            for reader in inherited:
                try:
                    sys.exit(reader["k1"])
                except firn.Closed:
                    pass
            database.close()
            sys.exit(0)
        assert os.waitpid(child, 0)[1] == 0 and counters["n"] == b"40"
        assert [reader["k1"] for reader in inherited] == [b"vk1"] * 2
    """, url_of(node))


def test_every_greenlet_commits_to_a_hot_key(node: Firn) -> None:
    """If greenlets waited for each other's holds, this would take minutes."""
    greenlet_test.run(greenlet_test.SCHEDULER + """
        interleave(*[lambda: database.transact(increment)] * 20)
        assert database["n"] == b"20"
    """, url_of(node))


@pytest.mark.parametrize("call", ["database['k1']", "database.put('k2', '2')"])
def test_a_call_completes_while_its_signal_handler_has_yielded(node: Firn, call: str) -> None:
    """Another greenlet then occupies the stack of that call."""
    greenlet_test.run(greenlet_test.SCHEDULER + f"""
        def wait():
            os.kill({node.pid}, signal.SIGSTOP)
            signal.setitimer(signal.ITIMER_REAL, 0.01)
            while not handled:
                {call}
        def resume():
            os.kill({node.pid}, signal.SIGCONT)
            database["k3"] = database["k4"]
        handled = []
        signal.signal(signal.SIGALRM, lambda *_: handled.append(pause()))
        interleave(wait, resume)
    """, url_of(node))


def test_nothing_shows_a_password(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("LD_PRELOAD", raising=False)
    with Node(tick="10ms") as node:
        address = node.addresses["client"]
        for words in (["user", "add", "root"], ["user", "grant", "root", "root"], ["auth", "enable"]):
            run(*words, "--endpoints", address, given="secret\n")
        with firn.open(f"firn://root:secret@{address}?timeout=1m") as database:
            assert repr(database.keyspace("users")) == f"<firn.Database 'firn://{address}/users'>"
        for url in (f"firn://root:secret2@{address}", f"firn://{address}?token=secret",
                    f"firn://root:secret@{address}?unknown=1"):
            with pytest.raises(firn.DatabaseError) as refusal:
                firn.open(url)
            assert "secret" not in str(refusal.value)
