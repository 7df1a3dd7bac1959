# SPDX-License-Identifier: Apache-2.0
"""Runs Firn and Debian's etcd as child processes, for every test that needs a server. Each wait has
a timeout, and the kernel kills a server that outlives the thread that started it."""
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

import grpc

from firn.v1 import cluster_pb2_grpc, kv_pb2, kv_pb2_grpc
from ports import free_address, free_port
from program import PROGRAM, clean_environment
from waiting import SECONDS_MAX, until
from wire import Wire

ETCD = shutil.which("etcd")
ANY_PORT = "127.0.0.1:0"
KILLED_SECONDS_MAX = 180  # A busy kernel can be slow to tear down a process.
# Avoids preexec_fn, which could deadlock in the child on a lock held by a gRPC thread.
KILL_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL", "--"]


def in_network_namespace(*words):
    """Wraps the command of a suite that uses fixed ports. Whatever it starts ends with it. Needs
    root."""
    return ["unshare", "--net", "--pid", "--kill-child", "--mount-proc",
            "sh", "-c", 'ip link set lo up && "$@"; exit', "sh", *words]


class NotReady(Exception):
    """A server exited while a test waited for it. The message contains its log."""


class Server:
    """A server process, which can be restarted. Without a directory it has a temporary one."""

    wrapper = ()  # A command that prepares the process and then execs its remaining arguments.

    def __init__(self, directory=None):
        self._temporary = None if directory else tempfile.TemporaryDirectory(prefix="firn-server-")
        self.directory = pathlib.Path(directory or self._temporary.name)
        self.address = None  # Of the etcd API.
        self.addresses = {}  # Firn's ready file: client, peer, http, etcd, cluster, node.
        self.process = None
        self.clear_log()

    def launch(self, words, **environment):
        """Starts the process without waiting for it."""
        self.process = subprocess.Popen(
            [*KILL_WITH_PARENT, *self.wrapper, *map(str, words)], stdin=subprocess.DEVNULL,
            stdout=self._log, stderr=self._log, env=clean_environment(**environment))

    def clear_log(self):
        self._log = tempfile.TemporaryFile()

    def log(self):
        """Both output streams, of all runs. A plain read would move the server's file offset."""
        descriptor = self._log.fileno()
        return os.pread(descriptor, os.fstat(descriptor).st_size, 0).decode(errors="replace")

    @property
    def is_running(self):
        return self.process is not None and self.process.poll() is None

    @property
    def pid(self):
        return self.process.pid

    def check_alive(self):
        if not self.is_running:
            raise NotReady(f"{type(self).__name__} ended with {self.process.returncode}:\n"
                           + self.log())

    def await_condition(self, holds, what="a condition"):
        """Like `until`, but raises NotReady if the process exits first."""
        until(lambda: holds() or self.check_alive(), what, self)

    def await_log(self, text):
        self.await_condition(lambda: text in self.log(), f"{text!r} in the log")

    def await_answer(self):
        self.await_condition(self._answers, "an answer of the etcd API")

    def _answers(self):
        try:
            with Wire(self.address) as wire:
                wire.call("KV/Range", {"key": b"x"}, timeout=1)
            return True
        except grpc.RpcError as error:
            return "user name is empty" in error.details()  # Users are enabled.

    def signal(self, number):
        self.process.send_signal(number)

    def pause(self):
        """Returns once every thread has stopped. The signal alone lets them run on for a while."""
        self.signal(signal.SIGSTOP)
        if self.process.returncode is None:
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self):
        self.signal(signal.SIGCONT)

    def wait(self):
        """Returns the exit code of a process that is already exiting."""
        return self.process.wait(SECONDS_MAX)

    def stop(self, number=None):
        """Sends SIGTERM or the given signal, and returns the exit code."""
        self.signal(number or signal.SIGTERM)
        return self.wait()

    def kill(self):
        """Sends SIGKILL and waits for the process, if any, to exit."""
        if self.process is not None:
            self.process.kill()
            self.process.wait(KILLED_SECONDS_MAX)

    def end(self):
        self.kill()
        if self._temporary:
            self._temporary.cleanup()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end()


