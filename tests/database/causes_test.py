# SPDX-License-Identifier: Apache-2.0
"""Each layer of a real node gives its failures a cause and an effect, and each limit gives the cause
and the error that the manual names. src/client/calls/testdata/failures.txt has what clients do."""
import contextlib
import pathlib
import re

import grpc
import pytest

import firn
from connection_test import PASSWORD, Node
from database_client import ALWAYS, COUNT, MARK, Client, codes_of, key, prefix, put
from firn.v1 import cluster_pb2, kv_pb2
from scrape import expected_limit
from waiting import SECONDS_MAX

ROOT = pathlib.Path(__file__).resolve().parents[2]
MIB = 1 << 20
GET, LOGIN = "/firn.v1.KVService/Get", "/etcdserverpb.Auth/Authenticate"


@pytest.fixture(name="db")
def _db():
    with Node(value_max=MIB, batch_max=MIB, scan_idle="1h",
              batch_operations_max=10_000) as node, Client(node) as client:
        yield client


def failure_of(call, *arguments, **fields):
    with pytest.raises(grpc.RpcError) as raised:
        call(*arguments, **fields)
    return raised.value


def send(address, path, request=b"", **metadata):
    with grpc.insecure_channel(address) as channel:
        channel.unary_unary(path)(request, SECONDS_MAX, [
            (name.replace("_", "-"), value) for name, value in metadata.items()])


def login(name, password):
    return b"".join(bytes([tag, len(text)]) + text.encode()
                    for tag, text in ((0x0a, name), (0x12, password)))


def documented(limit):
    """Returns the limit's cause, and its exception in Python."""
    limits, errors = ((ROOT / "docs/reference" / page).read_text("utf-8")
                      for page in ("limits.md", "errors.md"))
    cause = re.search(rf"(?m)^\| `{limit}` .*`CAUSE_(\w+)`", limits)[1]
    python = re.search(rf"(?m)^\| `CAUSE_{cause}` (?:\|[^|]*){{3}}\| `(\w+)`", errors)[1]
    return cause, getattr(firn, python)


def test_the_enum_in_cpp_has_the_order_of_the_proto():
    body = re.search(r"(?s)enum class Cause .*?\{(.*?)\}",
                     (ROOT / "src/base/rpc_cause.h").read_text("utf-8"))[1]
    names = [re.sub("(?=[A-Z])", "_", name).upper() for name in re.findall(r"k(\w+)", body)]
    assert [("CAUSE" + name, number) for number, name in enumerate(names)] == kv_pb2.Cause.items()


def test_the_transport_and_the_services_name_causes(db):
    transfer = cluster_pb2.TransferLeadershipRequest(node_id=9).SerializeToString()
    for cause, path, request, metadata in (
            ("UNKNOWN_METHOD", "/firn.v1.KVService/Later", b"", {}),
            ("INVALID_REQUEST", GET, b"\xff", {}),
            ("INVALID_REQUEST", GET, b"", {}),
            ("INVALID_REQUEST", "/grpc.health.v1.Health/Check", b"\x0a\x01x", {}),
            ("RESERVED_KEY", GET, b"\x0a\x04\xff\xff\xff\xff", {}),
            ("OTHER_CLUSTER", GET, b"", {"firn_cluster": "0" * 16}),
            ("UNSUPPORTED", "/firn.v1.DatabaseService/Read", b"\xf8\x07\x01", {}),
            ("USERS_DISABLED", LOGIN, login("ann", "x"), {}),
            ("MEMBERSHIP_REFUSED", "/firn.v1.ClusterService/TransferLeadership", transfer, {})):
        error = failure_of(send, db.node.client, path, request, **metadata)
        assert codes_of(error) == (cause, "NOT_APPLIED"), error


