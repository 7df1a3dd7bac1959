# SPDX-License-Identifier: Apache-2.0
"""One table of the failures that a client meets if it runs for long, against every client.

A row opens the clients, causes its failure, and uses them again. Then they must close and exit. A row runs
once, with all clients that were selected, and each pair of a row and a client is then reported as a test."""
import asyncio
import functools
import pathlib
import secrets
import shutil
import subprocess
import tempfile
from collections.abc import Callable
from typing import Any

import pytest

import firn
from cluster import Cluster, Node, running_cluster
from lasting_clients import CLIENTS, CLOSE_DURING_A_CALL, Clients
from ports import free_address, free_port
from program import run, try_run
from servers import ANY_PORT, FirnServer
from tcp_proxy import TcpProxy
from waiting import SECONDS_MAX, until

SMALL = {"tick": "10ms", "memory": "64MiB", "durability": "process"}
Row = Callable[[Clients, pathlib.Path], None]
ROWS: dict[str, Row] = {}


def row(function: Row) -> Row:
    ROWS[function.__name__] = function
    return function


def url_of(address: str, start: str = "firn://", timeout: int = SECONDS_MAX) -> str:
    return f"{start}{address}?timeout={timeout}"


def start_node(clients: Clients, **settings: object) -> tuple[FirnServer, str]:
    """Its advertised address is unreachable, so that no client finds a way around a proxy."""
    node, address = clients.enter_context(FirnServer()), free_address()
    node.serve({**SMALL, "listen": address, "advertise": free_address(), **settings})
    node.await_ready()
    return node, address


def start_cluster(clients: Clients) -> Cluster:
    """Its ports stay reserved."""
    return clients.enter_context(running_cluster(settings_of=lambda _: {"listen": free_address()}))


def hide(node: Node) -> None:
    """Restarts the node on another port. It still advertises the old one."""
    node.kill()
    node.settings |= {"advertise": node.client_address, "listen": free_address()}
    node.start()
    node.await_ready()


@row
def token_expires(clients: Clients, folder: pathlib.Path) -> None:
    (folder / "secret").write_bytes(secrets.token_bytes(32))
    _, address = start_node(clients, etcd_listen=ANY_PORT,
                            etcd_auth_token=f"jwt,sign-method=HS256,priv-key={folder}/secret,ttl=3s")
    for words in "user add root", "user grant root root", "auth enable":
        run(*words.split(), given="password\n", FIRN_ENDPOINTS=address)
    clients.open(lambda _: url_of(address, "firn://root:password@"))
    latest = run("etcd", "token", "--user", "root", given="password\n", FIRN_ENDPOINTS=address).stdout
    until(lambda: "token" in try_run("get", "key", FIRN_ENDPOINTS=address,
                                     FIRN_CLIENT_TOKEN=latest.strip()).stderr,
          "all tokens have expired", interval=0.2)
    clients.write_and_read()


@row
def certificates_are_renewed(clients: Clients, folder: pathlib.Path) -> None:
    """The node restarts, and accepts only the new ones."""
    old, new = folder / "old", folder / "new"
    for directory in old, new:
        run("cert", "dev", "--nodes", 1, "--directory", directory)
    settings = {"tls_certificate": old / "node-1.pem", "tls_key": old / "node-1.key",
                "tls_client_ca": old / "ca.pem", "tls_client_certificates": "required"}
    node, address = start_node(clients, **settings)
    clients.open(lambda _: url_of(address, "firns://")
                 + f"&ca={old}/ca.pem&cert={old}/client.pem&key={old}/client.key")
    node.kill()
    shutil.copytree(new, old, dirs_exist_ok=True)
    node.serve({**SMALL, **settings, "listen": address})
    node.await_ready()
    clients.write_and_read()


@row
def firewall_drops_the_connection(clients: Clients, _: pathlib.Path) -> None:
    proxy = clients.enter_context(TcpProxy(start_node(clients)[1]))
    clients.open(lambda _: url_of(proxy.address))
    proxy.forget_connections()
    clients.write_and_read()


@row
def first_address_of_a_name_cannot_serve(clients: Clients, folder: pathlib.Path) -> None:
    """That node has lost its disk, and cannot reach its cluster. The clients find the name in a
    private hosts file, and ask no name server."""
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
        pytest.skip("needs root to create mount namespaces")
    empty, lost = clients.enter_context(FirnServer()), free_address()
    empty.serve({**SMALL, "listen": lost, "join": f"{free_address()},{free_address()}"})
    with firn.SyncClient(lost, timeout=SECONDS_MAX) as observer:
        assert observer.GetStatus().cluster_id == 0
    port = free_port()
    first = clients.enter_context(TcpProxy(lost, f"127.0.0.2:{port}"))
    clients.enter_context(TcpProxy(start_node(clients)[1], f"127.0.0.3:{port}"))
    (folder / "hosts").write_text("127.0.0.2 members.test\n127.0.0.3 members.test\n")
    (folder / "nsswitch.conf").write_text("hosts: files\n")
    clients.open(lambda _: url_of(f"members.test:{port}"), wrapper=[
        "env", "RESOLV_MULTI=on", "GRPC_DNS_RESOLVER=native", "unshare", "--mount", "sh", "-ec",
        'for name in hosts nsswitch.conf; do mount --bind "$0/$name" /etc/$name; done; exec "$@"',
        str(folder)])
    assert first.accepted >= len(clients.running)


