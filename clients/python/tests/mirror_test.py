# SPDX-License-Identifier: Apache-2.0
"""Tests firn.open, firn.open_reader and firn.aio.open with a URL that asks for a mirror."""
import asyncio
import contextlib
import os
import subprocess
import sys
import warnings

import pytest

import firn
from firn import reports
from program import run
from remote_test import Node, paused, url_of
from waiting import SECONDS_MAX, until_async

ENDINGS = ["return", "raise", "discard", "commit", "write and commit"]


@pytest.fixture(name="node", scope="module")
def _node():
    with Node(tick="10ms") as node:
        yield node


@pytest.fixture(name="plain_url")
def _plain_url(node, request):
    return f"{url_of(node)}&keyspace={request.node.name.encode().hex()[-64:]}"


@pytest.fixture(name="writer")
def _writer(plain_url):
    with firn.open(plain_url) as writer:
        writer.update(a="old", b="2")
        yield writer


@pytest.fixture(name="url")
def _url(plain_url, writer):
    assert writer.mirror_status() is None
    return plain_url + "&mirror=1h"


def with_short_timeout(url):
    return url.replace("?timeout=", "?timeout=500ms&open_timeout=")


def outgrow_4_mib(writer):
    for number in range(12):
        writer[f"large{number}"] = os.urandom(1 << 20)


@pytest.mark.parametrize("open_", [firn.open, firn.open_reader])
def test_reads_need_no_cluster(node, url, open_):
    with open_(url) as database, paused(node):
        assert (database["a"], database.get("c"), "b" in database) == (b"old", None, True)
        assert database.multi_get("ab"[i] for i in range(2)) == [b"old", b"2"]
        assert (len(database), list(reversed(database))) == (2, [b"b", b"a"])
        status = database.mirror_status()
    assert status.keys() == reports.MirrorStatus.__annotations__.keys()
    assert (status["state"], status["error"], status["copies"]) == ("current", None, 1)
    assert (status["local_reads"], status["remote_reads"]) == (6, 0)


async def test_asynchronous_reads_need_no_cluster_and_let_other_tasks_run(node, url):
    async with firn.aio.open(url) as database:
        with paused(node):
            assert [entry async for entry in database.scan()] == [(b"a", b"old"), (b"b", b"2")]
            assert (await database.count(), await database.get("c", 7)) == (2, 7)
            other = asyncio.ensure_future(asyncio.to_thread(int))
            while not other.done():
                assert await database.get("a") == b"old"
        assert (await database.mirror_status())["remote_reads"] == 0
        await database.put("a", "own")
        assert await database.get("a") == b"own"
    with pytest.raises(firn.Closed):
        await database.get("a")


async def test_a_get_does_not_pass_a_cancelled_write(node, url):
    async def was_applied():
        """While the mirror's thread has the connection, the put may be cancelled before it leaves."""
        await database.put("b", "the session is open")
        await database.get("a")
        with paused(node):
            put = asyncio.ensure_future(database.put("a", "new"))
            await asyncio.sleep(0)
            await database.contains("a")  # The put begins in the same turn.
            put.cancel()
            await asyncio.sleep(0)
            assert put.cancelled()
            get = asyncio.ensure_future(database.get("a"))
            await asyncio.sleep(0)
        value = await get
        assert value == await database.setdefault("a")
        return value == b"new"

    async with firn.aio.open(url) as database:
        await until_async(was_applied, "a cancelled put that is applied")


@pytest.mark.parametrize("ending", ENDINGS)
def test_transact_runs_a_stale_body_again(url, writer, ending):
    def body(transaction):
        value = transaction["a"]
        if value == b"old":
            writer["a"] = "new"
            if ending == "raise":
                raise LookupError
        if ending == "discard":
            transaction.discard()
        if ending == "write and commit":
            transaction["b"] = value
        if ending.endswith("commit"):
            transaction.commit()
        return value

    with firn.open(url) as database:
        assert database.transact(body) == b"new"


