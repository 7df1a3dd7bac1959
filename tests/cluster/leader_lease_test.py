# SPDX-License-Identifier: Apache-2.0
"""Real servers with --leader-lease. The simulation covers clocks that drift."""
import asyncio
import re
import urllib.request
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager

import firn
from cluster import Cluster, Node
from waiting import SECONDS_MAX, until_async

Grown = Callable[[Cluster, int], AbstractAsyncContextManager[Cluster]]


def lease_reads(node: Node) -> int:
    with urllib.request.urlopen(f"http://{node.addresses['http']}/metrics",
                                timeout=SECONDS_MAX) as page:
        return int(re.findall(rb"\nfirn_leader_lease_reads_total (\d+)", page.read())[0])


async def test_a_paused_and_deposed_leader_serves_no_stale_read(grown: Grown) -> None:
    async with (grown(Cluster(leader_lease="200ms"), 3) as cluster,
                cluster.client(timeout=SECONDS_MAX) as client):
        await client.Put(key=b"key", value=b"old")

        async def read(node: Node) -> bytes:
            return bytes((await client.Get(key=b"key", endpoint=node.client_address)).value)

        async def find_holder() -> Node | None:
            leader: Node = await cluster.leader()
            before = lease_reads(leader)
            assert await read(leader) == b"old"
            return leader if lease_reads(leader) > before else None

        holder = await until_async(find_holder, "a read under a lease")
        holder.pause()
        others = [node.client_address for node in cluster.nodes if node is not holder]
        async with firn.Client(others, timeout=SECONDS_MAX) as writer:
            async def has_successor() -> bool:
                return (await writer.GetStatus(endpoint=others[0])).leader_address in others

            await until_async(has_successor, "a new leader")
            await writer.Put(key=b"key", value=b"new")
            reads = asyncio.gather(*(read(holder) for _ in range(8)))
            await writer.Get(key=b"key")  # Meanwhile the reads reach the holder's socket.
        holder.resume()
        assert set(await reads) == {b"new"}


async def test_a_single_node_waits_for_no_promise(grown: Grown) -> None:
    """A wait for this lease would outlast the timeouts."""
    async with grown(Cluster(leader_lease="60s", election_ticks=2400), 1) as cluster:
        node = cluster.nodes[0]
        node.kill()
        node.start()
        await node.ready()
        async with cluster.client(timeout=SECONDS_MAX) as client:
            await client.Put(key=b"key", value=b"value")
            assert (await client.Get(key=b"key")).value == b"value"
        assert lease_reads(node) == 0
