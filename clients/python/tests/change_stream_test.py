# SPDX-License-Identifier: Apache-2.0
"""Tests change streams with a prefix or a wait, in a directory and on a cluster.
tests/database/watch_test.py has the failures of a cluster."""
import asyncio
import concurrent.futures
import datetime
import math
import os
import pathlib
import urllib.request
from collections.abc import Iterator

import pytest

import firn
import misuse_test
from aio_test import cancel, listed
from remote_test import Node, interrupt, url_of
from waiting import SECONDS_MAX, until, until_async

BRIEF = 0.001


@pytest.fixture(name="node", scope="module")
def _node() -> Iterator[Node]:
    with Node(tick="10ms") as node:
        yield node


@pytest.fixture(name="location", params=["directory", "cluster"])
def _location(request: pytest.FixtureRequest, tmp_path: pathlib.Path) -> str:
    if request.param == "directory":
        return str(tmp_path / "a.db")
    return url_of(request.getfixturevalue("node")).replace("?", f"/{tmp_path.name}?")


@pytest.fixture(name="database")
def _database(location: str) -> Iterator[firn.Database]:
    with firn.open(location, change_retention=3600) as database:
        yield database


def latest(database: firn.Database) -> int:
    with database.snapshot() as snapshot:
        return snapshot.sequence


async def latest_of(database: firn.aio.Database) -> int:
    async with database.snapshot() as snapshot:
        return snapshot.sequence


def start_wait(stream: firn.ChangeStream) -> concurrent.futures.Future[firn.Change]:
    pool = concurrent.futures.ThreadPoolExecutor(1)
    step = pool.submit(next, stream)
    pool.shutdown(wait=False)
    assert not concurrent.futures.wait([step], 0.05).done
    return step


def test_a_prefix_limits_a_stream_to_its_handles_keyspace(database: firn.Database) -> None:
    orders = database.keyspace("orders")
    start = latest(database)
    orders["eu/1"] = database["eu/2"] = orders["us/3"] = "v"
    assert [each.key for each in orders.changes_since(start)] == [b"eu/1", b"eu/2", b"us/3"]
    assert [each.key for each in orders.changes_since(start, wait=0)] == [b"eu/1", b"us/3"]
    assert [each.key for each in database.changes_since(start, prefix=b"")] == [b"eu/2"]
    with orders.changes_since(start, prefix="eu/", wait=datetime.timedelta(seconds=BRIEF)) as stream:
        assert stream.sequence == start
        assert [each.key for each in stream] == [b"eu/1"]
        assert stream.sequence == latest(database)
    assert stream.sequence == latest(database)
    with pytest.raises(firn.Closed, match="change stream was closed"):
        next(stream)


@pytest.mark.parametrize("arguments, error", [
    ({"wait": -1}, firn.InvalidArgument), ({"wait": math.nan}, ValueError), ({"wait": "1"}, TypeError),
    ({"wait": True}, TypeError), ({"prefix": 1}, TypeError)])
async def test_an_invalid_argument_raises_at_once(arguments: dict[str, object], error: type[Exception],
                                                  tmp_path: pathlib.Path) -> None:
    with firn.open(tmp_path) as blocking, pytest.raises(error):
        blocking.changes_since(**arguments)
    async with firn.aio.open(tmp_path) as database:
        with pytest.raises(error):
            database.changes_since(**arguments)


def test_a_wait_ends_with_a_write_a_signal_or_a_close(database: firn.Database) -> None:
    first, second, third = (database.changes_since(latest(database), prefix=prefix, wait=math.inf)
                            for prefix in "abc")
    interrupt(lambda: next(first))
    step = start_wait(first)
    database["a"] = "1"
    assert step.result(SECONDS_MAX).key == b"a"
    interrupt(lambda: next(first), on_signal=first.close)
    for stream, close in (second, second.close), (third, database.close):
        step = start_wait(stream)
        assert stream.sequence >= 0  # It does not wait for the step.
        close()
        assert isinstance(step.exception(SECONDS_MAX), firn.Closed)


def test_an_exception_during_a_step_loses_no_change(database: firn.Database,
                                                    monkeypatch: pytest.MonkeyPatch) -> None:
    def press_ctrl_c(*_: object) -> None:
        raise KeyboardInterrupt

    start = latest(database)
    stream = database.changes_since(start, wait=math.inf)
    database["a"] = "1"
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(firn.change, "Change", press_ctrl_c)  # Signal handlers run in its constructor.
        next(stream)
    assert stream.sequence == start and next(stream).key == b"a"


def test_a_reader_waits_for_its_writer(database: firn.Database, location: str) -> None:
    with firn.open_reader(location) as reader:
        stream = reader.changes_since(latest(reader), prefix="a", wait=math.inf)
        step = start_wait(stream)
        database["a"] = "1"
        assert step.result(SECONDS_MAX).key == b"a"
        step = start_wait(stream)
    assert isinstance(step.exception(SECONDS_MAX), firn.Closed)


