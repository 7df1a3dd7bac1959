# SPDX-License-Identifier: Apache-2.0
"""Histories of processes with mirrors, while they are paused, members die or are cut off, clocks
are wrong, and the cluster is restored. Runs each fault once, or adds random ones for
FIRN_SOAK_MINUTES."""
import asyncio
import contextlib
import dataclasses
import pathlib
import random
import shutil
import threading
import time
from collections.abc import AsyncIterator, Callable
from typing import Any

import pytest

from agent import Failure
from cluster import Cluster
from mirror_agent import MirrorAgent
from mirror_history import PREFIX, Client, Operation, find_violation
from network import Host, Network
from program import run
from random_faults import MINUTES, MISFORTUNES, SEED, heal
from waiting import SECONDS_MAX, until, until_async

LAG = 0.2
OPERATIONS = 10  # Required of each running client before, during and after a fault.
AHEAD, BEHIND = ["datefudge", "366 days"], ["datefudge", "366 days ago"]
# The mirror, its lag and the clock. With a long lag, only the handle's own calls keep it right.
CLIENTS = [(f"&mirror={LAG}", LAG, AHEAD), (f"&mirror={LAG}&mirror_prefix={PREFIX}", LAG, BEHIND),
           (f"&mirror=1h&mirror_prefix={PREFIX}", 3600, []), ("", 0, [])]


def retried(call: Callable[[], Any]) -> Any:
    def attempt() -> list[Any] | None:
        with contextlib.suppress(Failure):
            return [call()]
        return None

    return until(attempt, "the cluster answers")[0]


class Episode:
    """One history. The last client has no mirror."""

    def __init__(self, clients: list[Client]) -> None:
        self._clients = clients
        self._running: list[asyncio.Future[None]] = []

    @contextlib.asynccontextmanager
    async def checked(self) -> AsyncIterator["Episode"]:
        observer = self._clients[-1].agent
        retried(lambda: observer.delete("log"))
        first = dict(retried(observer.scan))
        for client in self._clients:
            client.history = []
            retried(client.agent.sequence)  # From now on, it must not see an earlier state.
        has_enough = threading.Event()
        self._running = [asyncio.ensure_future(asyncio.to_thread(client.run, has_enough))
                         for client in self._clients]
        try:
            await self.await_progress()
            yield self
        finally:
            has_enough.set()
            await asyncio.gather(*self._running)
        for client in self._clients:
            retried(client.agent.sequence)  # Settles an unknown outcome.
        history = [each for client in self._clients for each in client.history]
        log = retried(lambda: observer.get("log")).split()
        assert find_violation(history, first, log) == ""
        assert find_violation(history, first, log[::-1]) != ""

    async def await_progress(self, without: Client | None = None) -> None:
        """Also lasts longer than the lag. Reads alone may go on without a cluster."""
        def count(client: Client) -> int:
            return sum(each.kind != "read" for each in client.history)

        start = time.monotonic()
        goals = [(each, count(each) + OPERATIONS) for each in self._clients if each is not without]
        await until_async(lambda: any(each.done() for each in self._running) or (
            time.monotonic() > start + 2 * LAG and all(count(each) >= goal for each, goal in goals)),
            "operations of each client")


async def restore(cluster: Cluster, backup: pathlib.Path) -> None:
    first, *others = cluster.nodes
    for node in cluster.nodes:
        node.kill()
        shutil.rmtree(node.directory / "data")
    run("restore", backup, "--data", first.directory / "data")
    first.start()
    await first.ready()
    for node in others:
        node.start(join=first.client_address)
        await node.ready()
    await cluster.grow(len(cluster.nodes))


@pytest.mark.skipif(not shutil.which("datefudge"), reason="needs apt-get install datefudge")
async def test_mirrors_keep_their_promises_under_faults(
        net: Network, grown: Any, tmp_path: pathlib.Path) -> None:
    print(f"FIRN_MISFORTUNE_SEED={SEED}")
    choices = random.Random(SEED)
    deadline = time.monotonic() + 60 * MINUTES
    clocks = iter([[], AHEAD, BEHIND])

    def place() -> Host:
        host = net.add_host()
        host.wrapper += next(clocks)
        return host

    async def inject(faults: list[str]) -> None:
        async with Episode(clients).checked() as episode:
            with clients[2].agent.paused():  # The first two pause themselves between operations.
                await episode.await_progress(without=clients[2])
            for fault in faults:
                MISFORTUNES[fault](leader := await cluster.leader())
                await episode.await_progress()
                await heal(net, [leader])
                await episode.await_progress()

    async with (grown(Cluster(place=place, insecure="true", tick="20ms", durability="process"), 3)
                as cluster, contextlib.AsyncExitStack() as agents):
        clients = []
        for number, (mirror, lag, clock) in enumerate(CLIENTS):
            agents.callback((agent := MirrorAgent(clock)).end)
            agent.open(f"{cluster.url_with(timeout='2s')}&open_timeout={SECONDS_MAX}{mirror}")
            clients.append(Client(number, agent, lag, choices.random()))
        run("backup", tmp_path / "backup", FIRN_ENDPOINTS=",".join(cluster.endpoints))
        await inject(["killed", "split off"])
        while time.monotonic() < deadline:
            await inject(choices.sample(list(MISFORTUNES), 3))
        await restore(cluster, tmp_path / "backup")
        async with Episode(clients).checked() as episode:
            await episode.await_progress()
        for client in clients[:-1]:
            status = client.agent.await_state("current", copies=2)
            print(status)
            assert status.local_reads > 2 * OPERATIONS


WRITE = Operation(0, "write", 0, 1, 2, writes=[("put", "a", "1"), ("put", "b", "1")], commit_id="1")
OLD, NEW = [(["a", "b"], {})], [(["a", "b"], {"a": "1", "b": "1"})]


@pytest.mark.parametrize("wrong, correction", [
    (Operation(0, "a lost own write", 9, 3, 4, OLD), {"handle": 1}),
    (Operation(1, "half a commit", 9, 3, 4, [(["a", "b"], {"a": "1"})]), {"reads": NEW}),
    (Operation(1, "a read beyond the lag", 0.5, 3, 4, OLD), {"lag": 9}),
    (Operation(2, "a step back", 9, 3, 4, OLD), {"handle": 1}),
    (Operation(1, "a stale transaction that writes nothing", 0, 3, 4, OLD), {"reads": NEW}),
    (Operation(1, "a stale commit", 0, 1.5, 4, OLD, commit_id="2"), {"reads": NEW})],
    ids=lambda each: getattr(each, "kind", ""))
def test_the_check_finds(wrong: Operation, correction: dict[str, Any]) -> None:
    earlier = [WRITE, Operation(2, "read", 9, 1.5, 2.9, NEW)]
    log = ["1", *wrong.commit_id]
    assert wrong.kind in find_violation([*earlier, wrong], {}, log)
    assert not find_violation([*earlier, dataclasses.replace(wrong, **correction)], {}, log)
