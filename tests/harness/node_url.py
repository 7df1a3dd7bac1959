# SPDX-License-Identifier: Apache-2.0
"""Checks that a newly installed Firn has the client of a cluster."""
import contextlib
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
        assert run("get", "--endpoints", address, "user:1").stdout == "Alice\n"
