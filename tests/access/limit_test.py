# SPDX-License-Identifier: Apache-2.0
"""Tests the limits on a request at and just above their values, over gRPC and JSON.

With FIRN_LIMITS=default the node has its default limits instead of small ones. FIRN_MEMORY_CAP=1
also caps its memory, so that it aborts if it expands what it should refuse. Sanitizers cannot run
under a cap."""
import os
import pathlib
import re
import resource

import grpc
import pytest

from callers import Caller
from guarded import AUTH, KV, OWN_CLUSTER, OWN_KV, Guarded
from methods import METHODS, RULES
from servers import Firn
from wire import fill

KIB, MIB = 1 << 10, 1 << 20
if os.environ.get("FIRN_LIMITS") == "default":
    SETTINGS = {"memory": "128MiB", "batch_operations_max": 10_000}
    VALUE_MAX = BATCH_MAX = 16 * MIB
    BATCH_OPERATIONS_MAX, ETCD_REQUEST_MAX, FIELDS_MAX = 10_000, 1536 * KIB, 500_000
else:
    VALUE_MAX = BATCH_MAX = 512 * KIB
    BATCH_OPERATIONS_MAX, ETCD_REQUEST_MAX, FIELDS_MAX = 1_000, 128 * KIB, 16_384
    SETTINGS = {"memory": "64MiB", "value_max": VALUE_MAX, "batch_max": BATCH_MAX,
                "batch_operations_max": BATCH_OPERATIONS_MAX, "etcd_request_max": ETCD_REQUEST_MAX,
                "request_memory": "8MiB"}
MESSAGE_MAX = 2 * (VALUE_MAX + 64 * KIB) + 512 * KIB
ETCD_MESSAGE_MAX = ETCD_REQUEST_MAX + 512 * KIB
ANONYMOUS_MAX = 16 * KIB
JSON_BODY_MAX = 8 * MIB
HEADROOM = 512 * MIB  # The default request-memory.

NOBODY = Caller()
GZIP = grpc.Compression.Gzip
COMPRESSIONS = pytest.mark.parametrize("compression", (None, GZIP), ids=("plain", "gzip"))
WIRES = pytest.mark.parametrize("wire", ("call", "json"))
UNKNOWN_FIELD = b"\x78\0"  # Number 15, which no request has.


@pytest.fixture(name="guarded", scope="module")
def _guarded():
    with Firn(tick="10ms", http_listen="127.0.0.1:0", **SETTINGS) as node:
        guarded = Guarded([node])
        if os.environ.get("FIRN_MEMORY_CAP"):
            status = pathlib.Path(f"/proc/{node.pid}/status").read_text()
            cap = int(re.search(r"VmData:\s*(\d+)", status)[1]) * KIB + HEADROOM
            resource.prlimit(node.pid, resource.RLIMIT_DATA, (cap, cap))
        yield guarded
        node.check_alive()


def address_of(guarded, path):
    return guarded.etcd if METHODS[path].is_etcds else guarded.own


def send(guarded, path, message, compression=None):
    """Sends serialized bytes as root."""
    return guarded.root.call_raw(address_of(guarded, path), path, message, compression=compression)


def post(caller, guarded, path, body):
    return caller.http(guarded.etcd, "POST", "/v3" + METHODS[path].json_path, body)


def padded(path, fields, size):
    """Returns a message of exactly this size, which ends with one unknown string."""
    message = fill(METHODS[path].request(), fields).SerializeToString()
    length = size - len(message) - 5
    prefix = bytes([0x7a, *(length >> shift & 127 | 128 for shift in (0, 7, 14)), length >> 21])
    return message + prefix + bytes(length)


def is_refused(answer, text):
    return not answer.is_ok and text in answer.text


@COMPRESSIONS
def test_no_method_parses_a_large_message_from_an_unknown_caller(compression, guarded):
    for caller in (NOBODY, Caller("forged.1.00")):
        for path in METHODS:
            answer = caller.call_raw(address_of(guarded, path), path, b"\xff" * (ANONYMOUS_MAX + 1),
                                     compression=compression)
            assert (is_refused(answer, f"larger than {ANONYMOUS_MAX} bytes")
                    if RULES[path] == "everybody" else answer.is_refusal), (path, answer)
    path = OWN_CLUSTER + "GetStatus"
    assert send(guarded, path, padded(path, {}, ANONYMOUS_MAX), compression).is_ok


