# SPDX-License-Identifier: Apache-2.0
"""Porcupine checks that transactions stay strictly serializable while nodes die and are cut off.
One history has the calls of Python's stubs and of the Go client. Runs each fault once, or repeats
them on new clusters for FIRN_SOAK_MINUTES."""
import random
import time

import pytest

import go_history
from cluster import Cluster
from porcupine import HistoryChecker
from random_faults import MINUTES, MISFORTUNES, SEED, heal
from transaction_history import TransactionWorkload
from waiting import until_async

COMMITS = {"commit": 25, go_history.COMMIT: 10}  # Required before, during and after each fault.
REQUIRED_EVENTS = {"held commit", "resent commit", "conflict", "snapshot", "Put", "DeleteRange",
                   "CompareAndSet", "Scan", *go_history.EVENTS}


@pytest.fixture(name="checker", scope="session")
def _checker(tmp_path_factory):
    """Its build may download modules, so list it before `net`, which leaves the machine's network."""
    return HistoryChecker(tmp_path_factory.mktemp("checker"))


@pytest.fixture(name="go_command", scope="session")
def _go_command():
    """List it before `net` too."""
    return go_history.build()


async def inject_faults(cluster, net, workload, choices):
    await workload.await_more(COMMITS)
    for fault in ["killed", "split off", *(choices.sample(list(MISFORTUNES), 3) if MINUTES else [])]:
        leader = await cluster.leader()
        MISFORTUNES[fault](leader)
        await workload.await_more(COMMITS)
        await heal(net, [leader])
        await workload.await_more(COMMITS)
    for node in cluster.nodes:
        node.kill()
    await heal(net, cluster.nodes)
    await workload.await_more(COMMITS)


async def test_transactions_are_strictly_serializable_under_faults(checker, go_command, net, grown):
    print(f"FIRN_MISFORTUNE_SEED={SEED}")
    choices = random.Random(SEED)
    deadline = time.monotonic() + 60 * MINUTES

    async def run_episode():
        async with grown(Cluster(place=net.add_host, memtable="64KiB", insecure="true"), 3) as cluster:
            async with (TransactionWorkload(cluster, choices.random()).running() as workload,
                        go_history.running(go_command, cluster, workload, choices.getrandbits(64))):
                await inject_faults(cluster, net, workload, choices)
                await until_async(lambda: REQUIRED_EVENTS <= set(workload.events), "each kind of call")
        net.end()
        print(workload.events)
        assert checker.check(workload.history) == ""
        return workload.history

    history = await run_episode()
    while time.monotonic() < deadline:
        await run_episode()
    without_appends = [entry | {"writes": [each for each in entry["writes"] if each["op"] != "append"]}
                       for entry in history]
    assert checker.check(without_appends) != "", "the history is too weak to show lost writes"
