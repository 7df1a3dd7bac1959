# SPDX-License-Identifier: Apache-2.0
"""Debian's nginx and HAProxy. As balancers, they send each request to the next member, with the
settings of docs/reference/protocol.md."""
import shutil
import socket

import pytest

from servers import Server


def start_proxy(proxy: Server, port: int, name: str, *arguments: object) -> None:
    """Returns once the program listens on the port."""
    program = shutil.which(name)
    if not program:
        pytest.skip(f"{name} is not installed: apt-get install {name}")

    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    proxy.launch([program, *arguments])
    proxy.await_condition(is_listening, "the proxy listens")


def start_nginx(proxy: Server, port: int, addresses: list[str]) -> None:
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
}}""")
    start_proxy(proxy, port, "nginx", "-e", "stderr", "-p", proxy.directory, "-c", "config")


def start_haproxy(proxy: Server, port: int, addresses: list[str], tls: str = "") -> None:
    """Its checks are frequent, so that it soon uses a member that has restarted. `tls` has the files
    for both sides. A check is then a handshake, which must end before the next check."""
    protocol, interval = (f"ssl {tls} alpn h2", "1s") if tls else ("proto h2", "100ms")
    servers = "".join(f" server member{number} {address} {protocol} check inter {interval}\n"
                      for number, address in enumerate(addresses))
    (proxy.directory / "config").write_text(f"""global
 maxconn 100
defaults
 mode http
 timeout connect 30s
 timeout client 10m
 timeout server 10m
 option redispatch
listen members
 bind 127.0.0.1:{port} {protocol}
 balance roundrobin
 http-request del-header firn-forward
{servers}""")
    start_proxy(proxy, port, "haproxy", "-db", "-f", proxy.directory / "config")
