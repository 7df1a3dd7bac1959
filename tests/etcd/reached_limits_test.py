# SPDX-License-Identifier: Apache-2.0
"""Limits that only a whole node has. Each gets a reply and a count, and the node recovers."""
import os
import socket
from collections.abc import Iterator

import grpc
import pytest

from etcd import rpc_pb2
from firn.v1 import kv_pb2
from scrape import expected_limit, fetch, times_reached
from servers import Firn
from waiting import SECONDS_MAX, until

KV, STORAGE = "/firn.v1.KVService/", "/firn.v1.StorageService/"
MIB = 1 << 20


@pytest.fixture(name="node")
def _node() -> Iterator[Firn]:
    with Firn(tick="10ms", value_max=MIB, batch_max=MIB, durability="process") as node:
        yield node


def connect(node: Firn, path: str) -> grpc.Channel:
    """The window stays small, so that a stream which is not read stalls."""
    return grpc.insecure_channel(node.addresses["client" if path.startswith("/firn") else "etcd"],
                                 options=[("grpc.http2.bdp_probe", 0)])


def refusals(node: Firn, path: str, request=None, calls: int = 1) -> str:
    """Makes the calls at once, and returns the messages of those that fail."""
    message = request.SerializeToString() if request else b""
    with connect(node, path) as channel:
        started = [channel.unary_unary(path).future(message, SECONDS_MAX) for _ in range(calls)]
        return "\n".join({call.details() for call in started if call.exception()})


def fill(node: Firn, count: int) -> None:
    for number in range(count):
        assert not refusals(node, KV + "Put", kv_pb2.PutRequest(key=b"%d" % number, value=os.urandom(MIB)))


def test_only_a_limit_that_is_reached_is_logged(node: Firn) -> None:
    fill(node, 2)
    with expected_limit(node, "response_size"):
        assert "split the request" in refusals(node, KV + "MultiGet", kv_pb2.MultiGetRequest(keys=[b"0", b"1"]))
    node.await_log('warning limit reached limit=response_size times=1 advice="ask for fewer keys"')
    assert node.log().count("limit reached") == 1


def test_sizes(node: Firn) -> None:
    with expected_limit(node, "key_size"):
        assert "exceeds the limit" in refusals(node, KV + "Put", kv_pb2.PutRequest(key=bytes(65_537)))
    with expected_limit(node, "write_size"):
        assert "exceeds the limit" in refusals(node, KV + "Put", kv_pb2.PutRequest(key=b"k", value=bytes(MIB + 1)))
    with expected_limit(node, "write_size"):
        assert "too large" in refusals(node, "/etcdserverpb.KV/Put", rpc_pb2.PutRequest(key=b"k", value=bytes(1_600_000)))
    with expected_limit(node, "anonymous_size"):
        assert "send less" in refusals(node, "/etcdserverpb.Auth/Authenticate",
                                       rpc_pb2.AuthenticateRequest(name="n" * 20_000))


def test_alarms(node: Firn) -> None:
    def change(action: str, member: int) -> str:
        return refusals(node, "/etcdserverpb.Maintenance/Alarm",
                        rpc_pb2.AlarmRequest(action=action, memberID=member, alarm="NOSPACE"))

    assert not any(change("ACTIVATE", member) for member in range(1, 129))
    with expected_limit(node, "alarms"):
        assert "too many active alarms" in change("ACTIVATE", 129)
    assert not change("DEACTIVATE", 1) and not change("ACTIVATE", 129)


def test_queues_for_storage(node: Firn) -> None:
    def is_refused(method: str) -> bool:
        puts = [{"put": {"key": os.urandom(8)}} for _ in range(10_000)]
        assert not refusals(node, KV + "BatchWrite", kv_pb2.BatchWriteRequest(operations=puts))
        return "are queued" in refusals(node, STORAGE + method, calls=200)

    with expected_limit(node, "estimate_queue"):
        until(lambda: is_refused("GetSpaceUsage"), "a refused estimate", node)
    with expected_limit(node, "maintenance_queue"):
        until(lambda: is_refused("FlushMemTable"), "a refused flush", node)
    assert not refusals(node, STORAGE + "GetSpaceUsage") and not refusals(node, STORAGE + "FlushMemTable")


def test_backups(node: Firn) -> None:
    fill(node, 12)
    with connect(node, STORAGE) as channel:
        backup = channel.unary_stream(STORAGE + "Backup")
        running = [backup(b"", SECONDS_MAX) for _ in range(4)]
        for each in running:
            next(each)
        with expected_limit(node, "backups"), pytest.raises(grpc.RpcError, match="too many backups"):
            next(backup(b"", SECONDS_MAX))
        assert list(running[0]) and list(backup(b"", SECONDS_MAX))


def test_probes(node: Firn) -> None:
    def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
        return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload

    def overflows() -> bool:
        """Rendering the metrics is much slower than reading a request, but only usually."""
        with socket.create_connection((host, int(port)), SECONDS_MAX) as scraper:
            scraper.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"")
                            + b"".join(frame(1, 5, stream, get) for stream in range(1, 4_000, 2))
                            + frame(6, 0, 0, b"pingping"))
            received = b""
            while b"pingping" not in received and (more := scraper.recv(65_536)):
                received += more
        until(lambda: fetch(node.address, "/metrics")[0] == 200, "an answered scrape", node)
        return times_reached(node, "monitoring_queue") > 0

    get = b"\x82\x86\x01\x01h\x04\x08/metrics"  # In HPACK.
    host, port = node.address.split(":")
    with expected_limit(node, "monitoring_queue"):
        until(overflows, "a refused scrape", node)