def test_no_method_parses_a_large_json_body_from_an_unknown_caller(guarded):
    for path, method in METHODS.items():
        if method.json_path:
            answer = post(NOBODY, guarded, path, b"{!".ljust(ANONYMOUS_MAX + 1))
            assert (is_refused(answer, f"larger than {ANONYMOUS_MAX} bytes")
                    if RULES[path] == "everybody" else answer.is_refusal), (path, answer)
    assert post(NOBODY, guarded, AUTH + "AuthStatus", b"{}".ljust(ANONYMOUS_MAX)).is_ok


def test_fields_of_every_method(guarded):
    too_many = f"more than {FIELDS_MAX} fields"
    for path, method in METHODS.items():
        if RULES[path] != "everybody":
            answer = send(guarded, path, UNKNOWN_FIELD * (FIELDS_MAX + 1))
            assert is_refused(answer, too_many), (path, answer)
            if method.json_path:
                answer = post(guarded.root, guarded, path, b"{" + b'"x":0,' * FIELDS_MAX + b'"x":0}')
                assert is_refused(answer, too_many), (path, answer)
    assert send(guarded, KV + "Range", b"\n\1k" + UNKNOWN_FIELD * (FIELDS_MAX - 1)).is_ok
    assert post(guarded.root, guarded, KV + "Range",
                b"{" + b'"x":0,' * (FIELDS_MAX - 1) + b'"key":"aw=="}').is_ok


@COMPRESSIONS
@pytest.mark.parametrize("path, size", [(OWN_KV + "Get", MESSAGE_MAX),
                                        (KV + "Range", ETCD_MESSAGE_MAX)])
def test_message_size(path, size, compression, guarded):
    assert send(guarded, path, padded(path, {"key": b"k"}, size), compression).is_ok
    answer = send(guarded, path, padded(path, {"key": b"k"}, size + 1), compression)
    assert answer.code == "RESOURCE_EXHAUSTED" and str(size) in answer.text


