# SPDX-License-Identifier: Apache-2.0
"""Certificates that are revoked while they are in use, and those that a peer cannot use."""
import concurrent.futures
import contextlib
import pathlib
import socket
import ssl

import pytest

from pki import issue, revoke
from scrape import Scrape
from servers import ANY_PORT, Firn, NotReady
from waiting import SECONDS_MAX, until
from wire import Wire

HOST = "IP:127.0.0.1"
CLOSED = "closed the connections of a revoked certificate"
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"
# For each protocol, a request and a part of its answer.
EXCHANGES = {"h2": (b"\0\0\x08\6\0\0\0\0\0" + b"pingping", b"pingping"),
             "http/1.1": (b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n", b"HTTP/1.1 ")}


def connect(stem: pathlib.Path, address: str, protocol: str) -> ssl.SSLSocket:
    context = ssl.create_default_context(cafile=stem.parent / "ca.pem")
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.load_cert_chain(f"{stem}.pem", f"{stem}.key")
    context.set_alpn_protocols([protocol])
    host, port = address.split("/")[-1].split(":")
    client = context.wrap_socket(socket.create_connection((host, int(port)), SECONDS_MAX), server_hostname=host)
    if protocol == "h2":
        client.sendall(PREFACE)
    return client


def is_served(client: ssl.SSLSocket) -> bool:
    request, expected = EXCHANGES[client.selected_alpn_protocol()]
    with contextlib.suppress(ConnectionError, ssl.SSLError):
        client.sendall(request)
        while answer := client.recv(65_536):
            if expected in answer:
                return True
    return False


def member(stem: pathlib.Path, **settings) -> Firn:
    return Firn(peer_tls_certificate=f"{stem}.pem", peer_tls_key=f"{stem}.key",
                peer_tls_ca=stem.parent / "ca.pem", **settings)


def test_a_revoked_client_loses_its_connections_on_every_port(tmp_path: pathlib.Path) -> None:
    own, ann, bob = (issue(tmp_path, name, HOST) for name in ("node", "ann", "bob"))
    revoke(tmp_path)
    ports = [("client", "h2"), ("etcd", "h2"), ("etcd", "http/1.1"), ("http", "http/1.1")]
    with Firn(tls_certificate=f"{own}.pem", tls_key=f"{own}.key", tls_client_ca=tmp_path / "ca.pem",
              tls_client_certificates="required", tls_crl=tmp_path / "crl",
              http_listen=f"https://{ANY_PORT}") as node, contextlib.ExitStack() as stack:
        good, revoked = ([stack.enter_context(connect(user, node.addresses[port], protocol))
                          for port, protocol in ports] for user in (ann, bob))
        assert all(map(is_served, good + revoked))
        revoke(tmp_path, "bob")
        until(lambda: node.log().count(CLOSED) == len(ports), "a line for each port", node)
        # Python leaves a broken pipe among its thread's OpenSSL errors, where another socket's read finds it.
        with concurrent.futures.ThreadPoolExecutor() as pool:
            assert not any(pool.map(is_served, revoked))
        assert all(map(is_served, good))


def test_a_revoked_peer_loses_its_connections_in_both_directions(tmp_path: pathlib.Path) -> None:
    stems = [issue(tmp_path, name, HOST) for name in ("first", "good", "revoked")]
    revoke(tmp_path)

    def connections(node: Firn) -> set[float]:
        return {Scrape(node).sum(f"firn_peer_{kind}connections", direction=direction)
                for kind in ("", "control_") for direction in ("incoming", "outgoing")}

    with (member(stems[0], peer_tls_crl=tmp_path / "crl") as first,
          member(stems[1], join=first.addresses["client"]) as good,
          member(stems[2], join=first.addresses["client"], learner=True)):
        until(lambda: connections(first) == connections(good) == {2}, "all connections", first)
        losses = Scrape(good).sum("firn_peer_lost_connections_total")
        revoke(tmp_path, "revoked")
        first.await_log(CLOSED + " remote=127.0.0.1 connections=4")
        until(lambda: connections(first) == {1}, "the end of its connections", first)
        with Wire(good.address) as wire:
            wire.call("KV/Put", {"key": b"k"})
        assert Scrape(good).sum("firn_peer_lost_connections_total") == losses


@pytest.mark.parametrize("has, lacks", [("clientAuth", "serverAuth"), ("serverAuth", "clientAuth")])
def test_a_peer_certificate_with_one_usage_runs_only_alone(tmp_path: pathlib.Path, has: str, lacks: str) -> None:
    partial = issue(tmp_path, "partial", HOST, usages=has)
    reason = f"partial.pem lacks the extended key usage {lacks}"
    with member(issue(tmp_path, "first", HOST)) as first, Wire(first.address) as wire:
        with pytest.raises(NotReady, match=reason):
            member(partial, join=first.addresses["client"])
        with pytest.raises(NotReady, match=reason):
            member(partial, name="b", peer_listen=f"unixs://{tmp_path}/b",
                   initial_cluster=f"a=https://{first.addresses['peer']},b=unixs://{tmp_path}/b")
        assert len(wire.call("Cluster/MemberList", {})["members"]) == 1
    with member(partial) as alone:
        assert reason in alone.log()


def test_a_client_certificate_that_names_a_host_cannot_dial_a_peer_port(tmp_path: pathlib.Path) -> None:
    with (member(issue(tmp_path, "first", HOST)) as first,
          connect(issue(tmp_path, "app", HOST, usages="clientAuth"), first.addresses["peer"], "http/1.1") as client,
          pytest.raises(ssl.SSLError, match="ALERT_UNSUPPORTED_CERTIFICATE")):
        client.recv(1)
