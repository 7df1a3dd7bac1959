# SPDX-License-Identifier: Apache-2.0
"""A database in a global closes after main has returned, and still archives its last write."""
import base64
import contextlib
import os
import pathlib
import select
import socket
import socketserver
import ssl
import subprocess
import threading
from collections.abc import Iterator

import pytest

from object_stores import Minio, client_environment
from program import COMMAND_SECONDS_MAX, run


def check_exit(root: pathlib.Path, url: str, key: list[str], variables: dict[str, str]) -> None:
    environment = {**client_environment(), **variables}
    subprocess.run([os.environ["FIRN_CLOSE_AT_EXIT"], root / "db", url, *key], env=environment,
                   timeout=COMMAND_SECONDS_MAX, check=True)
    run("restore", url, "--data", root / "new", *(f"--archive-key-file={file}" for file in key),
        **{name: value for name, value in environment.items() if name.startswith("AWS_")})
    assert run("get", "--data", root / "new", "last").stdout.strip() == "write"


@pytest.mark.parametrize("variables", [{}, {"USE_OPENSSL_FIRST": "1"}])
def test_with_a_key(tmp_path: pathlib.Path, variables: dict[str, str]) -> None:
    key = tmp_path / "key"
    key.write_bytes(base64.b64encode(os.urandom(32)))
    check_exit(tmp_path, str(tmp_path / "archive"), [str(key)], variables)


@contextlib.contextmanager
def tls_relay(port: int, certificate: pathlib.Path) -> Iterator[str]:
    """Yields an HTTPS endpoint for a plain port, and writes its certificate."""
    key = certificate.with_suffix(".key")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=relay",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
                   capture_output=True, check=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)

    def relay(accepted: socket.socket, *_: object) -> None:
        with (contextlib.suppress(OSError), context.wrap_socket(accepted, server_side=True) as front,
              socket.create_connection(("127.0.0.1", port)) as back):
            while True:
                source = select.select([front, back], [], [])[0][0]
                if not (data := source.recv(1 << 16)):
                    return
                (back if source is front else front).sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), relay) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"https://127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def test_with_a_bucket_behind_tls(tmp_path: pathlib.Path) -> None:
    if reason := Minio.missing():
        pytest.skip(reason)
    certificate = tmp_path / "relay.pem"
    with Minio() as server, tls_relay(int(server.address.split(":")[1]), certificate) as endpoint:
        check_exit(tmp_path, server.url("app").replace(server.endpoint, endpoint), [],
                   {"AWS_CA_BUNDLE": str(certificate), "USE_OPENSSL_FIRST": "1"})
