# SPDX-License-Identifier: Apache-2.0
"""A cluster of `firn serve` processes for asyncio tests, on loopback or a partitionable network,
with ephemeral ports and a temporary directory."""
import asyncio
import contextlib
import pathlib
import tempfile
from collections.abc import Iterator
from typing import Any

import firn
from program import PROGRAM
from servers import ANY_PORT, FirnServer
from waiting import SECONDS_MAX, until_async


class Loopback:
    """Places a node in the test's own network."""
    addresses = {"client": ANY_PORT, "peer": ANY_PORT, "http": ANY_PORT}
    wrapper = ()


class Node(FirnServer):
    """A node in a new directory, at a place such as Loopback. It keeps the addresses from its first
    start."""

    def __init__(self, directory, settings, place, program=PROGRAM):
        super().__init__(directory)
        self.directory.mkdir()
        self.settings = settings
        self.program = program
        self.place = place
        self.wrapper = place.wrapper
        self.addresses = dict(place.addresses)

    @property
    def client_address(self):
        return self.addresses["client"]

    def start(self, join=""):
        self.serve({"listen": self.addresses["client"], "peer-listen": self.addresses["peer"],
                    "http-listen": self.addresses["http"], **self.settings,
                    **({"join": join} if join else {})})

    async def ready(self):
        """Waits until the node is serving."""
        await asyncio.to_thread(self.await_ready)
        return self


class Cluster:
    """The first node bootstraps the cluster and the others join. Settings are the flags of `firn
    serve`, with _ for -. Given a node number from 1, `settings_of` returns its settings and `place`
    its host. `tls` configures clients, and `program` is the server binary."""

    def __init__(self, *, place=Loopback, settings_of=lambda number: {}, tls=None,
                 program=PROGRAM, **settings):
        self.settings = {name.replace("_", "-"): value for name, value in settings.items()}
        self.nodes = []
        self.balancer = ""  # If set, the URL has this address instead of the nodes'.
        self._place = place
        self._settings_of = settings_of
        self._tls = tls
        self._program = program
        self._parent = tempfile.TemporaryDirectory(prefix="firn-cluster-")

    @property
    def endpoints(self):
        return [node.client_address for node in self.nodes]

    @property
    def url(self) -> str:
        """What the library opens. The timeout allows for a busy machine."""
        return self.url_with(timeout=f"{SECONDS_MAX}s")

    def url_with(self, timeout: str) -> str:
        return f"firn://{self.balancer or ','.join(self.endpoints)}?timeout={timeout}"

    def client(self, **options):
        return firn.Client(self.endpoints, tls=self._tls, **options)

    async def leader(self):
        """Waits for a leader and returns it."""
        async with self.client(timeout=SECONDS_MAX) as client:
            return self.node_at((await client.follow_leader()).leader)

    async def grow(self, size):
        """Adds nodes one at a time up to the given size, and waits until all are voters."""
        while len(self.nodes) < size:
            await self.add()
        await self._all_vote()
        return self

    async def add(self, **settings):
        """Starts another node and returns it once it is serving."""
        number = len(self.nodes) + 1
        directory = pathlib.Path(self._parent.name) / f"node{number}"
        node = Node(directory, {**self.settings, **self._settings_of(number), **settings},
                    self._place(), self._program)
        join = self.nodes[0].client_address if self.nodes else ""
        self.nodes.append(node)
        node.start(join)
        return await node.ready()

    async def _all_vote(self):
        async with self.client() as client:
            async def all_vote():
                await client.follow_leader()
                members = (await client.GetStatus()).members
                return sum(not member.is_learner for member in members) == len(self.nodes)

            await until_async(all_vote, f"{len(self.nodes)} voters", *self.nodes)

    def node_at(self, client_address):
        return next(node for node in self.nodes if node.client_address == client_address)

    def end(self):
        """Kills the remaining nodes and removes their directories."""
        for node in self.nodes:
            node.kill()
        self._parent.cleanup()


@contextlib.contextmanager
def running_cluster(size: int = 3, **settings: Any) -> Iterator[Cluster]:
    """A small, quick cluster for a test without an event loop."""
    cluster = Cluster(**{"tick": "20ms", "memory": "128MiB", "durability": "process", **settings})
    try:
        yield asyncio.run(cluster.grow(size))
    finally:
        cluster.end()
