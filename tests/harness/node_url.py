# SPDX-License-Identifier: Apache-2.0
"""Checks that a newly installed Firn has the client of a cluster."""
import contextlib
import pathlib
from collections.abc import Iterator

from program import run
from servers import Firn

# Arguments for each interpreter. Like the programs in tests/install/consumer, they put user:1 into
# the database that the next argument names.
PYTHON = """-c 'import firn, sys; firn.open(sys.argv[1]).put("user:1", "Alice")'"""
NODEJS = """-e 'new (require("firn-level").FirnLevel)(process.argv[1]).put("user:1", "Alice")'"""


@contextlib.contextmanager
def expecting_put() -> Iterator[str]:
    """Yields the URL of a new node, which must have user:1 afterwards."""
    with Firn(tick="10ms") as node:
        address = node.addresses["client"]
        yield f"firn://{address}"
        assert run("get", "--endpoints", address, "user:1").stdout == "Alice"


@contextlib.contextmanager
def expecting_put_with_tls(folder: pathlib.Path) -> Iterator[str]:
    """Like expecting_put, with a client certificate. The program must run in `folder`."""
    files = folder / "certificates"
    run("cert", "dev", "--nodes", 1, "--directory", files)
    with Firn(tick="10ms", tls_certificate=files / "node-1.pem", tls_key=files / "node-1.key",
              tls_client_ca=files / "ca.pem", tls_client_certificates="required") as node:
        address = node.addresses["client"]
        yield (f"firns://{address}?ca=certificates/ca.pem&cert=certificates/client.pem"
               "&key=certificates/client.key")
        assert run("get", "--endpoints", address, "user:1", FIRN_CLIENT_TLS_CA=str(files / "ca.pem"),
                   FIRN_CLIENT_TLS_CERT=str(files / "client.pem"),
                   FIRN_CLIENT_TLS_KEY=str(files / "client.key")).stdout == "Alice"