def test_only_the_log_says_never_applied(db):
    space, outdated = db.open(b"space"), db.read(key(b"k"))
    db.commit(put(b"k", bytes(MIB)))
    db.call("Keyspace", drop=space)
    session = db.call("OpenSession").session
    for sequence, (cause, fields) in enumerate((
            ("CONFLICT", {"read_sets": [outdated.read_set]}),
            ("KEYSPACE_NOT_FOUND", {"mutations": [put(b"k", keyspace=space)]}),
            ("RESERVED_KEY", {"mutations": [put(MARK)]}),
            ("WRITE_TOO_LARGE",
             {"mutations": [{"keyspace": {}, "append": {"key": b"k", "value": b"v"}}]})), 1):
        for request in fields, {"mutations": [put(b"valid")]}:  # The ID keeps its result.
            error = failure_of(db.call, "Commit", **request,
                               request_id={"session": session, "sequence": sequence})
            assert codes_of(error) == (cause, "NEVER_APPLIED")
        # Without an ID, an earlier attempt may have been applied, and may have caused the failure.
        assert codes_of(failure_of(db.call, "Commit", may_apply_twice=True, **fields)) == (
            cause, "NOT_APPLIED")
    detail = kv_pb2.ErrorDetail(reason="REFUSED", cause="CAUSE_WRITE_TOO_LARGE",
                                effect="EFFECT_NEVER_APPLIED")
    assert dict(error.trailing_metadata())["grpc-status-details-bin"].endswith(
        detail.SerializeToString())
    assert codes_of(failure_of(db.read, key(b"k", space))) == ("KEYSPACE_NOT_FOUND", "NOT_APPLIED")
    db.call("CloseSession", session=session)
    error = failure_of(db.call, "Put", key=b"k", request_id={"session": session, "sequence": 1})
    assert codes_of(error) == ("SESSION_EXPIRED", "NOT_APPLIED")


def test_users_get_causes_except_on_the_port_of_etcd(db):
    node = db.node
    node.enable_users()
    ann = node.command("etcd token --user ann")
    for cause, path, request, metadata in (
            ("NO_IDENTITY", GET, b"\x0a\x01k", {}),
            ("INVALID_TOKEN", GET, b"\x0a\x01k", {"token": "x"}),
            ("PERMISSION_DENIED", GET, b"\x0a\x01k", {"token": ann}),
            ("LOGIN_FAILED", LOGIN, login("ann", PASSWORD + "x"), {})):
        error = failure_of(send, node.client, path, request, **metadata)
        assert codes_of(error) == (cause, "NOT_APPLIED"), error
    for path, request in (LOGIN, login("root", "x")), (LOGIN, b"\xff"), (GET, b""):
        assert not failure_of(send, node.addresses["etcd"], path, request).trailing_metadata()


def test_limits_give_the_cause_that_the_manual_names(db):
    db.commit(*(put(b"%d" % number) for number in range(10_000)))
    db.commit(put(b"large", bytes(MIB)))
    counted = db.call("Read", queries=[{"span": prefix(), "content": COUNT}] * 11)
    address = db.node.client
    for limit, call in (
            ("key_size", lambda: db.call("Get", key=bytes(70_000))),
            ("key_size", lambda: db.commit(put(bytes(70_000)))),
            ("key_size", lambda: db.open(bytes(2000))),
            ("write_size", lambda: db.commit(put(b"k", bytes(MIB + 1)))),
            ("operations", lambda: db.commit(*[put(b"k")] * 10_001)),
            ("operations", lambda: db.call("MultiGet", keys=[b"k"] * 10_001)),
            ("checked_keys", lambda: db.commit(after=counted)),
            ("response_size", lambda: db.read(*[key(b"large")] * 2)),
            ("request_fields", lambda: send(address, GET, b"\x78\x00" * 600_000)),
            ("message_size", lambda: send(address, GET, bytes(8 * MIB))),
            ("anonymous_size", lambda: send(address, LOGIN, bytes(20_000))),
            ("header_size", lambda: send(address, GET, padding="x" * 20_000))):
        with expected_limit(db.node, limit):
            assert codes_of(failure_of(call)) == (documented(limit)[0], "NOT_APPLIED"), limit


def test_the_library_gives_the_error_that_the_manual_names(db):
    with contextlib.closing(firn.open(db.node.url())) as database:
        with expected_limit(db.node, "write_size"), pytest.raises(documented("write_size")[1]):
            database.put(b"k", bytes(MIB + 1))
    for _ in range(8192 // 256):
        for read in [db.start("Read", open_snapshot=ALWAYS) for _ in range(256)]:
            read.result()
    cause, error = documented("snapshots")
    assert codes_of(failure_of(db.read, open_snapshot=ALWAYS)) == (cause, "NOT_APPLIED")
    assert error is firn.StoreUnavailable
    with contextlib.closing(firn.open(f"firn://{db.node.client}?timeout=2s")) as database:
        with pytest.raises(error):
            database.snapshot()
