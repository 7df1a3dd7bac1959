# SPDX-License-Identifier: Apache-2.0
"""Tests the addresses, certificates and environment variables that the command line accepts."""
import pathlib
import shutil
import socket
from collections.abc import Iterator

import pytest

from program import run
from servers import Firn


@pytest.fixture(name="pki", scope="module")
def fixture_pki(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    folder = tmp_path_factory.mktemp("pki")
    for name in ("own", "other"):
        run("cert", "dev", "--directory", folder / name, "--nodes", "1")
    (folder / "roots").mkdir()
    shutil.copy(folder / "own/ca.pem", folder / "roots/any-name")
    return folder


@pytest.fixture(name="node", scope="module", params=("TLS1.2", "TLS1.3"))
def fixture_node(pki: pathlib.Path, request: pytest.FixtureRequest) -> Iterator[str]:
    with Firn(tls_certificate=pki / "own/node-1.pem", tls_key=pki / "own/node-1.key",
              tls_client_ca=pki / "own/ca.pem", tls_client_certificates="required",
              tls_max_version=request.param) as node:
        yield node.addresses["client"]


def identity(folder: pathlib.Path) -> list[object]:
    return ["--tls-cert", folder / "node-1.pem", "--tls-key", folder / "node-1.key"]


def refusal(endpoint: str, *flags: object, **environment: str) -> str:
    """Returns the error of a write that was certainly not applied."""
    done = run("put", "k", "v", "--endpoints", endpoint, *flags, exit_code=3, **environment)
    assert "unavailable" in done.stderr
    return str(done.stderr)


def test_sends_a_large_value_to_a_name(node: str, pki: pathlib.Path) -> None:
    flags = ["--endpoints", node.replace("127.0.0.1", "https://localhost"),
             "--tls-ca", pki / "own/ca.pem", *identity(pki / "own")]
    value = "0123456789" * 600_000  # More than the windows of both sides.
    run("put", "large", *flags, given=value)
    assert run("get", "large", *flags).stdout.strip() == value


def test_follows_the_variables_of_grpc(node: str, pki: pathlib.Path) -> None:
    put = ["put", "k", "v", "--endpoints", node, *identity(pki / "own")]
    run(*put, GRPC_DEFAULT_SSL_ROOTS_FILE_PATH=str(pki / "own/ca.pem"))
    run(*put, GRPC_SYSTEM_SSL_ROOTS_DIR=str(pki / "roots"),
        GRPC_SSL_CIPHER_SUITES="ECDHE-ECDSA-AES256-GCM-SHA384")


def test_the_variables_of_openssl_add_to_the_system_authorities(node: str, pki: pathlib.Path) -> None:
    put = ["put", "k", "v", "--endpoints", node, *identity(pki / "own")]
    own, other = str(pki / "own/ca.pem"), str(pki / "other/ca.pem")
    run(*put, SSL_CERT_FILE=own)
    run(*put, SSL_CERT_FILE=other, SSL_CERT_DIR=f"{pki / 'missing'}:{pki / 'roots'}")
    assert "certificate" in refusal(node, "--tls-ca", other, *identity(pki / "own"), SSL_CERT_FILE=own)


def test_trusts_a_certificate_that_is_no_root(node: str, pki: pathlib.Path) -> None:
    run("put", "k", "v", "--endpoints", node, "--tls-ca", pki / "own/node-1.pem", *identity(pki / "own"))


def test_explains_a_failed_handshake(node: str, pki: pathlib.Path) -> None:
    trust = ["--tls-ca", pki / "own/ca.pem"]
    assert "may require TLS" in refusal(node)
    assert "certificate verify failed" in refusal(node, *identity(pki / "own"))
    assert "a certificate may be missing" in refusal(node, *trust)
    assert "another authority" in refusal(node, *trust, *identity(pki / "other"))


def test_checks_the_host_and_the_ciphers(pki: pathlib.Path, tmp_path: pathlib.Path) -> None:
    trust = ["--tls-ca", pki / "own/ca.pem"]
    with Firn(listen="127.0.0.2:0", etcd_listen=f"unixs://{tmp_path}/s", tls_max_version="TLS1.2",
              tls_certificate=pki / "own/node-1.pem", tls_key=pki / "own/node-1.key") as node:
        assert "127.0.0.2 is not in peer certificate" in refusal(node.addresses["client"], *trust)
        put = ["put", "k", "v", "--etcd-endpoint", "unix:s", *trust]
        run(*put, cwd=tmp_path)  # A Unix socket belongs to localhost.
        run(*put, cwd=tmp_path, exit_code=3, GRPC_SSL_CIPHER_SUITES="ECDHE-RSA-AES256-GCM-SHA384")


def test_explains_a_node_without_tls(pki: pathlib.Path) -> None:
    with Firn() as node:
        assert "does not use TLS" in refusal(node.addresses["client"], "--tls-ca", pki / "own/ca.pem")


def test_connects_over_ipv6() -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6 loopback address")
    with Firn(listen="[::1]:0") as node:
        run("put", "k", "v", "--endpoints", node.addresses["client"])
