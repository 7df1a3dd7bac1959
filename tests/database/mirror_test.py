# SPDX-License-Identifier: Apache-2.0
"""What the reads of a handle with a mirror see, and how many calls they cost. A read that returns
while the only node is paused has made no call."""
import concurrent.futures
import contextlib
import itertools
import math
import shutil
import threading
import time
from collections.abc import Iterator

import pytest

from agent import Code, Target, fails
from database_client import HOUR_MS, Client, delete, key, put
from late_proxy import LateProxy
from mirrors import KIB, MIB, Mirrors, fill, paused
from scrape import Scrape
from waiting import until

QUESTIONS_PER_SECOND_MAX = 3  # Of a mirror with a long lag.
FIVE = {f"k{number}": str(number) for number in range(5)}


def put_all(db: Client, rows: dict[str, str]) -> int:
    return int(db.commit(*(put(name.encode(), value.encode()) for name, value in rows.items())))


@contextlib.contextmanager
def making_calls(db: Client, count: int) -> Iterator[None]:
    """Allows for the questions that the mirror asks in the background."""
    def total() -> float:
        return sum(value for (name, labels), value in Scrape(db.node).series.items()
                   if name == "firn_client_calls_total" and "DatabaseService" in labels)

    start, before = time.monotonic(), total()
    yield
    made = total() - before
    assert count <= made <= count + 2 + math.ceil((time.monotonic() - start) * QUESTIONS_PER_SECOND_MAX)


def test_gets_scans_and_counts_make_no_call(db: Client, mirrors: Mirrors) -> None:
    put_all(db, FIVE | {"outside": "x"})
    mirror = mirrors.open(db, "mirror=1h&mirror_prefix=k")
    with paused(db.node), mirror.reading_locally():
        assert mirror.get("k1") == "1" and mirror.multi_get("k2", "k9") == ["2", None]
        assert mirror.scan("k", "l") == list(FIVE.items()) == mirror.scan("k", "l", "reverse")[::-1]
        assert mirror.count_keys("k1", "k4") == 3
    assert mirror.get("outside") == "x" and mirror.count_keys() == 6
    assert mirror.keyspace("other").get("k1") is None
    assert mirror.status().remote_reads == 3


def test_a_snapshot_makes_one_call_and_sees_one_state_inside_and_outside(
        db: Client, mirrors: Mirrors) -> None:
    mirror = mirrors.open(db, "mirror=1h&mirror_prefix=k")
    with mirror.paused():
        put_all(db, FIVE | {"outside": "old"})
    snapshot = mirror.snapshot()
    put_all(db, {"k1": "new", "k9": "new", "outside": "new"})
    until(lambda: mirror.get("k1") == "new", "the mirror has the commit")
    with paused(db.node):
        assert snapshot.scan("k", "l") == list(FIVE.items())
    assert snapshot.get("outside") == "old"
    with making_calls(db, 50):
        for _ in range(50):
            snapshot = mirror.snapshot()
            assert all(snapshot.get(name) for name in FIVE)


def test_each_transact_of_a_series_makes_one_call(db: Client, mirrors: Mirrors) -> None:
    def copy(transaction: Target, _: int) -> None:
        transaction.put(f"sum{number}", "".join(transaction.get(name) for name in FIVE))

    put_all(db, FIVE)
    mirror = mirrors.open(db)
    mirror.put("session", "is open")
    with making_calls(db, 50), mirror.reading_locally():
        for number in range(50):
            assert mirror.transact(copy) == 1
    assert [value for _, value in mirror.scan("sum")] == ["01234"] * 50


@pytest.mark.parametrize("ending", ["writes", "writes nothing", "raises", "reads outside"])
def test_a_transact_that_has_read_a_stale_key_runs_again(
        db: Client, mirrors: Mirrors, ending: str) -> None:
    seen = []

    def body(transaction: Target, attempt: int) -> None:
        seen.append(transaction.get("k"))
        if attempt == 1:
            put_all(db, {"k": "new"})
        if ending == "writes":
            transaction.put("k2", "")
        elif ending == "reads outside":
            transaction.get("outside")

    put_all(db, {"k": "old"})
    mirror = mirrors.open(db, "mirror=1h&mirror_prefix=k")
    with fails(text="gave up") if ending == "raises" else contextlib.nullcontext():
        mirror.transact(body, "raise" if ending == "raises" else "return")
    assert seen == ["old", "new"]


def test_reads_return_to_the_mirror_while_others_write_without_a_pause(
        db: Client, mirrors: Mirrors) -> None:
    has_enough = threading.Event()

    def write(name: bytes) -> None:
        while not has_enough.is_set():
            db.commit(put(name))

    mirror = mirrors.open(db, "mirror=1h&mirror_prefix=k")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, name) for name in (b"k-theirs", b"outside")]
        try:
            for number in map(str, range(50)):
                mirror.put("k", number)
                assert mirror.get("k") == number
                mirror.get("outside")
                with mirror.reading_locally():
                    assert mirror.get("k") == number
        finally:
            has_enough.set()
        assert not any(writer.exception() for writer in writers)


@pytest.fixture(name="proxy")
def _proxy(db: Client) -> Iterator[LateProxy]:
    """It stalls the first stream, which is the mirror's, so only reads bring changes to the mirror.
    A watch gets long polls."""
    with LateProxy(db.node.addresses["client"]) as proxy:
        proxy.plan("Exchange", *["unimplemented"] * 100)
        proxy.plan("Follow", "stall", *["unimplemented"] * 100)
        yield proxy


