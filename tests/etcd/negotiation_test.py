# SPDX-License-Identifier: Apache-2.0
"""What proxies and probes send to the etcd port: plain requests over HTTP/2, both protocols in ALPN,
OPTIONS, no TLS by mistake, and many handshakes. proxies_test.py runs the real proxies."""
import base64
import json
import pathlib
import socket
import ssl
import subprocess

import pytest

from flags_test import client, fetch
from pki import as_arguments, file_flags, issue
from ports import free_port
from servers import FirnAsEtcd

Path = pathlib.Path
CURL = ["curl", "-qsSk", "--noproxy", "*", "--max-time", "30"]
GRPC_RANGE = ("/etcdserverpb.KV/Range", "-H", "content-type: application/grpc", "-D-", "--data-binary", "@-")
RANGE_MESSAGE = b"\0\0\0\0\3\n\1k"


def curl(address: str, path: str, *options: str, body: bytes = b"") -> tuple[int, bytes]:
    """Offers h2 and http/1.1, and must get h2."""
    output = subprocess.check_output([*CURL, f"https://{address}{path}", *options,
                                      "-w", "\n%{http_version} %{http_code}"], input=body)
    content, _, line = output.rpartition(b"\n")
    assert line.startswith(b"2 ")
    return int(line[2:]), content


@pytest.fixture(name="server", scope="module")
def _server():
    with FirnAsEtcd("--auto-tls", "--listen-client-urls=https://127.0.0.1:0") as server:
        yield server


def test_a_client_that_offers_both_protocols_may_send_any_request(server: FirnAsEtcd) -> None:
    assert b"grpc-status: 0" in curl(server.address, *GRPC_RANGE, body=RANGE_MESSAGE)[1]
    assert curl(server.address, "/health") == (200, b'{"health":"true","reason":""}')
    assert b"[+]" in curl(server.address, "/readyz?verbose")[1]
    assert curl(server.address, "/metrics", "--head")[0] == 200
    assert curl(server.address, "/", "-X", "OPTIONS") == (200, b"")
    assert curl(server.address, "/nothing")[0] == 404


def test_json_over_http2_has_the_same_limits_and_checks(server: FirnAsEtcd) -> None:
    def post(path: str, body: bytes, *options: str) -> tuple[int, bytes]:
        return curl(server.address, f"/v3/{path}", "--data-binary", "@-", *options, body=body)

    value = base64.b64encode(bytes(1 << 20))
    assert post("kv/put", b'{"key":"YQ==","value":"%s"}' % value)[0] == 200
    assert value in post("kv/range", b'{"key":"YQ=="}')[1]
    assert post("kv/put", bytes(9 << 20))[0] == 413
    assert curl(server.address, "/health", "-H", "x: " + "x" * 9000)[0] == 431
    for origin, status in ((f"https://{server.address}", 200), ("https://other.test", 403)):
        assert post("kv/range", b'{"key":"Yg=="}', "-H", f"Origin: {origin}")[0] == status


def test_a_watch_streams_over_http2(server: FirnAsEtcd) -> None:
    with subprocess.Popen([*CURL, "-N", f"https://{server.address}/v3/watch", "-d",
                           '{"create_request":{"key":"dw=="}}'], stdout=subprocess.PIPE) as watch:
        assert json.loads(watch.stdout.readline())["result"]["created"]
        for value in ("", base64.b64encode(bytes(500_000)).decode(), "eA=="):
            fetch(server.address, "/v3/kv/put", {"key": "dw==", "value": value}, client())
            [event] = json.loads(watch.stdout.readline())["result"]["events"]
            assert event["kv"].get("value", "") == value
        watch.kill()


def test_plain_http_to_a_tls_port_is_answered_and_logged(server: FirnAsEtcd) -> None:
    for port in ("etcd", "client"):
        assert fetch(server.addresses[port]) == (400, "this port requires TLS: use https URLs")
    assert server.log().count("the client sent plain HTTP") == 2


def test_without_a_quorum_http2_serves_probes_but_no_calls() -> None:
    urls = {name: f"http://127.0.0.1:{free_port()}" for name in "ab"}

    def start(name: str) -> FirnAsEtcd:
        return FirnAsEtcd(f"--name={name}", "--auto-tls", "--listen-client-urls=https://127.0.0.1:0",
                          f"--listen-peer-urls={urls[name]}",
                          f"--initial-cluster=a={urls['a']},b={urls['b']}",
                          f"--initial-advertise-peer-urls={urls[name]}", waits=False)

    with start("a") as first, start("b") as second:
        first.await_ready()
        second.await_ready()
        first.kill()
        second.kill()
        first.start(waits=False)
        first.await_condition(first.ready_file.exists, "the ready file")
        assert curl(first.address, "/livez")[0] == 200
        # Without a body: the refusal may reset its upload, which curl 7.88 takes for an error.
        assert b"grpc-status: 14" in curl(first.address, *GRPC_RANGE[:-2], "-XPOST")[1]


def cpu_of_threads(server: FirnAsEtcd, name: str) -> int:
    tasks = Path(f"/proc/{server.pid}/task").iterdir()
    return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks
               if (task / "comm").read_text() == name + "\n")


def test_handshakes_do_not_use_the_cpu_of_the_event_loops(tmp_path: Path) -> None:
    stem = issue(tmp_path, "node", "IP:127.0.0.1", "rsa:4096 -pkeyopt rsa_keygen_primes:3")
    urls = {f"{kind}-urls": "https://127.0.0.1:0"
            for kind in ("listen-client", "listen-peer", "initial-advertise-peer")}
    with FirnAsEtcd(*as_arguments({**urls, **file_flags(stem), **file_flags(stem, "peer-")})) as server:
        for port, protocol, threads in (("etcd", "h2", ("firn-calls", "firn-tls")),
                                        ("etcd", "http/1.1", ("firn-calls", "firn-tls")),
                                        ("peer", "none", ("firn-peers", "firn-peer-tls"))):
            tls: ssl.SSLContext = client(stem)
            tls.set_alpn_protocols([protocol])
            before = [cpu_of_threads(server, name) for name in threads]
            for _ in range(20):
                tls.wrap_socket(socket.create_connection(server.addresses[port].split(":"))).close()
            loop, pool = (cpu_of_threads(server, name) - was for name, was in zip(threads, before))
            print(f"{port} {protocol}: {loop // 20_000} µs on the loop, {pool // 20_000} µs off it")
            assert loop < pool, (port, protocol)