@row
def link_is_slow(clients: Clients, _: pathlib.Path) -> None:
    """One value takes longer than any client's first attempt."""
    address, value = start_node(clients)[1], secrets.token_hex(150_000)
    proxy = clients.enter_context(TcpProxy(address))
    clients.open(lambda _: url_of(proxy.address))
    proxy.bytes_per_second = len(value) // 6
    with firn.SyncClient(address, timeout=SECONDS_MAX) as writer:
        writer.Put(key="large", value=value)
    clients.each(lambda _, client: client.expect("large", value))
    clients.write_and_read()


@row
def server_is_absent_at_shutdown(clients: Clients, _: pathlib.Path) -> None:
    """A close that waited for the timeout would outlast the test's patience."""
    def start_waiting(name: str, client: Any) -> None:
        if name in CLOSE_DURING_A_CALL:
            client.start_get("key")
            until(lambda: proxies[name].accepted > accepted[name], "the client tries to connect")

    node, address = start_node(clients)
    proxies = {name: clients.enter_context(TcpProxy(address)) for name in CLIENTS}
    clients.open(lambda name: url_of(proxies[name].address, timeout=100 * SECONDS_MAX))
    accepted = {name: proxy.accepted for name, proxy in proxies.items()}
    node.kill()
    clients.each(start_waiting)


@row
def all_members_are_replaced(clients: Clients, _: pathlib.Path) -> None:
    """The leader goes last, so the clients see no failure before that. Then the new leader dies."""
    cluster = clients.enter_context(running_cluster())
    old_nodes = list(cluster.nodes)
    clients.open(lambda _: url_of(",".join(cluster.endpoints)))
    asyncio.run(cluster.grow(2 * len(old_nodes)))
    if commands := clients.running.get("commands"):  # A new command knows only its arguments.
        commands.url = url_of(",".join(cluster.endpoints))
    leader = asyncio.run(cluster.leader())
    with firn.SyncClient(cluster.endpoints, timeout=SECONDS_MAX) as operator:
        for old in sorted(old_nodes, key=lambda node: node is leader):
            if operator.follow_leader().leader == old.client_address:
                operator.TransferLeadership()
            clients.write_and_read()
            operator.RemoveMember(node_id=int(old.addresses["node"]))
            clients.write_and_read()
            old.kill()
    asyncio.run(cluster.leader()).kill()
    clients.write_and_read()


@row
def member_was_away_and_leads(clients: Clients, _: pathlib.Path) -> None:
    """After a long absence, gRPC waits up to two minutes before it connects again. Here the clients
    cannot connect at all, so they must write through the others. Later they reach only that member."""
    def is_leading() -> bool:
        try_run("transfer", away.addresses["node"], "--endpoints", ",".join(cluster.endpoints))
        return asyncio.run(cluster.leader()) is away

    cluster = start_cluster(clients)
    clients.open(lambda _: url_of(",".join(cluster.endpoints)))
    away = asyncio.run(cluster.leader())
    advertised = away.client_address
    away.kill()
    clients.write_and_read()
    hide(away)
    until(is_leading, "the member leads again")
    clients.write_and_read()
    clients.enter_context(TcpProxy(away.client_address, listen=advertised))
    for node in cluster.nodes:
        if node is not away:
            hide(node)
    clients.write_and_read()


@row
def only_port_is_forwarded_to_a_follower(clients: Clients, _: pathlib.Path) -> None:
    """No advertised address is reachable. Then the leader dies."""
    cluster = start_cluster(clients)
    for node in cluster.nodes:
        hide(node)
    leader = asyncio.run(cluster.leader())
    follower = next(node for node in cluster.nodes if node is not leader)
    clients.open(lambda _: url_of(follower.client_address))
    leader.kill()
    clients.write_and_read()


@functools.cache
def failures_in(name: str, selected: tuple[str, ...]) -> dict[str, BaseException]:
    try:
        with tempfile.TemporaryDirectory() as folder, Clients(selected) as clients:
            ROWS[name](clients, pathlib.Path(folder))
            clients.shut_down()
            return clients.failures
    except (Exception, pytest.skip.Exception) as error:  # Otherwise each client would repeat the row.
        return dict.fromkeys(selected, error)


@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize("failure", ROWS)
def test_client_outlasts(failure: str, client: str, request: pytest.FixtureRequest) -> None:
    cases = [item.callspec.params for item in request.session.items if item.path == request.path]
    selected = tuple(case["client"] for case in cases if case["failure"] == failure)
    if error := failures_in(failure, selected).get(client):
        raise error
