# SPDX-License-Identifier: Apache-2.0
"""Tests unauthenticated access: pages, health and reflection leak no secrets, and anonymous clients
cannot starve others."""
import contextlib
import re
import resource
import select
import socket

import pytest

from callers import SECONDS_MAX, Caller
from guarded import KV, OWN_KV, secrets_in
from methods import METHODS, RULES

NOBODY = Caller()
PAGES = ("/", "/metrics", "/livez", "/readyz", "/api/v1/status", "/api/v1/status?charts=true",
         "/api/v1/cluster", "/api/v1/keys", "/page/figures.json")
ETCD_PAGES = ("/health", "/version", "/metrics", "/livez", "/readyz")
HEALTH = "/grpc.health.v1.Health/Check"
REFLECTION = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"
LIST_SERVICES = b":\0"  # list_services: ""
HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"


def connect(address):
    host, port = address.rsplit(":", 1)
    return socket.create_connection((host, int(port)), SECONDS_MAX)


def status_of(connection):
    """Returns the next response's status, or "" if the server closed the connection."""
    try:
        return connection.recv(64).decode(errors="replace")[9:12]
    except ConnectionError:
        return ""


def test_pages_are_public_and_leak_no_secrets(start_guarded):
    guarded = start_guarded()
    before = guarded.state()
    for address, paths in ((guarded.nodes[0].addresses["http"], PAGES), (guarded.etcd, ETCD_PAGES)):
        for path in paths:
            answer = NOBODY.http(address, "GET", path)
            assert answer.is_ok or path in ("/livez", "/readyz"), (path, answer)
            assert not secrets_in(answer.said), path
    for verb in ("POST", "PUT", "DELETE", "PATCH", "OPTIONS"):
        answer = NOBODY.http(guarded.nodes[0].addresses["http"], verb, "/api/v1/status", b"{}")
        assert not answer.is_ok, (verb, answer)
    for verb in ("GET", "PUT", "DELETE", "PATCH"):
        answer = NOBODY.http(guarded.etcd, verb, "/v3/kv/range", b'{"key":"AA==","range_end":"AA=="}')
        assert not secrets_in(answer.said), verb
    assert guarded.state() == before


def test_health_is_public_and_so_is_reflection_unless_disabled(start_guarded, start_node):
    guarded = start_guarded()
    for address in (guarded.own, guarded.etcd):
        assert NOBODY.call_raw(address, HEALTH, b"").is_ok
    services = NOBODY.call_raw(guarded.own, REFLECTION, LIST_SERVICES).said
    assert b"firn.v1.KVService" in services and b"etcdserverpb" not in services
    silent = start_node(reflection="false")
    assert NOBODY.call_raw(silent.addresses["client"], REFLECTION,
                           LIST_SERVICES).code == "UNIMPLEMENTED"
    assert NOBODY.call_raw(silent.addresses["client"], HEALTH, b"").is_ok


def test_no_port_bypasses_access_control(start_guarded):
    """Calls each method on the wrong ports."""
    guarded = start_guarded()
    before = guarded.state()
    for path, method in METHODS.items():
        if RULES[path] != "everybody":
            answer = NOBODY.call(guarded.own if method.is_etcds else guarded.etcd, path)
            assert answer.is_refusal or answer.code == "UNIMPLEMENTED", (path, answer)
        if method.json_path:
            for address in (guarded.own, guarded.nodes[0].addresses["http"]):
                answer = NOBODY.json(address, path)
                assert not answer.is_ok, (path, answer)
    assert guarded.state() == before


@pytest.mark.parametrize("name", ("root", "reader"))
def test_headers_cannot_spoof_a_user(name, start_guarded):
    guarded = start_guarded()
    for header in ("certificate name", "certificate-name", "Certificate-Name", "x-user", "user"):
        answer = NOBODY.http(guarded.etcd, "POST", "/v3/kv/range",
                             b'{"key":"AA==","range_end":"AA=="}', {header: name})
        assert not answer.is_ok and not secrets_in(answer.said), header