@COMPRESSIONS
def test_a_message_full_of_empty_operations(compression, guarded):
    """Parsing it would take over twenty times its size."""
    batch = b"\n\2\n\0" * (MESSAGE_MAX // 4)
    assert NOBODY.call_raw(guarded.own, OWN_KV + "BatchWrite", batch,
                           compression=compression).code == "UNAUTHENTICATED"
    answer = send(guarded, OWN_KV + "BatchWrite", batch, compression)
    assert answer.code == "INVALID_ARGUMENT" and "operations" in answer.text
    assert is_refused(send(guarded, OWN_KV + "Put", b"\x7a\0" * (MESSAGE_MAX // 2), compression),
                      "fields")
    assert is_refused(send(guarded, KV + "Txn", b"\n\0" * (ETCD_MESSAGE_MAX // 2), compression),
                      "too many operations")


def test_a_json_body_full_of_empty_operations(guarded):
    body = b'{"compare":[' + b"{}," * (ETCD_MESSAGE_MAX // 3) + b"{}]}"
    assert is_refused(post(guarded.root, guarded, KV + "Txn", body), "too many operations")
    inner = b'{"request_txn":{"compare":[' + b",".join([b"{}"] * 128) + b"]}}"
    middle = b'{"request_txn":{"success":[' + b",".join([inner] * 128) + b"]}}"
    body = b'{"success":[' + b",".join([middle] * (FIELDS_MAX // 128**2 + 1)) + b"]}"
    assert is_refused(post(guarded.root, guarded, KV + "Txn", body), "fields")


def test_key_value_and_batch_size(guarded):
    def call(method, **fields):
        return guarded.root.call(guarded.own, OWN_KV + method, fields)

    def batch(size):
        request = METHODS[OWN_KV + "BatchWrite"].request()
        fields = {"operations": [{"put": {"key": b"k", "value": bytes(size - 100)}}]}
        missing = size - fill(request, fields).ByteSize()
        fields["operations"][0]["put"]["value"] += bytes(missing)
        return call("BatchWrite", **fields)

    for limit, attempt in (
            (65_536, lambda size: call("Put", key=b"k" * size)),
            (65_536, lambda size: call("Get", key=b"k" * size)),
            (VALUE_MAX, lambda size: call("Put", key=b"k", value=bytes(size))),
            (VALUE_MAX, lambda size: call("CompareAndSet", key=b"k", value=bytes(size),
                                          new_value=bytes(VALUE_MAX))),
            (BATCH_OPERATIONS_MAX, lambda count: call("MultiGet", keys=[b"absent"] * count)),
            (BATCH_MAX, batch),
            (BATCH_OPERATIONS_MAX, lambda count: call("BatchWrite", operations=[
                {"put": {"key": b"k%d" % i, "value": b"v"}} for i in range(count)]))):
        assert attempt(limit).is_ok
        answer = attempt(limit + 1)
        assert answer.code == "INVALID_ARGUMENT" and f"limit of {limit}" in answer.text


@WIRES
def test_etcd_key_request_and_password_size(wire, guarded):
    def call(path, **fields):
        return getattr(guarded.root, wire)(guarded.etcd, path, fields)

    assert call(KV + "Put", key=b"k" * 65_522).is_ok
    assert is_refused(call(KV + "Put", key=b"k" * 65_523), "at most 65522")
    # The limit includes the command's few bytes of encoding.
    assert call(KV + "Put", key=b"k", value=bytes(ETCD_REQUEST_MAX - 32)).is_ok
    assert is_refused(call(KV + "Put", key=b"k", value=bytes(ETCD_REQUEST_MAX)), "too large")
    assert call(AUTH + "UserChangePassword", name="spare", password="p" * 72).is_ok
    assert is_refused(call(AUTH + "UserChangePassword", name="spare", password="p" * 73), "72")


@WIRES
def test_etcd_operations(wire, guarded):
    read = {"request_range": {"key": b"absent"}}
    for limit, txn in (
            (128, lambda count: {"compare": [{"key": b"absent"}] * count}),
            (128, lambda count: {"success": [read] * count}),
            (128, lambda count: {"compare": [{"key": b"absent"}] * 128, "success": [read] * 128,
                                 "failure": [read] * count}),
            (127, lambda count: {"success": [{"request_txn": {"failure": [read] * count}}]})):
        call = getattr(guarded.root, wire)
        assert call(guarded.etcd, KV + "Txn", txn(limit)).is_ok
        assert is_refused(call(guarded.etcd, KV + "Txn", txn(limit + 1)),
                          "etcdserver: too many operations in txn request")


def test_http_body_and_headers(guarded):
    pages = guarded.nodes[0].addresses["http"]
    # The small budget has no room for the largest body.
    body = b'{"key":"aw=="}'.ljust(2 * MIB if "request_memory" in SETTINGS else JSON_BODY_MAX)
    assert post(guarded.root, guarded, KV + "Range", body).is_ok
    assert NOBODY.http(pages, "GET", "/livez", bytes(4 * KIB)).is_ok
    for address, body_max, header_max in ((guarded.etcd, JSON_BODY_MAX, 32 * KIB),
                                          (pages, 4 * KIB, 8 * KIB)):
        def code(headers):
            own = {"Host": "h", "Accept-Encoding": "identity"}
            return NOBODY.http(address, "GET", "/livez", None, own | headers).code

        assert code({"Content-Length": body_max + 1}) == "413"
        room = header_max - len(
            "GET /livez HTTP/1.1\r\nHost: h\r\nAccept-Encoding: identity\r\nx: \r\n\r\n")
        assert [code({"x": "y" * size}) for size in (room, room + 1)] == ["200", "431"]
        assert [code({f"x{i}": "y" for i in range(count - 2)})
                for count in (100, 101)] == ["200", "431"]


def test_metadata_size(guarded):
    """The refusal gives the size, which includes the headers that grpcio adds."""
    for address in (guarded.own, guarded.etcd):
        def check(size):
            return NOBODY.channel(address).unary_unary("/grpc.health.v1.Health/Check").future(
                b"", metadata=[("x", "y" * size)])

        excess = int(re.search(r"has (\d+) bytes", check(8 * KIB).details())[1]) - 8 * KIB
        assert check(8 * KIB - excess).code() == grpc.StatusCode.OK
        assert check(8 * KIB - excess + 1).code() == grpc.StatusCode.RESOURCE_EXHAUSTED


def test_member_address_size(guarded):
    for size, text in ((255, "directory_id"), (256, "at most 255")):
        address = ":1".rjust(size, "h")
        assert is_refused(guarded.root.call(guarded.own, OWN_CLUSTER + "AddMember", {
            "peer_address": address, "client_address": address}), text)
