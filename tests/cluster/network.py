# SPDX-License-Identifier: Apache-2.0
"""A local network that can be partitioned. Each host is a network namespace with two bridged links,
one to the clients and one to its peers.

            clients: this process (10.77.0.254)
    -------------------- bridge "clients" ----------
     10.77.0.1  |          10.77.0.2  |
              host 1                host 2      ...
     10.78.0.1  |          10.78.0.2  |
    -------------------- bridge "peers" ------------      "apart": a bridge for those split off

All namespaces are anonymous: the bridges live in this process's, and the hosts in those of children
that die with it. So nothing outlives the test, and concurrent tests cannot collide. Needs root, and
`ip` and `tc` from iproute2."""
import contextlib
import ctypes
import os
import shutil
import subprocess

from servers import KILL_WITH_PARENT

CLONE_NEWNET = 0x40000000
SECONDS_MAX = 20
CLIENTS, PEERS, APART = "clients", "peers", "apart"
# A token bucket smaller than any packet drops all traffic in the queue's direction.
DROP_ALL = ("root", "tbf", "rate", "8bit", "burst", "1b", "limit", "1b")
_LIBC = ctypes.CDLL(None, use_errno=True)


class Unavailable(Exception):
    """Network namespaces cannot be created here. The message says why."""


def _call(function, *arguments):
    if function(*arguments) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _run(*words):
    done = subprocess.run(words, capture_output=True, text=True, timeout=SECONDS_MAX, check=False)
    if done.returncode != 0:
        raise Unavailable(f"{' '.join(words)}: {done.stderr.strip() or done.returncode}")


class Host:
    """A network namespace for one node. A command that follows `wrapper` runs in it."""

    def __init__(self, number):
        self.number = number
        client, peer = f"10.77.0.{number}", f"10.78.0.{number}"
        self.addresses = {"client": f"{client}:0", "peer": f"{peer}:0", "http": ""}
        # This process keeps the namespace alive, and signals on the pipe once it exists.
        self._keeper = subprocess.Popen(
            [*KILL_WITH_PARENT, "unshare", "--net", "sh", "-c", "echo; exec cat"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._keeper.stdout.readline()
        self.wrapper = ["nsenter", f"--net=/proc/{self._keeper.pid}/ns/net"]
        self._inside("ip", "link", "set", "lo", "up")
        self._join(CLIENTS, client)
        self._join(PEERS, peer)

    def link(self, bridge):
        """The bridge's end of a link. The host's end is named after the bridge."""
        return f"{bridge}{self.number}"

    def _join(self, bridge, address):
        _run("ip", "link", "add", self.link(bridge), "type", "veth", "peer", "name", bridge,
             "netns", str(self._keeper.pid))
        _run("ip", "link", "set", self.link(bridge), "master", bridge, "up")
        self._inside("ip", "address", "add", f"{address}/24", "dev", bridge)
        self._inside("ip", "link", "set", bridge, "up")

    def _inside(self, *words):
        _run(*self.wrapper, *words)

    def unplug(self, *bridges):
        for bridge in bridges or (PEERS,):
            _run("ip", "link", "set", self.link(bridge), "down")

    def plug(self):
        """Heals all faults of this host."""
        for bridge in (CLIENTS, PEERS):
            _run("ip", "link", "set", self.link(bridge), "master", bridge, "up")
            with contextlib.suppress(Unavailable):  # There may be nothing to remove.
                _run("tc", "qdisc", "delete", "dev", self.link(bridge), "root")
            with contextlib.suppress(Unavailable):
                self._inside("tc", "qdisc", "delete", "dev", bridge, "root")

    def split_off(self):
        """Partitions this host so that it reaches only other split-off hosts."""
        _run("ip", "link", "set", self.link(PEERS), "master", APART)

    def mute(self):
        """Drops outgoing peer traffic only."""
        self._inside("tc", "qdisc", "add", "dev", PEERS, *DROP_ALL)

    def deafen(self):
        """Drops incoming peer traffic only."""
        _run("tc", "qdisc", "add", "dev", self.link(PEERS), *DROP_ALL)

    def set_switch_mtu(self, size):
        """Larger packets of this host vanish on their way to its peers, and no sender is told."""
        self._inside("ip", "link", "set", PEERS, "gso_max_segs", "1")  # Batches would pass.
        _run("ip", "link", "set", self.link(PEERS), "mtu", str(size), "gso_max_segs", "1")

    def throttle(self, megabits):
        """Limits outgoing peer traffic, to all peers together."""
        self._inside("tc", "qdisc", "add", "dev", PEERS, "root", "tbf", "rate", f"{megabits}mbit",
                     "burst", "128kb", "latency", "20ms")

    def end(self):
        """The namespace and its links disappear when its last process exits."""
        self._keeper.kill()
        self._keeper.communicate(timeout=SECONDS_MAX)


class Network:
    def __init__(self):
        self.hosts = []

    def add_host(self):
        self.hosts.append(Host(len(self.hosts) + 1))
        return self.hosts[-1]

    def heal(self):
        for host in self.hosts:
            host.plug()

    def end(self):
        for host in self.hosts:
            host.end()
            for bridge in (CLIENTS, PEERS):
                with contextlib.suppress(Unavailable):  # The kernel may have removed it already.
                    _run("ip", "link", "delete", host.link(bridge))
        self.hosts.clear()


def move_into_a_network():
    """Permanently moves this process into a namespace with bridges. Call it before starting
    threads, which would stay in the old namespace."""
    for program in ("ip", "tc", "nsenter"):
        if shutil.which(program) is None:
            raise Unavailable(f"there is no {program}: install iproute2 and util-linux")
    if len(os.listdir("/proc/self/task")) != 1:
        raise RuntimeError("this process has threads by now: run this file of tests alone")
    try:
        _call(_LIBC.unshare, CLONE_NEWNET)
    except OSError as error:
        raise Unavailable(f"network namespaces need root: {error.strerror}") from error
    _run("ip", "link", "set", "lo", "up")
    for bridge in (CLIENTS, PEERS, APART):
        _run("ip", "link", "add", bridge, "type", "bridge")
        _run("ip", "link", "set", bridge, "up")
    _run("ip", "address", "add", "10.77.0.254/24", "dev", CLIENTS)
