# SPDX-License-Identifier: Apache-2.0
"""Kills, pauses and stops nodes under load. No history may show a lost write or a stale read.
Prints the write outage in milliseconds."""
import asyncio
import time

import pytest

from history import Workload

WRITES = 100  # Acknowledged writes required before, during and after.


@pytest.fixture(name="disturb")
def _disturb(cluster, capsys):
    """Injects a fault under load and checks the history."""
    async def run(disturbance, what):
        async with Workload(cluster) as workload:
            await workload.await_writes(WRITES)
            leader = await cluster.leader()
            since = time.monotonic_ns()
            await disturbance(leader, workload)
            await workload.await_writes(WRITES)
            gap_ms = workload.gap_ms(since)
            await workload.check()
        with capsys.disabled():
            print(f"\n{what}: {gap_ms:.0f} ms without an acknowledged write, "
                  f"{workload.writes} of them and {workload.reads} reads checked")
    return run


async def test_killing_and_restarting_the_leader_loses_no_writes(cluster, disturb):
    async def kill(leader, workload):
        leader.kill()
        if len(cluster.nodes) > 2:
            await workload.await_writes(WRITES)
        leader.start()
        await leader.ready()
    await disturb(kill, "leader killed")


async def test_killing_two_of_five_nodes_loses_no_writes(cluster, disturb):
    if len(cluster.nodes) < 5:
        pytest.skip("needs five nodes")

    async def kill_two(leader, workload):
        other = next(node for node in cluster.nodes if node is not leader)
        for node in (leader, other):
            node.kill()
        await workload.await_writes(WRITES)
        for node in (leader, other):
            node.start()
            await node.ready()
    await disturb(kill_two, "two of five killed")


async def test_a_paused_leader_is_replaced(cluster, disturb):
    if len(cluster.nodes) < 3:
        pytest.skip("needs three nodes")

    async def pause(leader, workload):
        leader.pause()
        try:
            await workload.await_writes(WRITES)
        finally:
            leader.resume()
    await disturb(pause, "leader paused")


async def test_stopped_node_exits_cleanly_and_rejoins(cluster, disturb):
    async def stop(leader, workload):
        assert await asyncio.to_thread(leader.stop) == 0, leader.log()
        if len(cluster.nodes) > 2:
            await workload.await_writes(WRITES)
        leader.start()
        await leader.ready()
    await disturb(stop, "leader stopped")
