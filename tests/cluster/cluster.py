# SPDX-License-Identifier: Apache-2.0
"""A cluster of `firn serve` processes on loopback or a partitionable network, with ephemeral ports
and a temporary directory. It stops exactly the processes that it started, even if a test fails.
Every wait has a timeout, and the kernel kills any node that outlives the test process.

FIRN_PROGRAM in the environment names the program."""
import asyncio
import ctypes
import json
import os
import pathlib
import signal
import subprocess
import tempfile
import time

import firn

PROGRAM = os.environ.get("FIRN_PROGRAM", "build/dev/bin/firn")
READY_SECONDS_MAX = 60
STOP_SECONDS_MAX = 30
KILLED_SECONDS_MAX = 180  # A busy kernel can be slow to tear down a process.
POLL_SECONDS = 0.02
PR_SET_PDEATHSIG = 1
_LIBC = ctypes.CDLL(None)


def die_with_the_test():
    """Call this in a forked child."""
    _LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class Loopback:
    """Places a node in the test's own network."""
    addresses = {"client": "127.0.0.1:0", "peer": "127.0.0.1:0", "http": "127.0.0.1:0"}

    def enter(self):
        pass


class NotReady(Exception):
    """A node exited or was not ready in time. The message includes its log."""


class Node:
    """One process and its directory. It keeps the addresses from its first start. The process
    enters its place (a network) before exec."""

    def __init__(self, directory, settings, place, program=PROGRAM):
        self.directory = pathlib.Path(directory)
        self.directory.mkdir()
        self.settings = settings
        self.program = program
        self.process = None
        self.place = place
        self.addresses = dict(place.addresses)
        self._ready_file = self.directory / "ready"
        self._log = self.directory / "log"

    @property
    def client_address(self):
        return self.addresses["client"]

    @property
    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def log(self):
        return self._log.read_text(errors="replace") if self._log.exists() else ""

    def start(self, join=""):
        assert not self.is_running
        self._ready_file.unlink(missing_ok=True)
        arguments = {"data": self.directory / "data", "ready-file": self._ready_file,
                     "listen": self.addresses["client"], "peer-listen": self.addresses["peer"],
                     "http-listen": self.addresses["http"], **self.settings}
        if join:
            arguments["join"] = join
        words = [word for name, value in arguments.items()
                 for word in ([f"--{name}"] if value is True else [f"--{name}", str(value)])]
        environment = {name: value for name, value in os.environ.items()
                       if not name.startswith(("FIRN_", "GRPC_"))}
        with self._log.open("ab") as log:
            self.process = subprocess.Popen(
                [self.program, "serve", *words], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env=environment, preexec_fn=self._prepare)

    def _prepare(self):
        die_with_the_test()
        self.place.enter()

    async def ready(self):
        """Waits until the node is serving."""
        deadline = time.monotonic() + READY_SECONDS_MAX
        while not self._ready_file.exists():
            if self.process.poll() is not None:
                raise NotReady(f"the node ended with {self.process.returncode}:\n{self.log()}")
            if time.monotonic() > deadline:
                raise NotReady(f"the node does not serve:\n{self.log()}")
            await asyncio.sleep(POLL_SECONDS)
        self.addresses.update(json.loads(self._ready_file.read_text()))
        return self

    def kill(self):
        """Sends SIGKILL and waits for the process to exit."""
        if self.is_running:
            self.process.kill()
        if self.process is not None:
            self.process.wait(KILLED_SECONDS_MAX)

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def stop(self):
        """Shuts down gracefully and returns the exit code."""
        self.process.terminate()
        return self.process.wait(STOP_SECONDS_MAX)


class Cluster:
    """The first node bootstraps the cluster and the others join. Settings are the flags of `firn
    serve`, with _ for -. Given a node number from 1, `settings_of` returns its settings and `place`
    its host. `tls` configures clients, and `program` is the server binary."""

    def __init__(self, *, place=Loopback, settings_of=lambda number: {}, tls=None,
                 program=PROGRAM, **settings):
        self.settings = {name.replace("_", "-"): value for name, value in settings.items()}
        self.nodes = []
        self._place = place
        self._settings_of = settings_of
        self._tls = tls
        self._program = program
        self._parent = tempfile.TemporaryDirectory(prefix="firn-cluster-")

    @property
    def endpoints(self):
        return [node.client_address for node in self.nodes]

    def client(self, **options):
        return firn.Client(self.endpoints, tls=self._tls, **options)

    async def leader(self):
        """Waits for a leader and returns it."""
        async with self.client(timeout=READY_SECONDS_MAX) as client:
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
        deadline = time.monotonic() + READY_SECONDS_MAX
        async with self.client() as client:
            while True:
                await client.follow_leader()
                members = (await client.GetStatus()).members
                if sum(not member.is_learner for member in members) == len(self.nodes):
                    return
                if time.monotonic() > deadline:
                    raise NotReady(f"not all nodes have their votes: {members}")
                await asyncio.sleep(POLL_SECONDS)

    def node_at(self, client_address):
        return next(node for node in self.nodes if node.client_address == client_address)

    def end(self):
        """Kills the remaining nodes and removes their directories."""
        for node in self.nodes:
            node.kill()
        self._parent.cleanup()