class FirnServer(Server):
    """`firn serve`, with its data in data/."""

    program = PROGRAM

    @property
    def ready_file(self):
        return self.directory / "ready"

    def serve(self, settings, *arguments, **environment):
        """Starts the node without waiting for it. Settings are flags, with _ or -, and True is a
        flag without a value. By default the ports are ephemeral, and a restart reuses them."""
        assert not self.is_running
        self.ready_file.unlink(missing_ok=True)
        flags = {"data": self.directory / "data", "ready-file": self.ready_file,
                 "listen": ANY_PORT, "peer-listen": ANY_PORT, "http-listen": "",
                 **{name.replace("_", "-"): value for name, value in settings.items()}}
        words = [word for name, value in flags.items()
                 for word in ([f"--{name}"] if value is True else [f"--{name}", value])]
        self.launch([self.program, "serve", *words, *arguments], **environment)

    def await_ready(self):
        self.await_condition(self.ready_file.exists, "the ready file")
        self.addresses.update(json.loads(self.ready_file.read_text()))
        self.address = self.addresses.get("etcd")


class Firn(FirnServer):
    """A running node with the etcd API. Keyword arguments are its settings."""

    def __init__(self, **settings):
        super().__init__()
        self._settings = {"etcd_listen": ANY_PORT, **settings}
        self.start()

    def start(self, has_quorum=True):
        self.serve(self._settings)
        self.await_ready()
        if has_quorum and "tls_certificate" not in self._settings:  # Wire does not support TLS.
            self.await_answer()


class FirnWithStubs(FirnServer):
    """A node in `directory`, with blocking stubs for firn.v1. Entering it waits until it serves."""

    def __init__(self, directory, *arguments, http="", tick="10ms", **environment):
        super().__init__(directory)
        self._channel = None
        self.serve({"http_listen": http, "tick": tick}, *arguments, **environment)

    def __enter__(self):
        try:
            self.await_ready()
        except BaseException:
            self.end()
            raise
        self._channel = grpc.insecure_channel(self.addresses["client"])
        self.kv = kv_pb2_grpc.KVServiceStub(self._channel)
        self.cluster = cluster_pb2_grpc.ClusterServiceStub(self._channel)
        return self

    def end(self):
        if self._channel:
            self._channel.close()
        super().end()

    def put(self, key, value):
        return self._once_there_is_a_leader(self.kv.Put, kv_pb2.PutRequest(key=key, value=value))

    def get(self, key):
        return self._once_there_is_a_leader(self.kv.Get, kv_pb2.GetRequest(key=key))

    def _once_there_is_a_leader(self, method, request):
        def response():
            try:
                return method(request, timeout=SECONDS_MAX)
            except grpc.RpcError as error:
                if dict(error.trailing_metadata()).get("firn-reason") != "NO_LEADER":
                    raise
                return None
        return until(response, "a leader", self)


class FirnAsEtcd(FirnServer):
    """Firn under the name `etcd`, with etcd's flags. It listens on free ports by default."""

    def __init__(self, *flags, waits=True):
        super().__init__()
        (self.directory / "etcd").symlink_to(PROGRAM)
        self._words = [self.directory / "etcd", f"--data-dir={self.directory}/lib/etcd",
                       f"--firn-ready-file={self.ready_file}",
                       *(f"--{flag}-urls=http://{ANY_PORT}"
                         for flag in ("listen-client", "listen-peer", "initial-advertise-peer")),
                       *flags]
        self.start(waits)

    def start(self, waits=True, **environment):
        self.ready_file.unlink(missing_ok=True)
        self.clear_log()
        self.launch(self._words, **environment)
        if waits:
            self.await_ready()

    def await_ready(self):
        self.await_log("ready to serve client requests")
        super().await_ready()


class Etcd(Server):
    """A single-member etcd cluster, optionally with existing data or another binary."""

    def __init__(self, data=None, program=ETCD):
        super().__init__()
        self.address = free_address()
        client, peer = f"http://{self.address}", f"http://127.0.0.1:{free_port()}"
        self.launch([program, "--data-dir", data or self.directory / "data",
                     "--listen-client-urls", client,
                     "--advertise-client-urls", client, "--listen-peer-urls", peer,
                     "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}",
                     "--unsafe-no-fsync", "--log-level", "error", "--logger", "zap"])
        self.await_answer()