def test_a_get_sees_an_own_write_with_an_unknown_outcome(proxy: LateProxy, mirrors: Mirrors) -> None:
    mirror = mirrors.open(proxy.address)
    mirror.put("k", "first")
    assert mirror.get("k") == "first"
    proxy.plan("Commit", "lose response", "hold")
    with fails(Code.UNKNOWN):
        mirror.put("k", "second")
    assert mirror.get("k") == "second"
    with mirror.reading_locally():
        assert mirror.get("k") == "second"


def test_a_get_finds_the_change_that_a_watch_has_reported(
        db: Client, proxy: LateProxy, mirrors: Mirrors) -> None:
    sequence = db.keep_changes()
    mirror = mirrors.open(proxy.address, "mirror=1h&mirror_prefix=k")
    until(lambda: proxy.held, "the mirror's stream stalls")
    for number in map(str, range(5)):
        mirror.start_watching(sequence, "signal")
        sequence = put_all(db, {"k": number, "signal": ""})
        assert mirror.receive() == [] and mirror.get("k") == number


def test_catch_up_lets_a_reader_see_all_earlier_writes(
        db: Client, proxy: LateProxy, mirrors: Mirrors) -> None:
    reader = mirrors.open(proxy.address, variant="reader")
    for number in map(str, range(5)):
        put_all(db, {"k": number})
        reader.call("catch_up")
        assert reader.get("k") == number
        with reader.reading_locally():
            assert reader.get("k") == number


def test_a_client_that_was_paused_reads_nothing_beyond_its_lag(db: Client, mirrors: Mirrors) -> None:
    mirror = mirrors.open(db, "mirror=100ms")
    for number in map(str, range(3)):
        mirror.await_state("current")
        mirror.pause_until_request()
        fill(db, MIB)  # The get starts before the mirror has applied this.
        put_all(db, {"last": number})
        written = time.monotonic()
        until(lambda: time.monotonic() > written + 0.1, "the lag passes")
        assert mirror.get("last") == number


@pytest.mark.skipif(not shutil.which("datefudge"), reason="needs apt-get install datefudge")
@pytest.mark.parametrize("offset", ["366 days", "366 days ago"])
def test_keys_expire_by_the_time_of_the_cluster(db: Client, mirrors: Mirrors, offset: str) -> None:
    db.commit(put(b"lasting", expire_after_ms=HOUR_MS))
    mirror = mirrors.open(db, wrapper=("datefudge", offset))
    with paused(db.node):
        assert mirror.get("lasting") == "v"
    written = db.commit(put(b"brief", expire_after_ms=100))
    until(lambda: mirror.status().sequence >= written, "the mirror has the key")
    until(lambda: not db.keys(key(b"brief")), "the key expires")
    assert mirror.get("brief") is None
    with paused(db.node):
        assert mirror.get("brief") is None and mirror.scan() == [("lasting", "v")]


def test_no_key_expires_within_a_snapshot(db: Client, mirrors: Mirrors) -> None:
    def snapshot_with_key() -> Target | None:
        db.commit(put(b"k", expire_after_ms=200))
        opened = mirror.snapshot()
        return opened if opened.get("k") else None

    mirror = mirrors.open(db)
    snapshot = until(snapshot_with_key, "a snapshot before the expiry")
    until(lambda: mirror.get("k") is None, "the key expires")
    with paused(db.node):
        assert snapshot.get("k") == "v" and snapshot.scan() == [("k", "v")]


def test_counters_and_appends_have_the_values_and_lifetimes_of_the_cluster(
        db: Client, mirrors: Mirrors) -> None:
    lifetimes = None, 1, HOUR_MS
    cases = {f"{first}-{second}": (first, second)
             for first, second in itertools.product(lifetimes, lifetimes)}
    writer = mirrors.open(db, "")
    copies = []
    for step in range(2):
        copies.append(mirrors.open(db))  # The second one copies what the first one has followed.
        for name, both in cases.items():
            writer.add(f"add {name}", 1 + step, both[step])
            writer.append(f"append {name}", str(step), both[step])
        writer.put("last", "", 1)
        until(lambda: writer.get("last") is None, "the brief keys expire")
    expected = writer.scan(), writer.expiries()
    assert ("add 1-None", "2") in expected[0] and (f"append {HOUR_MS}-None", "01") in expected[0]
    for mirror in copies:
        mirror.sequence()
        with mirror.reading_locally():
            assert (mirror.scan(), mirror.expiries()) == expected


def test_a_commit_of_many_pages_appears_at_once(db: Client, mirrors: Mirrors) -> None:
    mirror = mirrors.open(db)
    names = [b"%05d" % number for number in range(3000)]
    for mutations, count in (([put(name, bytes(KIB)) for name in names], len(names)),
                             ([delete(name) for name in names], 0)):
        committing = db.start("Commit", may_apply_twice=True, mutations=mutations)
        counts = set()
        until(lambda: counts.add(mirror.count_keys()) or count in counts, "the commit", interval=0)
        assert committing.result() and counts <= {0, len(names)}
    assert mirror.status().copies == 1 and mirror.status().remote_reads == 0
