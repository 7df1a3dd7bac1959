# SPDX-License-Identifier: Apache-2.0
"""Machines of an etcd cluster, on each of which etcd or Firn runs with the same flags and data
directory. FIRN_ETCD names a folder with etcd, etcdctl and etcdutl, or is `release` for the current
release. The default is Debian's etcd."""
import contextlib
import functools
import hashlib
import itertools
import json
import os
import pathlib
import shutil
import socket
import subprocess
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import pytest

from etcd_release import EtcdRelease
from pki import certificate
from program import PROGRAM
from servers import ETCD, NotReady, Server
from waiting import until
from wire import Wire


@functools.cache
def etcd_folder() -> pathlib.Path:
    named = os.environ.get("FIRN_ETCD")
    if named == "release":
        return EtcdRelease().etcd.parent
    if not named and not (ETCD and shutil.which("etcdctl")):
        pytest.skip("etcd is not installed: apt-get install etcd-server etcd-client")
    return pathlib.Path(named or pathlib.Path(ETCD).parent).absolute()


def has_etcdutl() -> bool:
    return (etcd_folder() / "etcdutl").exists()


def run_tool(*words: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run(list(map(str, words)), env={"PATH": os.environ["PATH"]}, timeout=120,
                          capture_output=True, text=True, check=False)


class Host(Server):
    """One member. Its flags name the members in `listed`."""

    def __init__(self, site: Site, name: str) -> None:
        super().__init__()
        self.site, self.name, self.listed = site, name, [self]
        self.data = self.directory / "data"
        self.move()
        (self.directory / "etcd").symlink_to(PROGRAM)

    def move(self) -> None:
        """With TLS the member gets another IP address, and a certificate for that alone."""
        self.address, self.url = self.site.new_address(), self.site.new_url()
        self._tls = []
        if self.site.authority:
            ip = f"127.0.0.{next(self.site.ip_numbers)}"
            self.url = self.site.new_url(ip)
            files = certificate(self.site.authority, f"IP:{ip}")
            self._tls = [f"--peer-cert-file={files['peer_tls_certificate']}",
                         f"--peer-key-file={files['peer_tls_key']}",
                         f"--peer-trusted-ca-file={files['peer_tls_ca']}"]

    def identity_flags(self) -> list[str]:
        return [f"--name={self.name}", f"--data-dir={self.data}",
                f"--initial-advertise-peer-urls={self.url}",
                "--initial-cluster=" + ",".join(f"{one.name}={one.url}" for one in self.listed)]

    def _start(self, program: pathlib.Path, flags: Sequence[str]) -> Host:
        assert not self.is_running
        self.clear_log()
        self.launch([program, *self.identity_flags(), f"--listen-peer-urls={self.url}",
                     f"--listen-client-urls=http://{self.address}",
                     f"--advertise-client-urls=http://{self.address}",
                     "--heartbeat-interval=30", "--election-timeout=300", *self._tls, *flags])
        return self

    def etcd(self, *flags: str) -> Host:
        if self._tls:  # Connections over loopback come from 127.0.0.1.
            prefix = "" if has_etcdutl() else "experimental-"
            flags = (*flags, f"--{prefix}peer-skip-client-san-verification")
        return self._start(etcd_folder() / "etcd", flags)

    def firn(self, *flags: str) -> Host:
        return self._start(self.directory / "etcd", flags)

    def ready(self) -> Host:
        self.await_log("ready to serve client requests")
        self.await_answer()
        return self

    def refusal(self, *flags: str) -> str:
        """Starts Firn, which must exit by itself. Returns its log."""
        with pytest.raises(NotReady, match="ended with 1"):
            self.firn(*flags).ready()
        return self.log()

    def restore(self, snapshot: pathlib.Path, *flags: str) -> None:
        shutil.rmtree(self.data, ignore_errors=True)
        done = run_tool(etcd_folder() / ("etcdutl" if has_etcdutl() else "etcdctl"), "snapshot",
                        "restore", snapshot, *self.identity_flags(), *flags)
        assert done.returncode == 0, done.stderr

    def try_ctl(self, *words: object) -> subprocess.CompletedProcess[str]:
        return run_tool(etcd_folder() / "etcdctl", f"--endpoints={self.address}", "-w", "json",
                        "--command-timeout=20s", *words)

    def ctl(self, *words: object) -> Any:
        done = self.try_ctl(*words)
        assert done.returncode == 0, done.stderr + self.log()
        return json.loads(done.stdout) if done.stdout.startswith("{") else None

    def call(self, method: str, **fields: object) -> Any:
        with Wire(self.address) as wire:
            return wire.call(method, fields)

    def put(self, key: str, value: str = "v") -> int:
        """Returns the revision."""
        reply = self.call("KV/Put", key=key.encode(), value=value.encode())
        return int(reply["header"]["revision"])

    def keys(self, revision: int = 0) -> Any:
        """All keys with their revisions, versions and leases."""
        return self.call("KV/Range", key=b"\0", range_end=b"\0", revision=revision).get("kvs")

    def members(self) -> dict[str, Any]:
        listed = self.call("Cluster/MemberList")["members"]
        return {member["peerURLs"][0]: member for member in listed}

    def add(self, other: Host, *flags: str) -> None:
        """Announces a member, and gives it the flags that etcdctl prints."""
        until(lambda: self.try_ctl("member", "add", other.name, f"--peer-urls={other.url}",
                                   *flags).returncode == 0, "member add", self)
        other.listed = [host for host in self.site.hosts if host.url in self.members()]

    def etcds_files(self) -> dict[pathlib.Path, tuple[int, int, bytes]]:
        def state(path: pathlib.Path) -> tuple[int, int, bytes]:
            with path.open("rb") as file:
                return (path.stat().st_mode, path.stat().st_mtime_ns,
                        hashlib.sha1(file.read(1 << 20)).digest())
        return {path: state(path) for folder in ("snap", "wal")
                for path in (self.data / "member" / folder).iterdir()}

    def end(self) -> None:
        self.kill()
        print(self.name, self.log()[-4000:])
        super().end()


class Site(contextlib.ExitStack):
    """The addresses and the certificate authority of a test's machines. It ends their servers."""

    def __init__(self) -> None:
        super().__init__()
        self.hosts: list[Host] = []
        self.authority: pathlib.Path | None = None  # A folder for certificates enables peer TLS.
        self.ip_numbers = itertools.count(2)

    def new_address(self, ip: str = "127.0.0.1") -> str:
        """Reserves a port without listening on it."""
        held = self.enter_context(socket.socket())
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind((ip, 0))
        return f"{ip}:{held.getsockname()[1]}"

    @property
    def scheme(self) -> str:
        return "https" if self.authority else "http"

    def new_url(self, ip: str = "127.0.0.1") -> str:
        return f"{self.scheme}://{self.new_address(ip)}"

    def cluster(self, names: str) -> list[Host]:
        """Hosts whose flags list each other."""
        hosts = [self.enter_context(Host(self, name)) for name in names]
        for host in hosts:
            host.listed = hosts
        self.hosts += hosts
        return hosts


def start_etcd(hosts: Sequence[Host], *flags: str) -> None:
    for host in [host.etcd(*flags) for host in hosts]:
        host.ready()


def start_firn(hosts: Sequence[Host], *flags: str) -> None:
    for host in [host.firn(*flags) for host in hosts]:
        host.ready()


def stop(hosts: Sequence[Host]) -> None:
    for host in hosts:
        host.stop()


def kills_at_each_step(host: Host, *flags: str,
                       before_each: Callable[[], None] = lambda: None) -> Iterator[None]:
    """Starts Firn again and again, and kills it before its first, second, ... call of each kind that
    orders changes on the disk. Yields after each kill. The last start of a kind gets ready."""
    if not shutil.which("strace"):
        pytest.skip("strace is missing: apt-get install strace")
    saved = host.directory / "saved"
    subprocess.run(["cp", "-a", "--sparse=always", host.data, saved], check=True)
    for calls in ("fsync", "fdatasync", "?rename,?renameat,renameat2", "?unlink,unlinkat"):
        for number in range(1, 1000):
            before_each()
            shutil.rmtree(host.data)
            subprocess.run(["cp", "-a", "--sparse=always", saved, host.data], check=True)
            host.wrapper = ("strace", "-D", "-o", "/dev/null", "-e", f"trace={calls}",
                            "-e", f"inject={calls}:signal=KILL:when={number}")
            host.firn(*flags)
            host.wrapper = ()
            try:
                host.await_log("ready to serve")
                host.kill()
                break
            except NotReady:
                assert host.process.returncode == -9, host.log()
            yield
            host.kill()