def test_waits_do_not_keep_the_interpreter_from_exiting(location: str, tmp_path: pathlib.Path) -> None:
    misuse_test.run("""
        import asyncio
        watched = firn.open(sys.argv[2], change_retention=3600)
        options = {"sequence": watched.snapshot().sequence, "wait": float("inf")}
        thread = threading.Thread(target=next, args=[watched.changes_since(**options)], daemon=True)
        thread.start()
        thread.join(0.15)
        async def main():
            other = await firn.aio.open(sys.argv[2] if "://" in sys.argv[2] else sys.argv[2] + "2",
                                        change_retention=3600)
            await asyncio.wait([asyncio.ensure_future(anext(other.changes_since(**options)))], timeout=0.05)
        asyncio.run(main())
    """, tmp_path / "unused.db", location)


async def test_an_asynchronous_stream_waits_and_tells_its_sequence(location: str) -> None:
    async with firn.aio.open(location, change_retention=3600) as database:
        start = await latest_of(database)
        async with database.changes_since(start, prefix="a", wait=BRIEF) as stream:
            assert stream.sequence == start
            await database.update(a1="", a2="", a3="", b="")
            change = await anext(database.changes_since(start, prefix="a", wait=math.inf))
            await until_async(lambda: anext(stream, None), "the first change")
            assert stream.sequence == change.sequence
            assert [each.key for each in await listed(stream)] == [b"a2", b"a3"]
            assert stream.sequence == await latest_of(database)
        with pytest.raises(firn.Closed, match="change stream was closed"):
            await anext(stream)


async def test_the_sequence_advances_during_a_wait_without_a_limit(location: str) -> None:
    async with firn.aio.open(location, change_retention=3600) as database:
        start = await latest_of(database)
        async with database.changes_since(start, prefix="quiet", wait=math.inf) as stream:
            step = asyncio.ensure_future(anext(stream))
            await database.put("other", "")
            await until_async(lambda: stream.sequence > start, "progress")
            await database.put("quiet", "")
            assert (await step).key == b"quiet"


def test_the_sequence_advances_during_a_blocking_wait(database: firn.Database) -> None:
    start = latest(database)
    with (concurrent.futures.ThreadPoolExecutor() as pool,
          database.changes_since(start, prefix="quiet", wait=math.inf) as stream):
        step = pool.submit(lambda: pytest.raises(firn.Closed, next, stream))
        database["other"] = ""
        until(lambda: stream.sequence > start, "progress")
    step.result()


async def test_cancelled_and_concurrent_steps_lose_no_change(location: str) -> None:
    async with firn.aio.open(location, change_retention=3600) as database, asyncio.timeout(SECONDS_MAX):
        stream = database.changes_since(await latest_of(database), wait=math.inf)
        for turns in range(200):
            step = asyncio.ensure_future(anext(stream))
            writing = asyncio.ensure_future(database.put("k", str(turns)))
            for _ in range(turns % 40):
                await asyncio.sleep(0)
            await cancel(step)
            change = await anext(stream) if step.cancelled() else step.result()
            assert change.value == b"%d" % turns
            await writing
        *changes, _ = await asyncio.gather(anext(stream), anext(stream), database.update(a="", b=""))
        assert {each.key for each in changes} == {b"a", b"b"}


async def test_a_thousand_waits_share_few_threads_and_end_with_a_close(location: str) -> None:
    async with firn.aio.open(location, change_retention=3600) as database, asyncio.timeout(SECONDS_MAX):
        start, threads = await latest_of(database), len(os.listdir("/proc/self/task"))
        streams = [database.changes_since(start, wait=math.inf) for _ in range(1_000)]
        *changes, _ = await asyncio.gather(*map(anext, streams), database.put("a", "1"))
        assert {each.key for each in changes} == {b"a"}
        steps = [asyncio.ensure_future(anext(each)) for each in streams]
        assert await database.get("a") == b"1" and await database.keyspaces() is not None
        assert len(os.listdir("/proc/self/task")) < threads + 100
        await streams[0].aclose()
        with pytest.raises(firn.Closed, match="change stream"):
            await steps[0]
    assert {type(each) for each in await asyncio.gather(*steps, return_exceptions=True)} == {firn.Closed}


async def test_a_closed_or_dropped_stream_frees_its_call(node: Node) -> None:
    def has_calls(count: int) -> bool:
        with urllib.request.urlopen(f"http://{node.address}/metrics") as page:
            return f"\nfirn_change_polls {count}\n" in page.read().decode()

    with firn.open(url_of(node), change_retention=3600) as blocking:
        async with firn.aio.open(url_of(node)) as database:
            streams = [each.changes_since(latest(blocking), wait=BRIEF) for each in [blocking, database] * 2]
            assert list(streams[0]) == list(streams[2]) == await listed(streams[1]) == await listed(streams[3])
            await until_async(lambda: has_calls(4), "four calls")
            streams[0].close()
            await streams[1].aclose()
            del streams[2:]
            await until_async(lambda: has_calls(0), "no call")
