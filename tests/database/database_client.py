# SPDX-License-Identifier: Apache-2.0
"""Calls DatabaseService and KVService with requests that are given as dictionaries."""
import contextlib
import functools

import grpc
import pytest
from google.protobuf.message import Message

from firn.v1 import cluster_pb2, cluster_pb2_grpc, database_pb2, kv_pb2
from waiting import SECONDS_MAX
from wire import fill

DEFAULT = {}
MARK = bytes.fromhex("fff1524ea73c9be4")
HOUR_MS = 3_600_000
KEYS, COUNT, ESTIMATE = 1, 2, 3
ALWAYS, IF_REST = 1, 2


def key(name, keyspace=DEFAULT):
    return {"keyspace": keyspace, "key": name}


def prefix(start=b"", keyspace=DEFAULT):
    return {"keyspace": keyspace, "prefix": start}


def put(name, value=b"v", keyspace=DEFAULT, **expiry):
    return {"keyspace": keyspace, "put": {"key": name, "value": value}, **expiry}


def delete(name, keyspace=DEFAULT):
    return {"keyspace": keyspace, "delete": {"key": name}}


def keys_of(result):
    return [entry.key for entry in result.entries]


def status_of(db):
    return cluster_pb2_grpc.ClusterServiceStub(db.channel).GetStatus(cluster_pb2.GetStatusRequest())


def reason_of(error):
    return dict(error.trailing_metadata()).get("firn-reason", error.code().name)


def codes_of(error):
    """Returns the cause and the effect without their prefixes. Every failure has them (I-S18)."""
    trailers = dict(error.trailing_metadata())
    return (trailers["firn-cause"].removeprefix("CAUSE_"),
            trailers["firn-effect"].removeprefix("EFFECT_"))


def parse_exactly(kind: type[Message], encoded: bytes) -> Message:
    """The server encodes records itself, and must produce the bytes of the generated code."""
    response = kind.FromString(encoded)
    assert response.SerializeToString() == encoded
    return response


@contextlib.contextmanager
def refused(reason, text=""):
    with pytest.raises(grpc.RpcError) as raised:
        yield
    assert reason_of(raised.value) == reason and text in raised.value.details(), raised.value
    assert all(codes_of(raised.value))


class Client(contextlib.ExitStack):
    def __init__(self, node, token=""):
        super().__init__()
        self.node = node
        self._metadata = [("token", token)] if token else []
        self.channel = self.enter_context(grpc.insecure_channel(node.addresses["client"], [
            ("grpc.use_local_subchannel_pool", 1), ("grpc.max_receive_message_length", -1)]))

    def start(self, method, request=None, **fields):
        """Returns a future."""
        module = database_pb2 if hasattr(database_pb2, method + "Request") else kv_pb2
        service, = module.DESCRIPTOR.services_by_name
        request = fill(request or getattr(module, method + "Request")(), fields)
        parse = functools.partial(parse_exactly, getattr(module, method + "Response"))
        return self.channel.unary_unary(f"/firn.v1.{service}/{method}", None, parse).future(
            request.SerializeToString(), SECONDS_MAX, self._metadata)

    def call(self, method, request=None, **fields):
        return self.start(method, request, **fields).result()

    def exchange(self, metadata=(), **fields):
        """Returns the call, which yields its responses."""
        request = fill(database_pb2.ExchangeRequest(), fields)
        return self.channel.unary_stream(
            "/firn.v1.DatabaseService/Exchange", None, database_pb2.ExchangeResponse.FromString)(
                request.SerializeToString(), SECONDS_MAX, [*self._metadata, *metadata])

    def follow(self, **fields):
        """Returns the call, which yields its responses."""
        request = fill(database_pb2.ChangesRequest(), fields)
        parse = functools.partial(parse_exactly, database_pb2.ChangesResponse)
        return self.channel.unary_stream("/firn.v1.DatabaseService/Follow", None, parse)(
            request.SerializeToString(), SECONDS_MAX, self._metadata)

    def read(self, *spans, **fields):
        return self.call("Read", queries=[{"span": span} for span in spans], **fields)

    def keys(self, span, **fields):
        return keys_of(self.read(span, **fields).results[0])

    def commit(self, *mutations, after=None, **fields):
        return self.call("Commit", may_apply_twice=True, mutations=list(mutations),
                         read_sets=[after.read_set] if after else [], **fields).revision

    def open(self, name, **options):
        opened, = self.call("Keyspace", open={"name": name, "create_if_missing": True,
                                              "options": options}).keyspaces
        return {"name": opened.id.name, "number": opened.id.number}

    def names(self, **fields):
        return [each.id.name for each in self.call("Keyspace", list=fields).keyspaces]

    def keep_changes(self):
        """Returns the revision to follow from."""
        self.call("Keyspace", configure={"keep_changes_for_ms": HOUR_MS})
        return self.read().point.revision

    def poll(self, span, revision):
        """Starts a long poll, and lets a short one end behind it."""
        poll = self.start("Changes", span=span, after_revision=revision, wait_ms=HOUR_MS)
        assert not self.call("Changes", span=span, after_revision=revision, wait_ms=1).changes
        return poll
