# SPDX-License-Identifier: Apache-2.0
"""The shortest proof that a real cluster fails over. survival_test.py has more faults, and checks
linearizability."""
import asyncio
import itertools
import re

from cluster import Cluster
from waiting import LONG_SECONDS_MAX, SECONDS_MAX, until_async

WRITERS = 4
WRITES = 50  # Acknowledged before the kill, while the leader is dead, and after its restart.


class Load:
    """Writes distinct keys without a pause. The client retries a write that the kill interrupts."""

    def __init__(self, client):
        self.acknowledged = {}
        self._client = client
        self._numbers = itertools.count()
        self._is_over = False

    async def write(self):
        while not self._is_over:
            number = next(self._numbers)
            key, value = b"key%06d" % number, b"value%d" % number
            await self._client.Put(key=key, value=value)
            self.acknowledged[key] = value

    async def await_writes(self):
        goal = len(self.acknowledged) + WRITES
        await until_async(lambda: len(self.acknowledged) >= goal, f"{goal} writes",
                          seconds=LONG_SECONDS_MAX)

    def stop(self):
        self._is_over = True


async def test_killing_the_leader_of_three_loses_no_acknowledged_write(grown):
    async with grown(Cluster(), 3) as cluster, cluster.client(timeout=SECONDS_MAX) as client:
        load = Load(client)
        async with asyncio.TaskGroup() as writers:
            for _ in range(WRITERS):
                writers.create_task(load.write())
            await load.await_writes()
            killed = await cluster.leader()
            before = await client.GetStatus(endpoint=killed.client_address)
            killed.kill()
            await load.await_writes()
            assert await cluster.leader() is not killed
            killed.start()
            await killed.ready()
            await load.await_writes()
            load.stop()

        committed = (await client.GetStatus(
            endpoint=(await cluster.leader()).client_address)).commit_index

        async def status_if_caught_up():
            status = await client.GetStatus(endpoint=killed.client_address)
            return status if status.applied_index >= committed else None

        after = await until_async(status_if_caught_up, "the killed node catches up")
        assert (after.cluster_id, after.node_id) == (before.cluster_id, before.node_id)
        assert after.term > before.term
        await until_async(lambda: any(int(term) > before.term
                                      for term in re.findall(r"leads in term (\d+)", killed.log())),
                          "the log names the new leader")
        for endpoint in cluster.endpoints:  # A node scans its own store.
            stored = {entry.key: entry.value async for entry in client.scan(endpoint=endpoint)}
            assert stored == load.acknowledged, endpoint
