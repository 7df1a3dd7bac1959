# SPDX-License-Identifier: Apache-2.0
"""Tests the round trips of firn.aio, and its waits for a node that is paused or restarts."""
import asyncio
import collections
import contextlib
import re
import urllib.request

import pytest
import pytest_asyncio

import firn
from aio_test import cancel, increment, listed
from remote_test import Node, paused, restart, url_of
from waiting import SECONDS_MAX

HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


@pytest.fixture(name="node", scope="module")
def _node():
    with Node(tick="10ms") as node:
        yield node


@pytest_asyncio.fixture(name="database")
async def _database(node, request):
    """With this timeout, a wait that ignores its cancellation hangs."""
    async with firn.aio.open(url_of(node, "1h")) as whole:
        database = await whole.keyspace(request.node.name)
        await database.update(a="1", b="2")
        yield database


def calls_of(node):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{node.address}/metrics") as page:
        found = re.findall(r'(?m)^firn_client_calls_total.*DatabaseService/(\w+)".* (\d+)$', page.read().decode())
    return sum((collections.Counter({method: int(count)}) for method, count in found), collections.Counter())


@contextlib.asynccontextmanager
async def relay(node, marker):
    """Yields a URL of the node, and how often each call that passes through it has `marker`."""
    counts, relays = collections.Counter(), []

    async def copy_responses(source, sink):
        while data := await source.read(1 << 16):
            sink.write(data)

    async def serve(requests, client):
        relays.append(asyncio.current_task())
        responses, server = await asyncio.open_connection(*node.addresses["client"].split(":"))
        copying = asyncio.create_task(copy_responses(responses, client))
        with contextlib.closing(client), contextlib.closing(server), contextlib.suppress(EOFError, ConnectionError):
            server.write(await requests.readexactly(len(HTTP2_PREFACE)))
            while header := await requests.readexactly(9):
                frame = await requests.readexactly(int.from_bytes(header[:3]))
                counts.update([(client, header[5:])] * frame.count(marker))
                server.write(header + frame)
        await cancel(copying)

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as listener:
        yield url_of(node).replace(node.addresses["client"], "%s:%d" % listener.sockets[0].getsockname()), counts
        await asyncio.gather(*relays)


async def test_the_calls_of_one_turn_leave_in_one_request(node):
    async with relay(node, b"marked") as (url, counts), firn.aio.open(url) as database:
        await asyncio.gather(*(database.put(f"marked {number}", "") for number in range(64)))
        for _ in range(3):
            assert await asyncio.gather(*(database.get(f"marked {number}") for number in range(64))) == [b""] * 64
        assert list(counts.values()) == [64] * 4


async def test_the_gathered_gets_of_a_transaction_are_one_read(node, database):
    async def body(transaction):
        transaction["c"] = b"".join(await asyncio.gather(transaction.get("a"), transaction.get("b")))

    before = calls_of(node)
    await database.transact(body)
    calls = calls_of(node) - before
    assert (calls["Read"], calls["Commit"]) == (1, 1)


async def test_cancelling_ends_every_wait(node, database):
    """The event loop runs the timeouts, so no call blocks it either."""
    snapshot, transaction, batch = await database.snapshot(), await database.transaction(), database.batch()
    committed = await database.transaction()
    committed["c"] = batch["c"] = "3"
    with paused(node):
        calls = [firn.aio.open(url_of(node, "1h")), database.get("a"), database.count(), listed(database.scan()),
                 database.put("c", "3"), database.pop("missing"), batch.commit(), database.snapshot(),
                 database.transaction(), database.transact(increment), database.keyspace("new"),
                 database.keyspaces(), database.drop_keyspace("missing"), database.estimate(),
                 listed(database.changes_since()), snapshot.get("a"), transaction.get("a"), committed.commit()]
        outcomes = await asyncio.gather(*(asyncio.wait_for(call, 0.2) for call in calls), return_exceptions=True)
        assert [type(outcome) for outcome in outcomes] == [TimeoutError] * len(calls)
    assert await asyncio.gather(snapshot.get("a"), transaction.get("a"), database.get("n")) == [b"1", b"1", None]
    assert len(batch) == 1


async def test_a_cancelled_write_is_settled_before_the_next_read(node, database):
    with paused(node):
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.1):
                await database.add("a", 1)
        read = asyncio.create_task(database.get("a"))
        await asyncio.sleep(0)
    value = await read
    await database.put("later", "")
    assert value in (b"1", b"2") and await database.get("a") == value


async def test_an_unknown_outcome_can_be_settled(node, database):
    async with firn.aio.open(url_of(node, "2s")) as impatient:
        await impatient.put("unknown", "0")
        with paused(node), pytest.raises(firn.UnknownOutcome) as raised:
            await impatient.add("unknown", 1)
    async with firn.aio.open(url_of(node)) as patient:
        verdict = await database.settle(raised.value.write_id)
        assert await patient.get("unknown") == {"applied": b"1", "never applied": b"0"}[verdict]


async def test_close_ends_the_reads_that_wait(node):
    database = await firn.aio.open(url_of(node, "1h"))
    with paused(node):
        reads = asyncio.gather(database.get("a"), database.keyspaces(), return_exceptions=True)
        closing = asyncio.create_task(database.close())
        assert [type(outcome) for outcome in await reads] == [firn.Closed] * 2
        await cancel(closing)
    await database.close()


async def test_close_gives_up_on_the_writes_that_an_absent_node_does_not_answer(node):
    database = await firn.aio.open(url_of(node, "1h"))
    await database.put("closing", "1")
    with paused(node):
        calls = asyncio.gather(database.put("closing", "2"), database.pop("closing"), database.keyspace("closing"),
                               return_exceptions=True)
        await asyncio.wait_for(database.close(), SECONDS_MAX)
        put, pop, keyspace = await calls
    assert isinstance(put, firn.UnknownOutcome) and put.write_id
    assert isinstance(pop, firn.Closed) and isinstance(keyspace, firn.Closed)


async def test_close_ends_the_reads_before_the_writes(node, monkeypatch):
    monkeypatch.setattr("firn.aio._driver.CLOSE_PATIENCE", 3600)
    database = await firn.aio.open(url_of(node, "1h"))
    with paused(node):
        put, get, closing = map(asyncio.create_task, (database.put("closing", ""), database.get("a"), database.close()))
        with pytest.raises(firn.Closed):
            await asyncio.wait_for(get, SECONDS_MAX)
    await asyncio.gather(put, closing)


async def test_a_wait_for_a_worker_counts_towards_the_timeout(node):
    async with firn.aio.open(url_of(node, "2s")) as database:
        with paused(node):
            outcomes = await asyncio.gather(*(database.keyspace("queued") for _ in range(300)), return_exceptions=True)
    assert {type(outcome) for outcome in outcomes} == {firn.StoreUnavailable}
    assert sum("has not answered earlier calls" in str(outcome) for outcome in outcomes) > 150


async def test_transact_repeats_a_body_whose_snapshot_was_lost(node, database):
    runs = []

    async def body(transaction):
        runs.append(await transaction.get("a"))
        if len(runs) == 1:
            restart(node)
        try:
            async with transaction.keyspace(database) as view:
                view["c"] = await view.get("b")
        except firn.SnapshotLost:
            raise LookupError from None

    await database.transact(body)
    assert len(runs) == 2 and await database.get("c") == b"2"
