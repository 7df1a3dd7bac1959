# SPDX-License-Identifier: Apache-2.0
"""Debian's nginx and HAProxy send each request to the next of three members, with the settings of
docs/reference/protocol.md."""
import pytest

import firn
from ports import free_port
from program import run
from proxies_test import start_proxy
from scrape import Scrape
from servers import Server
from waiting import SECONDS_MAX, until


def start_nginx(proxy, port, addresses):
    probe = free_port()
    folders = " ".join(f"{kind}_temp_path {kind};"
                       for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (proxy.directory / "config").write_text(f"""
daemon off; master_process off; pid pid; events {{}}
http {{
  access_log off; {folders}
  upstream members {{ {" ".join(f"server {address};" for address in addresses)} }}
  server {{
    listen 127.0.0.1:{port} http2;
    client_max_body_size 0; grpc_read_timeout 10m; send_timeout 10m;
    location / {{ grpc_pass grpc://members; grpc_set_header firn-forward ""; }}
  }}
  server {{ listen 127.0.0.1:{probe}; return 200; }}
}}""")
    start_proxy(proxy, probe, "nginx", "-e", "stderr", "-p", proxy.directory, "-c", "config")


def start_haproxy(proxy, port, addresses):
    probe = free_port()
    servers = "".join(f" server member{number} {address} proto h2 check\n"
                      for number, address in enumerate(addresses))
    (proxy.directory / "config").write_text(f"""global
 maxconn 100
defaults
 mode http
 timeout connect 30s
 timeout client 10m
 timeout server 10m
 option redispatch
frontend probe
 bind 127.0.0.1:{probe}
 stats uri /
listen members
 bind 127.0.0.1:{port} proto h2
 balance roundrobin
 http-request del-header firn-forward
{servers}""")
    start_proxy(proxy, probe, "haproxy", "-db", "-f", proxy.directory / "config")


def transfer(transaction):
    first, second, third = (int(transaction[f"k{number:04}"]) for number in range(3))
    transaction["k0000"], transaction["k0001"] = str(first - third), str(second + third)


@pytest.mark.parametrize("start_balancer", [start_nginx, start_haproxy])
def test_scans_transactions_and_dumps_work_and_leave_no_snapshot(members, start_balancer):
    port = free_port()
    address = f"127.0.0.1:{port}"
    rows = {b"k%04d" % number: b"1".rjust(2_000, b"0") for number in range(1_500)}
    with Server() as proxy:
        start_balancer(proxy, port, [db.node.addresses["client"] for db in members])
        with firn.open(f"firn://{address}?timeout={SECONDS_MAX}") as database:
            database.update(rows)
            for _ in members:
                assert dict(database.scan()) == rows
            for _ in range(10):
                database.transact(transfer)
            rows.update({b"k0000": b"-9", b"k0001": b"11"})
        with firn.SyncClient([address]) as client:
            assert {entry.key: entry.value for entry in client.scan()} == rows
        for _ in members:
            assert len(run("dump", FIRN_ENDPOINTS=address).stdout.splitlines()) == len(rows)
        for db in members:
            assert Scrape(db.node).sum("firn_client_calls_total", method="firn.v1.DatabaseService/Read")
            until(lambda: Scrape(db.node).sum("firn_open_snapshots") == 0, "no snapshot is open",
                  seconds=SECONDS_MAX / 2)  # They would time out after a minute.
