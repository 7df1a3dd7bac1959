# SPDX-License-Identifier: Apache-2.0
"""What the tests of mirrors share."""
import contextlib
import os
from collections.abc import Iterator

from database_client import Client, put
from mirror_agent import MirrorAgent
from servers import Server
from waiting import SECONDS_MAX

KIB, MIB = 1 << 10, 1 << 20


class Mirrors(contextlib.ExitStack):
    """Its processes end with it. With the default lag, a busy machine sends no read to the cluster."""

    def open(self, at: Client | str, settings: str = "mirror=1h", *, keyspace: str = "",
             user: str = "", variant: str = "plain", wrapper: tuple[str, ...] = ()) -> MirrorAgent:
        agent = MirrorAgent(wrapper)
        self.callback(agent.end)
        address = at if isinstance(at, str) else at.node.addresses["client"]
        login = user and f"{user}:password@"
        agent.open(f"firn://{login}{address}/{keyspace}?timeout={SECONDS_MAX}&{settings}", variant)
        return agent


@contextlib.contextmanager
def paused(server: Server) -> Iterator[None]:
    server.pause()
    try:
        yield
    finally:
        server.resume()


def fill(db: Client, size: int, start: bytes = b"k", **fields: object) -> int:
    """Commits that many bytes, which do not compress. Returns the number of keys."""
    count = size // (16 * KIB)
    db.commit(*(put(b"%s%04d" % (start, number), os.urandom(16 * KIB), **fields)
                for number in range(count)))
    return count
