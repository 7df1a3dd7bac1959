# SPDX-License-Identifier: Apache-2.0
"""Decides when a transport replaces the gRPC channel of an endpoint.

A channel reconnects only after its socket has failed. It keeps a connection that a firewall has
dropped, stays with the first address of a name that accepts connections, and never reads a
certificate again. So a channel that keeps failing is retired: later attempts get a new one, and
the old one closes after its last call."""
import dataclasses
import math
import threading
import time
import typing
from collections.abc import Callable, Hashable

import grpc

from firn.diagnosis import AttemptFailed, Remedy, diagnose
from firn.name_lookup import NameLookup, next_order

# This is about the length of an election, which a healthy member fails too. It exceeds the second
# that gRPC takes at most to connect, so calls with short timeouts do not prevent a connection.
FAILING_TIME_MAX = 1.5


class Health:
    """What the attempts on one channel have shown."""

    def __init__(self) -> None:
        self._heard_at = -math.inf
        # By method, because a member that cannot serve still reports its status.
        self._failing_since: dict[str, float] = {}

    def record(self, path: str, failed: AttemptFailed | None, started: float, now: float) -> bool:
        """Returns whether the channel should be replaced."""
        if failed is None or diagnose(failed).remedy is not Remedy.ASK_OTHER:
            self._heard_at = now
            self._failing_since.pop(path, None)
            return False
        if failed.code is grpc.StatusCode.DEADLINE_EXCEEDED and self._heard_at > started:
            return False  # Other calls were answered meanwhile, so only this one is slow.
        return now - self._failing_since.setdefault(path, started) >= FAILING_TIME_MAX


@dataclasses.dataclass(eq=False)
class Connection:
    endpoint: str
    channel: typing.Any
    addresses: list[str]  # In the order in which gRPC tries them. Empty if gRPC resolves the name.
    health: Health = dataclasses.field(default_factory=Health)
    stubs: dict[str, typing.Any] = dataclasses.field(default_factory=dict)
    users: int = 0
    lookup: NameLookup | None = None  # Set once it is retired, for its successor.


class Connections:
    """The channels of one transport. Thread-safe. The transport closes the channels that these
    methods return."""

    def __init__(self, open_channel: Callable[[str, list[str]], typing.Any]) -> None:
        self._open_channel = open_channel
        self.lock = threading.RLock()  # A signal handler may use the client.
        self._latest: dict[Hashable, Connection] = {}
        self._open: set[Connection] = set()

    def pending_lookup(self, key: Hashable) -> NameLookup | None:
        """Without this lookup's result, `acquire` would start at the same address again."""
        latest = self._latest.get(key)
        return latest.lookup if latest and latest.lookup and latest.lookup.is_pending else None

    def acquire(self, key: Hashable, endpoint: str) -> Connection:
        with self.lock:
            connection = self._latest.get(key)
            if connection is None or connection.lookup:
                order = (next_order(connection.lookup.addresses, connection.addresses)
                         if connection and connection.lookup else [])
                connection = Connection(endpoint, self._open_channel(endpoint, order), order)
                self._open.add(connection)
                self._latest[key] = connection
            connection.users += 1
            return connection

    def record(self, connection: Connection, path: str, failed: AttemptFailed | None,
               started: float) -> None:
        if connection.health.record(path, failed, started, time.monotonic()):
            with self.lock:
                if connection in self._open:
                    connection.lookup = connection.lookup or NameLookup(connection.endpoint)

    def release(self, connection: Connection) -> typing.Any:
        """Returns the channel if it is retired and this was its last call, or else None."""
        with self.lock:
            connection.users -= 1
            if not connection.lookup or connection.users or connection not in self._open:
                return None
            self._open.discard(connection)
            return connection.channel

    def clear(self) -> list[typing.Any]:
        """Returns all open channels."""
        with self.lock:
            connections, self._open, self._latest = self._open, set(), {}
        return [connection.channel for connection in connections]