@pytest.mark.parametrize("ending", ENDINGS)
async def test_asynchronous_transact_runs_a_stale_body_again(url, writer, ending):
    async def body(transaction):
        value = await transaction.get("a")
        if value == b"old":
            writer["a"] = "new"
            if ending == "raise":
                raise LookupError
        if ending == "discard":
            transaction.discard()
        if ending == "write and commit":
            transaction["b"] = value
        if ending.endswith("commit"):
            await transaction.commit()
        return value

    async with firn.aio.open(url) as database:
        assert await database.transact(body) == b"new"


def test_only_a_validated_exception_reaches_the_caller(node, url):
    def fail_with(error):
        def body(transaction):
            assert transaction["a"] == b"old"
            raise error
        database.transact(body)

    with firn.open(url) as database:
        with pytest.raises(LookupError):
            fail_with(LookupError())
        with paused(node), pytest.raises(SystemExit):
            fail_with(SystemExit())
    with firn.open(with_short_timeout(url)) as database:
        while database.mirror_status()["state"] != "current":
            pass
        with paused(node), pytest.raises(firn.Unavailable) as raised:
            fail_with(LookupError())
    assert isinstance(raised.value.__cause__, LookupError) and raised.value.__cause__.__traceback__


async def test_only_a_validated_exception_reaches_the_task(node, url):
    async def fail_with(error, closes=False):
        async def body(transaction):
            assert await transaction.get("a") == b"old"
            if closes:
                await database.close()
            raise error
        await database.transact(body)

    async with firn.aio.open(url) as database:
        with pytest.raises(LookupError):
            await fail_with(LookupError())
        with paused(node), pytest.raises(asyncio.CancelledError):
            await fail_with(asyncio.CancelledError())
        with pytest.raises(firn.Closed):
            await fail_with(LookupError(), closes=True)
    async with firn.aio.open(with_short_timeout(url)) as database:
        while (await database.mirror_status())["state"] != "current":
            pass
        with paused(node), pytest.raises(firn.Unavailable) as raised:
            await fail_with(LookupError())
    assert isinstance(raised.value.__cause__, LookupError)


async def test_snapshots_and_explicit_transactions_see_the_last_write(url, writer):
    async with firn.aio.open(url) as asynchronous:
        with firn.open(url) as database:
            for name in ["snapshot", "transaction"] * 5:
                writer["a"] = value = os.urandom(8)
                with getattr(database, name)() as reader:
                    assert reader["a"] == value
                writer["a"] = value = os.urandom(8)
                async with getattr(asynchronous, name)() as reader:
                    assert await reader.get("a") == value


async def test_a_fallback_warns_once(url, writer):
    url += "&mirror_memory=4MiB"
    with contextlib.ExitStack() as stack:
        caught = stack.enter_context(warnings.catch_warnings(record=True))
        warnings.simplefilter("always")
        database = stack.enter_context(firn.open(url))
        async with firn.aio.open(url) as asynchronous:
            outgrow_4_mib(writer)
            while len(caught) < 2:
                assert database["a"] == await asynchronous.get("a") == b"old"
        with firn.open_reader(url) as reader:
            assert len(caught) == 3
            assert reader["a"] == database["a"] and reader.mirror_status()["error"]
    assert [each.category for each in caught] == [RuntimeWarning] * 3
    assert all("sends its reads to the cluster" in str(each.message) for each in caught)


def test_a_process_can_fork_drop_and_exit_with_a_mirror(url):
    program = """if True:
        import os, sys, threading, firn
        firn.open(sys.argv[1])["a"]
        database = firn.open(sys.argv[1])
        if os.fork() == 0:
            while database.mirror_status()["local_reads"] == 0:
                assert database["a"] == b"old"
            sys.exit()
        assert os.wait()[1] == 0
        threading.Thread(target=lambda: all(iter(lambda: database["a"], None)), daemon=True).start()
    """
    subprocess.run([sys.executable, "-c", program, url], check=True, timeout=SECONDS_MAX)


def test_the_program_ignores_the_mirror(url, monkeypatch):
    monkeypatch.delenv("LD_PRELOAD", raising=False)
    done = run("get", "a", "--endpoints", url + "&mirror_prefix=b&mirror_memory=4MiB")
    assert done.stdout.strip() == "old"
