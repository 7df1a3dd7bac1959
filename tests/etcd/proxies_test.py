# SPDX-License-Identifier: Apache-2.0
"""Debian's HAProxy and nginx in front of the etcd port, with their usual settings."""
import csv
import http.client
import json
import pathlib

import pytest

from balancers import start_proxy
from flags_test import client, fetch
from pki import issue
from ports import free_port
from servers import FirnAsEtcd, Server
from waiting import until
from wire import Wire

Path = pathlib.Path
BOTH = "ssl verify none alpn h2,http/1.1"
# The check, and the options of the server. Each is a backend of its own.
HAPROXY_CHECKS = {
    "tcp": ("", "check"),
    "handshake": ("", f"{BOTH} check"),
    "options": ("option httpchk", "ssl verify none check"),
    "health": ("option httpchk GET /health\n http-check expect string true",
               f"{BOTH} check check-alpn http/1.1"),
    "both": ("option httpchk GET /readyz", f"{BOTH} check check-alpn h2,http/1.1"),
    "h2": ("option httpchk GET /health", "ssl verify none alpn h2 check check-alpn h2"),
}


@pytest.fixture(name="member")
def _member():
    with FirnAsEtcd("--auto-tls",
                    "--listen-client-urls=https://127.0.0.1:0,http://127.0.0.2:0") as member:
        yield member


def check_watches(grpc_address: str, json_address: str) -> None:
    """A put through the proxy reaches a gRPC watch and a JSON watch through it."""
    connection = http.client.HTTPConnection(json_address, timeout=30)
    connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": "aw=="}}))
    lines = connection.getresponse()
    assert json.loads(lines.readline())["result"]["created"]
    with Wire(grpc_address) as wire:
        responses = wire.stream("Watch/Watch", iter([{"create_request": {"key": b"k"}}]))
        assert next(responses)["created"]
        wire.call("KV/Put", {"key": b"k", "value": bytes(500_000)})
        assert next(responses)["events"] == json.loads(lines.readline())["result"]["events"]
    connection.close()


def test_haproxy_passes_calls_and_its_checks_follow_the_member(member: FirnAsEtcd) -> None:
    port, stats = free_port(), free_port()
    backends = "".join(f"backend {name}\n {check}\n server etcd {member.address} {options}\n"
                       for name, (check, options) in HAPROXY_CHECKS.items())
    with Server() as proxy:
        (proxy.directory / "config").write_text(f"""global
 maxconn 100
defaults
 mode http
 timeout connect 30s
 timeout client 60s
 timeout server 60s
 timeout check 30s
frontend clients
 bind 127.0.0.1:{port}
 default_backend both
frontend stats
 bind 127.0.0.1:{stats}
 stats uri /
{backends}""")
        start_proxy(proxy, stats, "haproxy", "-db", "-f", proxy.directory / "config")

        def results() -> dict[str, str]:
            rows = csv.DictReader(fetch(f"127.0.0.1:{stats}", "/;csv")[1].splitlines())
            return {row["# pxname"]: row["check_status"] for row in rows if row["svname"] == "etcd"}

        passed = {**dict.fromkeys(HAPROXY_CHECKS, "L7OK"), "tcp": "L4OK", "handshake": "L6OK"}
        until(lambda: results() == passed, "every check passes", proxy, member)
        check_watches(f"127.0.0.1:{port}", f"127.0.0.1:{port}")
        assert "handshake failed" not in member.log()
        member.stop()
        until(lambda: set(results().values()) == {"L4CON"}, "every check fails", proxy)


def test_nginx_passes_grpc_and_json(member: FirnAsEtcd) -> None:
    grpc_port, json_port, tls_port = free_port(), free_port(), free_port()
    plain = member.address.replace(".1:", ".2:")
    with Server() as proxy:
        stem = issue(proxy.directory, "proxy", "IP:127.0.0.1")
        folders = " ".join(f"{kind}_temp_path {kind};"
                           for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (proxy.directory / "config").write_text(f"""
daemon off; master_process off; pid pid; events {{}}
http {{
  access_log off; {folders}
  server {{ listen 127.0.0.1:{grpc_port} http2; location / {{ grpc_pass grpcs://{member.address}; }} }}
  server {{
    listen 127.0.0.1:{json_port};
    location / {{ proxy_pass https://{member.address}; proxy_http_version 1.1; proxy_buffering off; }}
  }}
  server {{
    listen 127.0.0.1:{tls_port} ssl; ssl_certificate {stem}.pem; ssl_certificate_key {stem}.key;
    location / {{ proxy_pass http://{plain}; }}
  }}
}}""")
        start_proxy(proxy, json_port, "nginx", "-e", "stderr", "-p", proxy.directory, "-c", "config")
        check_watches(f"127.0.0.1:{grpc_port}", f"127.0.0.1:{json_port}")
        assert "true" in fetch(f"127.0.0.1:{tls_port}", "/health", tls=client())[1]
