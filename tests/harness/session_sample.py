# SPDX-License-Identifier: Apache-2.0
"""A session and the results that a cluster remembers for it, for the tests of upgrades. A fixture in
tests/compat stores its requests, so do not change them."""
import dataclasses
from typing import Any, NamedTuple

import grpc

from database_sample import DatabaseCalls, reason_of
from firn.v1 import (cluster_pb2, cluster_pb2_grpc, database_pb2, database_pb2_grpc, kv_pb2,
                     kv_pb2_grpc)
from waiting import SECONDS_MAX, until


def call(node: Any, stub: Any, method: str, request: Any) -> Any:
    """Retries only while the node has no leader, so that an expired session fails the test."""
    def response() -> Any:
        with grpc.insecure_channel(node.addresses["client"],
                                   [("grpc.use_local_subchannel_pool", 1)]) as channel:
            try:
                return getattr(stub(channel), method)(request, timeout=SECONDS_MAX)
            except grpc.RpcError as error:
                if reason_of(error) != "NO_LEADER":
                    raise
                return None
    return until(response, f"a response to {method}", node)


class Levels(NamedTuple):
    current: int
    supported: int


def levels_of(node: Any) -> Levels:
    status = call(node, cluster_pb2_grpc.ClusterServiceStub, "GetStatus",
                  cluster_pb2.GetStatusRequest())
    return Levels(status.cluster_level.level, status.supported_level)


def await_highest_level(node: Any) -> int:
    """Waits until the cluster has the highest level that the node supports, and returns it."""
    highest = levels_of(node).supported
    until(lambda: levels_of(node).current == highest, f"cluster level {highest}", node)
    return highest


@dataclasses.dataclass
class SessionSample:
    """Each round has a request of both services. If one is applied twice, the counter or the
    result of the compare-and-set shows it."""
    session: int
    revisions: list[list[int]] = dataclasses.field(default_factory=list)  # Of each round's requests.

    @classmethod
    def open(cls, node: Any) -> SessionSample:
        return cls(call(node, kv_pb2_grpc.KVServiceStub, "OpenSession",
                        kv_pb2.OpenSessionRequest()).session)

    def _key(self, name: str) -> bytes:
        return f"session/{self.session}/{name}".encode()

    def _send(self, node: Any, number: int) -> list[int]:
        created = call(node, kv_pb2_grpc.KVServiceStub, "CompareAndSet", kv_pb2.CompareAndSetRequest(
            key=self._key(str(number)), absent=True, new_value=b"created",
            request_id={"session": self.session, "sequence": 2 * number + 1}))
        assert created.applied
        added = DatabaseCalls(node).call(
            "Commit", mutations=[{"keyspace": {}, "add": {"key": self._key("count"), "delta": 1}}],
            request_id={"session": self.session, "sequence": 2 * number + 2})
        return [created.revision, added.revision]

    def _check_count(self, node: Any) -> None:
        read = DatabaseCalls(node).read({"keyspace": {}, "key": self._key("count")})
        assert sum(int(entry.value) for entry in read.results[0].entries) == len(self.revisions)

    def write(self, node: Any) -> None:
        """The session accepts new requests, and applies them."""
        self.revisions.append(self._send(node, len(self.revisions)))
        self._check_count(node)

    def check_retries(self, node: Any) -> None:
        """Every earlier request gets its first result, and is not applied again."""
        assert [self._send(node, number) for number in range(len(self.revisions))] == self.revisions
        self._check_count(node)


