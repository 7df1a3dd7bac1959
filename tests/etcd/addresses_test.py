# SPDX-License-Identifier: Apache-2.0
"""Several URLs of each kind, Unix sockets and both IP versions."""
import contextlib
import pathlib
import socket
import stat
import subprocess

import pytest

from flags_test import fetch, listening
from pki import as_arguments, file_flags, issue
from ports import free_port
from program import run, try_run
from servers import Firn, FirnAsEtcd, NotReady
from wire import Wire

Path = pathlib.Path


def curl(path: Path, url: str, *options: str) -> str:
    return subprocess.check_output(["curl", "-qsSf", "--noproxy", "*", "--unix-socket", path, url,
                                    *options], text=True, timeout=30)


@contextlib.contextmanager
def cluster(listen: dict[str, str], advertise: dict[str, str], *flags: str):
    """Yields members that have all answered a linearizable read."""
    initial = ",".join(f"{name}={url}" for name in advertise for url in advertise[name].split(","))
    with contextlib.ExitStack() as stack:
        members = [stack.enter_context(FirnAsEtcd(
            f"--name={name}", f"--listen-peer-urls={listen[name]}", f"--initial-cluster={initial}",
            f"--initial-advertise-peer-urls={advertise[name]}", *flags, waits=False))
            for name in listen]
        for member in members:
            member.await_ready()
            with Wire(member.address) as wire:
                wire.call("KV/Range", {"key": b"k"})
        yield members


def peer_urls(member: FirnAsEtcd) -> set[str]:
    with Wire(member.address) as wire:
        members = wire.call("Cluster/MemberList", {})["members"]
    return {",".join(each["peerURLs"]) for each in members}


def test_clients_and_probes_use_unix_sockets(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    urls = f"unix://etcd.socket:0,unix:{tmp_path}/b,unixs://{tmp_path}/tls"
    with FirnAsEtcd(f"--listen-client-urls={urls}", f"--advertise-client-urls={urls}", "--auto-tls",
                    "--listen-metrics-urls=unix://metrics:1") as server:
        for name in ("etcd.socket:0", "b"):
            with Wire(f"unix:{tmp_path / name}") as wire:
                [member] = wire.call("Cluster/MemberList", {})["members"]
            assert member["clientURLs"] == urls.split(",")
        assert "true" in curl(tmp_path / "tls", "https://localhost/health", "-k")
        assert "true" in curl(tmp_path / "metrics:1", "http://localhost/health")
        server.stop()
        assert not list(tmp_path.iterdir())


def test_firns_commands_reach_members_that_have_only_sockets(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    with contextlib.ExitStack() as stack:
        members = {name: stack.enter_context(FirnAsEtcd(
            f"--name={name}", f"--listen-client-urls=unix://{name}:1",
            f"--listen-peer-urls=unix://{name}:2", f"--initial-advertise-peer-urls=unix://{name}:2",
            "--initial-cluster=a=unix://a:2,b=unix://b:2", waits=False)) for name in "ab"}
        for member in members.values():
            member.await_ready()
        for name, member in members.items():
            assert not listening(member) and " error " not in member.log()
            for words in (["put", "k", "v"], ["status"], ["backup", f"{name}.backup"]):
                run(*words, f"--endpoints=unix://{name}:1.firn")


def test_firns_socket_needs_the_certificate_that_etcds_needs(tmp_path: Path, monkeypatch) -> None:
    """One member has to wait for the other, and then binds the socket again."""
    monkeypatch.chdir(tmp_path)
    files = file_flags(issue(tmp_path, "server", "DNS:localhost"))
    with contextlib.ExitStack() as stack:
        members = {name: stack.enter_context(FirnAsEtcd(
            f"--name={name}", f"--listen-client-urls=unixs://{name}:1", *as_arguments(files),
            f"--listen-peer-urls=unix://{name}:2", f"--initial-advertise-peer-urls=unix://{name}:2",
            "--initial-cluster=a=unix://a:2,b=unix://b:2", waits=False)) for name in "ab"}
        for name, member in members.items():
            member.await_ready()
            put = "put", "k", "v", f"--endpoints=unix://{tmp_path}/{name}:1.firn"
            run(*put, "--tls-ca=ca.pem", "--tls-cert=server.pem", "--tls-key=server.key")
            for flags in [], ["--tls-ca=ca.pem"]:
                assert try_run(*put, *flags, "--timeout=1").returncode != 0, flags


def test_only_a_stale_socket_file_is_replaced(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(FirnAsEtcd, "wrapper", ("sh", "-c", 'umask 007 && exec "$@"', "sh"))
    path = tmp_path / "socket"
    flag = f"--listen-client-urls=unix://{path}"
    with FirnAsEtcd(flag) as server:
        assert stat.S_IMODE(path.stat().st_mode) == 0o770
        for name in ("client", "client-http", "metrics", "peer"):
            with pytest.raises(NotReady, match=f"in use.*set --listen-{name}-urls"):
                FirnAsEtcd(f"--listen-{name}-urls=unix://{path}")
        server.kill()
        assert path.is_socket()
        server.start()
        assert "true" in curl(path, "http://localhost/health")


@pytest.mark.parametrize("scheme", ("unix", "unixs"))
def test_peers_use_unix_sockets(scheme: str, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    urls = {"a": f"{scheme}://localhost:1", "b": f"{scheme}://{tmp_path}/b"}
    files = file_flags(issue(tmp_path, "peer", "DNS:localhost"), "peer-")
    with cluster(urls, urls, *as_arguments(files)) as members:
        assert peer_urls(members[1]) == set(urls.values())


def test_members_listen_at_every_peer_url_and_are_dialled_at_any() -> None:
    ports = {name: free_port() for name in "ab"}
    listen = {name: f"http://127.0.0.1:{port},http://127.0.0.2:{port}" for name, port in ports.items()}
    advertise = {name: f"http://127.0.0.3:{port},http://127.0.0.2:{port}"  # The first is dead.
                 for name, port in ports.items()}
    with cluster(listen, advertise) as members:
        assert peer_urls(members[0]) == set(advertise.values())
        assert {f"127.0.0.{host}:{ports['a']}" for host in (1, 2)} <= listening(members[0])


def test_a_wildcard_covers_ipv4_and_ipv6() -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6 loopback address")

    def assert_dual_stack(server, ports: str) -> None:
        for name in ports.split():
            port = server.addresses[name].rsplit(":", 1)[1]
            assert {f"0.0.0.0:{port}", f"[::]:{port}"} <= listening(server), name

    with FirnAsEtcd("--listen-client-urls=http://0.0.0.0:0", "--listen-peer-urls=http://0.0.0.0:0",
                    "--advertise-client-urls=http://[::1]:0",
                    "--initial-advertise-peer-urls=http://[::1]:0") as server:
        assert_dual_stack(server, "etcd peer")
        assert fetch(server.address.replace("*", "[::1]"))[0] == 200
    with Firn(etcd_listen="127.0.0.1:0,[::1]:0", listen="[::]:0", peer_listen="[::]:0", insecure=True,
              advertise="[::1]:0", peer_advertise="[::1]:0", http_listen="[::]:0") as server:
        assert_dual_stack(server, "client peer http")
