# SPDX-License-Identifier: Apache-2.0
"""Three nodes on peer links that are narrow, or whose connections are reset. Neither may cost an
election. Prints how long the largest value takes."""
import asyncio
import contextlib
import os
import time

import grpc
import pytest
import pytest_asyncio

from cluster import Cluster
from firn.v1 import kv_pb2, kv_pb2_grpc
from history import Workload
from ports import free_port
from waiting import SECONDS_MAX, until_async

MEGABITS = 100
LARGE_BYTES = 15 << 20
RESETS = 10
WRITES = 100  # Acknowledged between two resets.
RESET_SECONDS = 0.2  # At least. A node backs off if its connections keep closing much sooner.


class Proxy:
    """Stands in front of a node's peer port, and can reset all connections."""

    def __init__(self):
        self.target = free_port()
        self._writers = set()
        self._tasks = []
        self._server = None

    async def start(self):
        self._server = await asyncio.start_server(self._serve, "127.0.0.1", 0)
        return self

    @property
    def settings(self):
        return {"peer-listen": f"127.0.0.1:{self.target}",
                "peer-advertise": f"127.0.0.1:{self._server.sockets[0].getsockname()[1]}"}

    async def _serve(self, near_reader, near):
        self._tasks.append(asyncio.current_task())
        try:
            far_reader, far = await asyncio.open_connection("127.0.0.1", self.target)
        except OSError:
            near.close()
            return
        await asyncio.gather(self._copy(near_reader, far), self._copy(far_reader, near))

    async def _copy(self, reader, writer):
        self._writers.add(writer)
        with contextlib.suppress(OSError):
            while data := await reader.read(1 << 16):
                writer.write(data)
                await writer.drain()
        self._writers.discard(writer)
        writer.close()

    def reset(self):
        for writer in self._writers:
            writer.transport.abort()

    async def end(self):
        self._server.close()
        self.reset()
        await asyncio.gather(*self._tasks)


async def terms(cluster):
    async with cluster.client(timeout=SECONDS_MAX) as client:
        return {(await client.GetStatus(endpoint=endpoint)).term for endpoint in cluster.endpoints}


@pytest_asyncio.fixture(name="narrow_cluster")
async def _narrow_cluster(net, grown):
    cluster = Cluster(place=net.add_host, insecure="true", memtable="1MiB", log_segment="1MiB",
                      log_kept="1MiB")
    async with grown(cluster, 3):
        for host in net.hosts:
            host.throttle(MEGABITS)
        yield cluster


@pytest.fixture(name="put_large_value")
def _put_large_value(capsys):
    """Stores the value through one node without a retry, and reads it from the last."""
    async def put(cluster, node, what):
        value = os.urandom(LARGE_BYTES)
        async with grpc.aio.insecure_channel(node.client_address) as channel:
            start = time.monotonic()
            await kv_pb2_grpc.KVServiceStub(channel).Put(
                kv_pb2.PutRequest(key=b"large", value=value), timeout=SECONDS_MAX)
            seconds = time.monotonic() - start
        async with cluster.client(timeout=SECONDS_MAX) as client:
            assert (await client.Get(key="large", endpoint=cluster.endpoints[-1])).value == value
        with capsys.disabled():
            print(f"\n{what}: {seconds:.1f} s")
    return put


@pytest.mark.parametrize("through", ["leader", "follower"])
async def test_largest_value_costs_no_election(narrow_cluster, put_large_value, through):
    cluster = narrow_cluster
    leader = await cluster.leader()
    before = await terms(cluster)
    node = next(node for node in cluster.nodes if (node is leader) == (through == "leader"))
    async with Workload(cluster) as workload:
        await workload.await_writes(WRITES)
        await put_large_value(cluster, node, f"through the {through}")
        await workload.await_writes(WRITES)
        await workload.check()
    assert await terms(cluster) == before


async def test_largest_value_beside_a_snapshot_costs_no_election(narrow_cluster, put_large_value):
    cluster = narrow_cluster
    leader, behind = await cluster.leader(), cluster.nodes[-1]
    assert leader is not behind
    before = await terms(cluster)
    behind.kill()
    async with cluster.client(timeout=SECONDS_MAX) as client, asyncio.timeout(SECONDS_MAX):
        for number in range(200):
            await client.Put(key=f"old{number}", value=os.urandom(200 << 10))
        behind.start()

        async def sends_snapshot():
            status = await client.GetStatus(endpoint=leader.client_address)
            return any(member.gets_snapshot for member in status.members)

        await until_async(sends_snapshot, "a snapshot")
    await put_large_value(cluster, leader, "beside a snapshot")
    assert await terms(cluster) == before


async def test_resets_cost_no_election_but_a_dead_leader_is_replaced(grown):
    proxies = [await Proxy().start() for _ in range(3)]
    try:
        async with (grown(Cluster(settings_of=lambda number: proxies[number - 1].settings), 3)
                    as cluster, Workload(cluster) as workload):
            before = await terms(cluster)
            for _ in range(RESETS):
                await asyncio.gather(workload.await_writes(WRITES), asyncio.sleep(RESET_SECONDS))
                for proxy in proxies:
                    proxy.reset()
            await workload.await_writes(WRITES)
            assert await terms(cluster) == before
            leader = await cluster.leader()
            leader.kill()
            await workload.await_writes(WRITES)
            leader.start()
            await leader.ready()
            await workload.check()
    finally:
        for proxy in proxies:
            await proxy.end()