def test_request_body_cannot_smuggle_a_request(start_node):
    node = start_node()
    hidden = (b"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 15\r\n\r\n"
              b'{"key":"YQ=="}\n')
    with connect(node.address) as connection:
        connection.sendall(b"GET /version HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"
                           + b"%x\r\n%s\r\n0\r\n\r\n" % (len(hidden), hidden))
        connection.shutdown(socket.SHUT_WR)
        said = b"".join(iter(lambda: connection.recv(1 << 16), b""))
    assert len(re.findall(rb"HTTP/1\.1 \d", said)) == 1
    assert not NOBODY.call(node.address, KV + "Range", {"key": b"a"}).messages[0].kvs


def test_rejects_cross_origin_writes(start_node):
    """Mimics a local browser while authentication is disabled."""
    node = start_node()
    answer = NOBODY.http(node.address, "POST", "/v3/kv/put", b'{"key":"YQ=="}', {
        "Origin": "http://elsewhere.example", "Content-Type": "text/plain"})
    assert not answer.is_ok
    assert not NOBODY.call(node.address, KV + "Range", {"key": b"a"}).messages[0].kvs


@pytest.mark.parametrize("port", ("http", "etcd"))
def test_rejects_unbounded_headers(port, start_node):
    with connect(start_node().addresses[port]) as connection:
        connection.sendall(b"GET /livez HTTP/1.1\r\nHost: x\r\n")
        with contextlib.suppress(ConnectionError):
            for number in range(1000):  # 8 MB.
                connection.sendall(b"x-%d: %s\r\n" % (number, b"y" * 7980))
                if select.select([connection], [], [], 0)[0]:
                    break
            else:
                pytest.fail("all of it is kept")
        assert status_of(connection) in ("431", "400", "413", "")


def test_slow_headers_do_not_block_the_health_page(start_node):
    address = start_node().addresses["http"]
    with contextlib.ExitStack() as connections:
        slow = [connections.enter_context(connect(address)) for _ in range(20)]
        for connection in slow:
            connection.sendall(b"GET / HTTP/1.1\r\nx: ")
        asking = connections.enter_context(connect(address))
        asking.sendall(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
        for _ in range(20):
            if select.select([asking], [], [], 0.5)[0]:
                break
            for connection in slow:  # Keep them all active.
                with contextlib.suppress(ConnectionError):
                    connection.sendall(b"y")
        else:
            pytest.fail("/livez waits for them")
        assert status_of(asking) == "200"


def test_a_thousand_json_watches_do_not_block_other_clients(start_node):
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    address = start_node().address
    create = b'{"create_request":{"key":"YQ=="}}'
    with contextlib.ExitStack() as connections:
        for _ in range(1000):
            last = connections.enter_context(connect(address))
            last.sendall(b"POST /v3/watch HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s"
                         % (len(create), create))
        for path in ("/health", "/metrics"):
            assert NOBODY.http(address, "GET", path).is_ok, path
        assert NOBODY.json(address, KV + "Put", {"key": b"a"}).is_ok
        said = b""
        while b"mod_revision" not in said:
            said += last.recv(1 << 16)


def test_idle_connections_are_evicted_for_an_active_client(start_guarded):
    """The idle connections fill every slot."""
    connections_max = 30
    guarded = start_guarded(connections_max=connections_max)
    guarded.root.close()
    with contextlib.ExitStack() as connections:
        for _ in range(connections_max):
            with contextlib.suppress(ConnectionError):  # Those above the limit per address are reset.
                connections.enter_context(connect(guarded.own)).sendall(HTTP2_PREFACE)
        root = Caller(guarded.tokens["root"])
        for _ in range(10):  # A rejected client retries.
            answer = root.call(guarded.own, OWN_KV + "Get", {"key": b"a/named"}, seconds=2,
                               wait_for_ready=True)
            if answer.is_ok:
                break
        assert answer.is_ok, answer
