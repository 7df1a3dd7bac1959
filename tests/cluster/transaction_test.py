# SPDX-License-Identifier: Apache-2.0
"""Transactions on three real nodes: under contention, across an election, and with a wrong clock."""
import asyncio
import collections
import contextlib
import re
import shutil

import pytest
import pytest_asyncio

from cluster import Cluster
from stub_client import DEFAULT_KEYSPACE, Aborted, connect
from waiting import until_async

HOT = {"keyspace": DEFAULT_KEYSPACE, "key": b"hot"}
HOUR_MS = 3_600_000


@pytest_asyncio.fixture(name="trio")
async def _trio(grown):
    async with grown(Cluster(), 3) as cluster:
        yield cluster


async def find_follower(cluster):
    leader = await cluster.leader()
    return next(node for node in cluster.nodes if node is not leader)


def put(key, **expiry):
    return {"keyspace": DEFAULT_KEYSPACE, "put": {"key": key, "value": b"committed"}, **expiry}


def hold(number, timeout_ms=5000):
    return {"id": number, "spans": [HOT], "timeout_ms": timeout_ms}


async def read_hot(client, **fields):
    return await client.call("Read", queries=[{"span": HOT}], **fields)


async def commit_hot(client, read, **fields):
    return await client.write("Commit", read_sets=[read.read_set], mutations=[put(b"hot")], **fields)


@contextlib.asynccontextmanager
async def busy_writers(node, *keys):
    """Yields a function that waits until a key has been written many more times."""
    counts = collections.Counter()
    is_over = False

    async def write(key):
        async with connect(node) as client:
            while not is_over:
                await client.write("Put", key=key, value=b"busy")
                counts[key] += 1

    async def await_writes(key):
        goal = counts[key] + 20
        await until_async(lambda: counts[key] >= goal, f"writes of {key}")

    async with asyncio.TaskGroup() as writers:
        for key in keys:
            writers.create_task(write(key))
        yield await_writes
        is_over = True


async def test_a_hold_lets_a_slow_transaction_commit_while_unrelated_writes_go_on(trio):
    node = await find_follower(trio)
    async with connect(node) as client, busy_writers(node, b"hot", b"other") as await_writes:
        read = await read_hot(client)
        await await_writes(b"hot")
        with pytest.raises(Aborted, match="CONFLICT"):
            await commit_hot(client, read)

        read = await read_hot(client, hold=hold(1))
        for _ in range(5):
            await await_writes(b"other")
            await client.call("Read", hold=hold(1) | {"spans": []})
        await commit_hot(client, read, hold_id=1)
        await await_writes(b"hot")


async def test_a_dead_holder_only_delays_a_client_that_knows_no_holds(trio):
    async with connect(await find_follower(trio)) as holder:
        # This outlasts the leader's longest wait, so the writer has to retry.
        read = await read_hot(holder, hold=hold(1, timeout_ms=2000))
    async with trio.client(timeout=60) as writer, connect(*trio.nodes) as revived:
        await writer.Put(key="hot", value="later")
        with pytest.raises(Aborted, match="CONFLICT"):
            await commit_hot(revived, read, hold_id=1)


async def test_a_read_that_is_cancelled_and_sent_again_keeps_its_place(trio):
    async with connect(await trio.leader()) as client:
        async def enqueue(number):
            task = asyncio.create_task(read_hot(client, hold=hold(number)))
            for _ in range(10):  # They follow the read through the same connection.
                await client.write("Put", key=b"other")
            return task

        await read_hot(client, hold=hold(1))
        (await enqueue(2)).cancel()
        third, second = await enqueue(3), await enqueue(2)
        await client.call("Read", release_hold_id=1)
        await commit_hot(client, await second, hold_id=2)
        assert (await third).results[0].count == 1


async def test_a_transaction_outlives_the_leader(trio):
    leader = await trio.leader()
    async with connect(leader) as doomed, connect(await find_follower(trio)) as client:
        await client.write("Put", key=b"hot", value=b"old")
        lost = await read_hot(doomed, open_snapshot="OPEN_SNAPSHOT_ALWAYS", hold=hold(1))
        kept = await read_hot(client, open_snapshot="OPEN_SNAPSHOT_ALWAYS")
        add = {"request_id": await client.new_request_id(),
               "mutations": [{"keyspace": DEFAULT_KEYSPACE, "add": {"key": b"sum", "delta": 1}}]}
        added = await doomed.call("Commit", **add)
        leader.kill()

        assert await client.call("Commit", **add) == added
        assert (await client.call("Get", key=b"sum")).value == b"1"
        with pytest.raises(Aborted, match="SNAPSHOT_LOST"):
            await read_hot(client, snapshot=lost.snapshot)
        await commit_hot(client, lost, hold_id=1)
        assert (await read_hot(client, snapshot=kept.snapshot)).results[0].entries[0].value == b"old"
        with pytest.raises(Aborted, match="CONFLICT"):
            await commit_hot(client, kept)


def logged_year(node):
    return re.search(r"^(\d{4})-", node.log(), re.MULTILINE)[1]


async def make_leader(cluster, node):
    async with cluster.client(timeout=60) as client:
        status = await client.GetStatus(endpoint=node.client_address)
        await client.TransferLeadership(node_id=status.node_id)
    assert await cluster.leader() is node


async def await_keys(node, keys):
    """Returns their entries once the node has no others."""
    async with connect(node) as client:
        async def entries_if_exact():
            response = await client.call(
                "Read", queries=[{"span": {"keyspace": DEFAULT_KEYSPACE, "prefix": b""}}])
            entries = response.results[0].entries
            assert keys <= {entry.key for entry in entries}
            return entries if len(entries) == len(keys) else None

        return await until_async(entries_if_exact, "the other keys expire")


@pytest.mark.skipif(not shutil.which("datefudge"), reason="needs apt-get install datefudge")
@pytest.mark.parametrize("offset", ["366 days", "366 days ago"])
async def test_a_leader_whose_clock_is_a_year_off_changes_no_lifetime(trio, offset):
    right, wrong = await trio.leader(), await find_follower(trio)
    async with connect(right) as client, trio.client(timeout=60) as operator:
        await client.write("Commit", mutations=[put(b"before", expire_after_ms=HOUR_MS)])
        wrong.kill()
        wrong.clear_log()
        wrong.wrapper = ["datefudge", offset]  # libfaketime hangs with jemalloc.
        wrong.start()
        await wrong.ready()
        assert logged_year(wrong) != logged_year(right)
        await make_leader(trio, wrong)
        await client.write("Commit", mutations=[put(b"during", expire_after_ms=HOUR_MS),
                                                put(b"brief", expire_after_ms=100)])
        for leader in (wrong, right):
            await make_leader(trio, leader)
            for node in trio.nodes:
                await operator.TriggerCompaction(all=True, endpoint=node.client_address)
                before, during = await await_keys(node, {b"before", b"during"})
                assert abs(during.expires_at_ms - before.expires_at_ms) < HOUR_MS