@dataclasses.dataclass
class ExchangeSample:
    """Like SessionSample, with a list of commits in each round. It needs cluster level 9."""
    session: int
    revisions: list[list[int]] = dataclasses.field(default_factory=list)  # 0 for a failed commit.

    @classmethod
    def open(cls, node: Any) -> ExchangeSample:
        return cls(SessionSample.open(node).session)

    def _key(self) -> bytes:
        return f"session/{self.session}/listed".encode()

    def attempt(self, node: Any, number: int) -> Any:
        """Returns the call's only response. Its second commit is invalid, and its third conflicts."""
        add = {"mutations": [{"keyspace": {}, "add": {"key": self._key(), "delta": 1}}]}
        with grpc.insecure_channel(node.addresses["client"],
                                   [("grpc.use_local_subchannel_pool", 1)]) as channel:
            response, = database_pb2_grpc.DatabaseServiceStub(channel).Exchange(
                database_pb2.ExchangeRequest(
                    commits=[add, {"mutations": [{}]}, {**add, "read_sets": [{"point": {}}]}, add],
                    request_id={"session": self.session, "sequence": number + 1}),
                timeout=SECONDS_MAX)
        return response

    def _send(self, node: Any, number: int) -> list[int]:
        commits = until(lambda: self.attempt(node, number).commits, "the commits' outcomes", node)
        assert [commit.HasField("response") for commit in commits] == [True, False, False, True]
        return [commit.response.revision for commit in commits]

    def write(self, node: Any) -> None:
        self.revisions.append(self._send(node, len(self.revisions)))
        self.check_retries(node)

    def check_retries(self, node: Any) -> None:
        assert [self._send(node, number) for number in range(len(self.revisions))] == self.revisions
        read = DatabaseCalls(node).read({"keyspace": {}, "key": self._key()})
        assert sum(int(entry.value) for entry in read.results[0].entries) == 2 * len(self.revisions)


@dataclasses.dataclass
class IncrementSample:
    """Each round has an increment, and a list with sums and failed adds. It needs cluster level 10."""
    session: int
    rounds: int = 0

    @classmethod
    def open(cls, node: Any) -> IncrementSample:
        sample = cls(SessionSample.open(node).session)
        DatabaseCalls(node).commit({}, {"put": {"key": sample._key("sum"), "value": b" +100\n"}},
                                   {"put": {"key": sample._key("text"), "value": b"text"}})
        return sample

    def _key(self, name: str) -> bytes:
        return f"session/{self.session}/{name}".encode()

    def _add(self, name: str, delta: int, return_sum: bool = True) -> dict[str, Any]:
        return {"keyspace": {},
                "add": {"key": self._key(name), "delta": delta, "return_sum": return_sum}}

    def _send(self, node: Any, number: int) -> None:
        before = 100 + 10 * number
        assert DatabaseCalls(node).call(
            "Commit", mutations=[self._add("sum", 1)],
            request_id={"session": self.session, "sequence": 2 * number + 1}).sums == [before + 1]
        commits = [[self._add("sum", -1000)], [self._add("text", 1)], [self._add("sum", -2**63)],
                   [self._add("sum", 1000, False), self._add("sum", 9)]]
        request = database_pb2.ExchangeRequest(
            commits=[{"mutations": each} for each in commits],
            request_id={"session": self.session, "sequence": 2 * number + 2})
        with grpc.insecure_channel(node.addresses["client"],
                                   [("grpc.use_local_subchannel_pool", 1)]) as channel:
            response, = database_pb2_grpc.DatabaseServiceStub(channel).Exchange(
                request, timeout=SECONDS_MAX)
        first, text, overflow, last = response.commits
        assert (first.response.sums, last.response.sums) == ([before - 999], [before + 10])
        assert '/text": its value is not' in text.failure.message
        assert '/sum": the sum would overflow' in overflow.failure.message

    def write(self, node: Any) -> None:
        self.rounds += 1
        self.check_retries(node)

    def check_retries(self, node: Any) -> None:
        for number in range(self.rounds):
            self._send(node, number)
        self.check_sum(node)

    def check_sum(self, node: Any) -> None:
        read = DatabaseCalls(node).read({"keyspace": {}, "key": self._key("sum")})
        assert int(read.results[0].entries[0].value) == 100 + 10 * self.rounds
