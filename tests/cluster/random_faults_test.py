# SPDX-License-Identifier: Apache-2.0
"""Injects seeded random faults into a five-node cluster, several per round. After each round the
faults are healed and the cluster must make progress. Each episode of a few rounds uses new keys and
ends with a history check.

Runs a few rounds, or for FIRN_SOAK_MINUTES. FIRN_MISFORTUNE_SEED repeats the faults, though real
processes are not deterministic."""
import asyncio
import contextlib
import random
import time

from history import Workload
from random_faults import MINUTES, MISFORTUNES, SEED, heal

ROUNDS = 5  # Per episode.
WRITES = 60  # Acknowledged writes awaited during each round, and required after it.
ROUND_SECONDS_MAX = 4  # Bounds the wait under faults, when there may be no quorum.
HEALING_SECONDS_MAX = 60


class Rounds:
    def __init__(self, cluster, net):
        self.told = []
        self._cluster, self._net = cluster, net
        self._random = random.Random(SEED)

    async def one(self, workload):
        struck = self._random.sample(self._cluster.nodes, self._random.randint(1, 3))
        if self._random.randrange(2):  # Prefer the leader.
            leader = await self._cluster.leader()
            struck = [leader] + [node for node in struck if node is not leader][:2]
        for node in struck:
            what = self._random.choice(list(MISFORTUNES))
            self.told.append(f"node {self._cluster.nodes.index(node) + 1} {what}")
            MISFORTUNES[what](node)
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(workload.await_writes(WRITES), ROUND_SECONDS_MAX)
        await heal(self._net, struck)
        self.told.append("healed")
        await asyncio.wait_for(workload.await_writes(WRITES), HEALING_SECONDS_MAX)


async def test_cluster_stays_linearizable_under_random_faults(net, spread_cluster, capsys):
    rounds = Rounds(spread_cluster, net)
    deadline = time.monotonic() + 60 * MINUTES
    episodes = writes = reads = 0
    try:
        while episodes == 0 or time.monotonic() < deadline:
            episodes += 1
            async with Workload(spread_cluster, keys=f"episode{episodes}/key") as workload:
                for _ in range(ROUNDS):
                    await rounds.one(workload)
                await workload.check()
            writes += workload.writes
            reads += workload.reads
    except BaseException:
        print(f"FIRN_MISFORTUNE_SEED={SEED}: {', '.join(rounds.told)}")
        raise
    with capsys.disabled():
        print(f"\n{episodes * ROUNDS} rounds: {writes} writes and {reads} reads checked")
