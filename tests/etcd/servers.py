# SPDX-License-Identifier: Apache-2.0
"""Runs Firn and Debian's etcd as child processes on loopback. They exit with the test. FIRN_PROGRAM
is the path to Firn."""
import json
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile
import time

import grpc

from wire import Wire

PROGRAM = os.environ.get("FIRN_PROGRAM", "build/dev/bin/firn")
ETCD = shutil.which("etcd")
READY_SECONDS_MAX = 60
POLL_SECONDS = 0.02
# Avoids preexec_fn, which could deadlock in the child on a lock held by a gRPC thread.
KILL_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL", "--"]


def in_network_namespace(*words):
    """Wraps the command of a suite that uses fixed ports. Whatever it starts ends with it. Needs
    root."""
    return ["unshare", "--net", "--pid", "--kill-child", "--mount-proc",
            "sh", "-c", 'ip link set lo up && "$@"; exit', "sh", *words]


class NotReady(Exception):
    """A server exited or did not become ready in time. The message contains its log."""


def until(holds, what):
    """Polls until the condition holds, and fails on timeout."""
    deadline = time.monotonic() + READY_SECONDS_MAX
    while not holds():
        assert time.monotonic() < deadline, f"timed out after {READY_SECONDS_MAX} s: {what}"
        time.sleep(POLL_SECONDS)


class Server:
    """A server process with its own temporary directory."""

    def __init__(self):
        self._parent = tempfile.TemporaryDirectory(prefix="firn-etcd-")
        self.directory = pathlib.Path(self._parent.name)
        self.address = None
        self.addresses = {}  # Firn only, keyed by listener: etcd, client, http, peer.
        self._process = None

    def _start(self, words):
        environment = {name: value for name, value in os.environ.items()
                       if not name.startswith(("FIRN_", "ETCD", "GRPC_"))}
        with self._log.open("ab") as log:
            self._process = subprocess.Popen(
                [*KILL_WITH_PARENT, *map(str, words)], stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, env=environment)

    @property
    def _log(self):
        return self.directory / "log"

    def log(self):
        return self._log.read_text(errors="replace")

    def _await(self, is_ready):
        deadline = time.monotonic() + READY_SECONDS_MAX
        while not is_ready():
            if self._process.poll() is not None or time.monotonic() > deadline:
                raise NotReady(self.log())
            time.sleep(POLL_SECONDS)

    def _answers(self):
        try:
            with Wire(self.address) as wire:
                wire.call("KV/Range", {"key": b"x"}, timeout=1)
            return True
        except grpc.RpcError as error:
            return "user name is empty" in error.details()  # Users are enabled.

    def wait(self):
        """Waits for a process that is already exiting."""
        return self._process.wait(60)

    def check_alive(self):
        if self._process.poll() is not None:
            raise NotReady(f"{type(self).__name__} ended with {self._process.returncode}:\n"
                           + self.log()[-8000:])

    def kill(self):
        """Sends SIGKILL and waits for the process to exit."""
        self._process.kill()
        self._process.wait()

    @property
    def pid(self):
        return self._process.pid

    def signal(self, number):
        self._process.send_signal(number)

    def stop(self):
        """Shuts down gracefully. Returns the exit code and the log."""
        self._process.terminate()
        return self._process.wait(READY_SECONDS_MAX), self.log()

    def end(self):
        self.kill()
        self._parent.cleanup()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end()


class Firn(Server):
    """A Firn node. Keyword arguments are `firn serve` flags, with _ for -."""

    def __init__(self, **settings):
        super().__init__()
        self._settings = {name.replace("_", "-"): value for name, value in settings.items()}
        self._ready_file = self.directory / "ready"
        self.start()

    def start(self, has_quorum: bool = True) -> None:
        """Starts the node. After a restart it reuses its ports."""
        self._ready_file.unlink(missing_ok=True)
        arguments = {"data": self.directory / "data", "ready-file": self._ready_file,
                     "listen": "127.0.0.1:0", "peer-listen": "127.0.0.1:0", "http-listen": "",
                     "etcd-listen": "127.0.0.1:0", **self._settings}
        self._start([PROGRAM, "serve", *(word for name, value in arguments.items()
                                         for word in (f"--{name}", value))])
        self._await(self._ready_file.exists)
        self.addresses = json.loads(self._ready_file.read_text())
        self.address = self.addresses["etcd"]
        if has_quorum and "tls-certificate" not in self._settings:  # Wire does not support TLS.
            self._await(self._answers)


class FirnAsEtcd(Server):
    """Firn under the name `etcd`, with etcd's flags. It listens on free ports by default."""

    def __init__(self, *flags: str, waits: bool = True) -> None:
        super().__init__()
        (self.directory / "etcd").symlink_to(os.path.abspath(PROGRAM))
        self._words = [self.directory / "etcd", f"--data-dir={self.directory}/lib/etcd",
                       f"--firn-ready-file={self.directory}/ready",
                       *(f"--{flag}-urls=http://127.0.0.1:0"
                         for flag in ("listen-client", "listen-peer", "initial-advertise-peer")),
                       *flags]
        self.start(waits)

    def start(self, waits: bool = True) -> None:
        for name in ("ready", "log"):
            (self.directory / name).unlink(missing_ok=True)
        self._start(self._words)
        if waits:
            self.await_ready()

    def await_ready(self) -> None:
        ready = self.directory / "ready"
        self._await(lambda: ready.exists() and "ready to serve client requests" in self.log())
        self.addresses = json.loads(ready.read_text())
        self.address = self.addresses["etcd"]


def _free_port():
    with socket.socket() as listening:
        listening.bind(("127.0.0.1", 0))
        return listening.getsockname()[1]


class Etcd(Server):
    """A single-member etcd cluster, optionally with existing data or another binary."""

    def __init__(self, data=None, program=ETCD):
        super().__init__()
        self.address = f"127.0.0.1:{_free_port()}"
        client, peer = f"http://{self.address}", f"http://127.0.0.1:{_free_port()}"
        self._start([program, "--data-dir", data or self.directory / "data",
                     "--listen-client-urls", client,
                     "--advertise-client-urls", client, "--listen-peer-urls", peer,
                     "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}",
                     "--unsafe-no-fsync", "--log-level", "error", "--logger", "zap"])
        self._await(self._answers)
