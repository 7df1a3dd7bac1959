# SPDX-License-Identifier: Apache-2.0
"""Picks the next node to try: the presumed leader, or the user's addresses in turn.

The client also remembers the members' own addresses, so that it outlives all nodes that the user
has named. Those addresses may be unreachable from here. They get attempts only once the user's have
failed for longer than an election, and then only one in each round.

Another cluster may have any address that the user has not named. So once the client knows its
cluster's ID, every request to such an address names it, and only a named node can change it.

A race between threads costs at most an attempt at the wrong node."""
import math
from collections.abc import Iterable

from firn.v1 import cluster_pb2

ELECTION_TIME = 1.5
# Under one leader, the members are listed again after both this time and this many calls. A client
# that is seldom used would otherwise double its round trips.
MEMBERS_AGE_MAX = 30.0
CALLS_PER_LISTING_MIN = 100


class Endpoints:
    def __init__(self, addresses: Iterable[str], now: float) -> None:
        self.addresses = list(addresses)
        self.turn = 0
        self.leader = ""
        self._failing_since = math.inf
        self._members: list[str] = []  # Only those that the user has not named.
        self._cluster = ""  # In hex.
        self._doubts_cluster = False
        self._listed_by, self._listed_at, self._calls_since_listing = "", now, 0
        self._last_server = ""

    def next(self) -> str:
        return self.leader or self.addresses[self.turn]

    def on_success(self, address: str) -> None:
        self.leader = self.leader or address
        self._last_server, self._failing_since = address, math.inf
        self._calls_since_listing += 1

    def on_failure(self, address: str, now: float) -> None:
        """Advances only if the failed node is the current one, so that many calls failing together
        advance by a single node."""
        self._failing_since = min(self._failing_since, now)
        if address == self.leader:
            self.leader = ""
        if address == self.addresses[self.turn]:
            self.turn = (self.turn + 1) % len(self.addresses)
            members = self._members
            if members and self.turn == 0 and now - self._failing_since >= ELECTION_TIME:
                self.leader = self.leader or members[0]
                self._members = members[1:] + members[:1]

    def start_listing(self, now: float) -> str:
        """Returns the node to ask for the members, if that is due. A leader that the user has not
        named suggests that the members have changed. A refusal of the cluster's ID may mean that
        the cluster was restored, and has a new one."""
        node = self.leader
        is_new = self._doubts_cluster if node in self.addresses else node != self._listed_by
        is_old = (self._calls_since_listing >= CALLS_PER_LISTING_MIN
                  and now - self._listed_at >= MEMBERS_AGE_MAX)
        if not node or node != self._last_server or not (is_new or is_old):
            return ""
        self._listed_by, self._listed_at, self._calls_since_listing = node, now, 0
        self._doubts_cluster = self._doubts_cluster and node not in self.addresses
        return node

    def retry_listing(self) -> None:
        self._listed_by = ""

    def on_status(self, node: str, status: cluster_pb2.GetStatusResponse) -> None:
        cluster = f"{status.cluster_id:016x}"
        if status.cluster_id and status.members and self.cluster_at(node) in ("", cluster):
            self._cluster = cluster
            self._members = [member.client_address for member in status.members
                             if member.client_address not in ("", *self.addresses)]

    def cluster_at(self, address: str) -> str:
        """The cluster that a request to this address must name, if any."""
        return "" if address in self.addresses else self._cluster

    def on_other_cluster(self, address: str) -> None:
        self._doubts_cluster = True
        self._members = [member for member in self._members if member != address]
