# SPDX-License-Identifier: Apache-2.0
"""Keyspaces with options, expiring keys, counters and changes, for the tests that copy or move a
node's data. The sample has no key in the default keyspace. A fixture in tests/compat stores it, so
add nothing to its rounds."""
import grpc
import pytest

from firn.v1 import database_pb2, database_pb2_grpc
from waiting import SECONDS_MAX, until

LONG_MS = 1000 * 365 * 24 * 3600 * 1000
OPTIONS = {b"counters": {"compression": "COMPRESSION_ZSTD"},
           b"visits": {"expire_after_ms": LONG_MS}}


def reason_of(error):
    return dict(error.trailing_metadata() or ()).get("firn-reason")


def everything_in(keyspace):
    return {"keyspace": keyspace, "prefix": b""}


class DatabaseCalls:
    """Calls the DatabaseService of one server, also across its restarts."""

    def __init__(self, node, token=""):
        self._node = node
        self._metadata = [("token", token)] if token else []

    def call_once(self, method, **fields):
        with grpc.insecure_channel(self._node.addresses["client"],
                                   [("grpc.use_local_subchannel_pool", 1)]) as channel:
            return getattr(database_pb2_grpc.DatabaseServiceStub(channel), method)(
                getattr(database_pb2, method + "Request")(**fields), timeout=SECONDS_MAX,
                metadata=self._metadata)

    def call(self, method, **fields):
        """Retries while the node is not ready for the request."""
        def response():
            try:
                return self.call_once(method, **fields)
            except grpc.RpcError as error:
                if reason_of(error) not in ("NO_LEADER", "TOO_STALE", "OVERLOADED"):
                    raise
                return None
        return until(response, f"a response to {method}", self._node)

    def refusal(self, method, **fields):
        """Returns the reason of a call that must fail."""
        with pytest.raises(grpc.RpcError) as failure:
            self.call(method, **fields)
        return reason_of(failure.value)

    def open(self, name, **options):
        return self.call("Keyspace", open={"name": name, "create_if_missing": True,
                                           "options": options}).keyspaces[0].id

    def read(self, *spans):
        return self.call("Read", queries=[{"span": span} for span in spans])

    def commit(self, keyspace, *mutations, read_sets=()):
        return self.call("Commit", read_sets=read_sets, may_apply_twice=True,
                         mutations=[{"keyspace": keyspace, **each} for each in mutations]).revision

    def changes(self, keyspace, revision, cluster_id=0):
        changes = []
        while True:
            page = self.call("Changes", span=everything_in(keyspace), after_revision=revision,
                             cluster_id=cluster_id)
            changes += page.changes
            revision = page.revision
            if not page.has_more:
                return changes


def write_round(calls, number):
    counters, visits = (calls.open(name, **options) for name, options in OPTIONS.items())
    calls.commit(visits, {"put": {"key": b"brief%d" % number}, "expire_after_ms": 1},
                 {"put": {"key": b"lasting%d" % number, "value": b"v"}},
                 {"put": {"key": b"permanent", "value": b"%d" % number}, "never_expires": True},
                 {"add": {"key": b"total", "delta": 1}})
    brief = {"keyspace": visits, "prefix": b"brief"}
    until(lambda: calls.read(brief).results[0].count == 0, "the expiry")
    calls.commit(counters, {"add": {"key": b"hits", "delta": 5}},
                 {"append": {"key": b"log", "value": b"%d," % number}},
                 {"put": {"key": b"x1"}}, {"delete_range": {"start": b"x", "to_last_key": True}},
                 read_sets=[calls.read(everything_in(counters), brief).read_set])
    dropped = calls.open(b"dropped")
    calls.commit(dropped, {"put": {"key": b"gone"}})
    calls.call("Keyspace", drop=dropped)


def read_rounds(calls, count):
    """Checks that the node has so many rounds. Returns the keyspaces, and a read of all keys."""
    listed = calls.call("Keyspace", list={})
    assert listed.database.keep_changes_for_ms == LONG_MS
    counters, visits = keyspaces = listed.keyspaces
    assert [each.id.name for each in keyspaces] == list(OPTIONS)
    assert counters.options.compression == database_pb2.KeyspaceOptions.COMPRESSION_ZSTD
    assert visits.options.expire_after_ms == LONG_MS
    read = calls.read(everything_in(counters.id), everything_in(visits.id))
    assert [{entry.key: (entry.value, entry.expires_at_ms > LONG_MS) for entry in result.entries}
            for result in read.results] == [
        {b"hits": (b"%d" % (5 * count), False),
         b"log": (b"".join(b"%d," % number for number in range(count)), False)},
        {**{b"lasting%d" % number: (b"v", True) for number in range(count)},
         b"permanent": (b"%d" % (count - 1), False), b"total": (b"%d" % count, True)}]
    return [each.id for each in keyspaces], read


class DatabaseSample:
    """Writes one round through a node, and remembers what its clients then see. `earlier` is the
    sample of the previous round."""

    def __init__(self, node, earlier=None):
        calls = DatabaseCalls(node)
        calls.call("Keyspace", configure={"keep_changes_for_ms": LONG_MS})
        self.start = earlier.start if earlier else calls.read().point
        self.rounds = earlier.rounds + 1 if earlier else 1
        write_round(calls, self.rounds - 1)
        self._keyspaces, self._read = read_rounds(calls, self.rounds)
        self._changes = self._read_changes(calls)
        assert list(map(len, self._changes)) == [4 * self.rounds] * 2

    def _read_changes(self, calls):
        return [calls.changes(keyspace, self.start.revision, self.start.cluster_id)
                for keyspace in self._keyspaces]

    def _check_keys(self, calls):
        keyspaces, read = read_rounds(calls, self.rounds)
        assert (keyspaces, list(read.results)) == (self._keyspaces, list(self._read.results))
        return read.point

    def check_member(self, node):
        """In the same cluster, transactions and followers continue."""
        calls = DatabaseCalls(node)
        self._check_keys(calls)
        assert self._read_changes(calls) == self._changes
        calls.call("Commit", read_sets=[self._read.read_set])

    def check_new_cluster(self, node):
        """After a restore or a recovery, they must start again. Writes another round."""
        calls = DatabaseCalls(node)
        point, old = self._check_keys(calls), self._read.point
        assert calls.refusal("Commit", read_sets=[self._read.read_set]) == "CONFLICT"
        write_round(calls, self.rounds)
        read_rounds(calls, self.rounds + 1)
        for keyspace in self._keyspaces:
            assert len(calls.changes(keyspace, point.revision, point.cluster_id)) == 4
            for cluster_id in old.cluster_id, 0:
                assert calls.refusal("Changes", span=everything_in(keyspace), cluster_id=cluster_id,
                                     after_revision=old.revision) == "CHANGES_LOST"
