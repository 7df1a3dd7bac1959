# SPDX-License-Identifier: Apache-2.0
"""Bytes limit a batch: commits and batches with up to a million operations."""
import os
import pathlib
import re

import grpc
import pytest

import firn
from database_client import COUNT, Client, key, prefix, put, refused, status_of
from firn.v1 import database_pb2, kv_pb2
from scrape import expected_limit
from servers import FirnWithStubs
from users import DENIED, Users
from waiting import SECONDS_MAX, until
from wire import fill

MIB = 1 << 20
MANY = 70_000  # More than an entry has revisions.
PATHS = {"Commit": "/firn.v1.DatabaseService/Commit", "BatchWrite": "/firn.v1.KVService/BatchWrite"}
METHODS = pytest.mark.parametrize("method", PATHS)


def encode(method, **fields):
    """Encoded requests can be concatenated, which is much faster than building their objects."""
    request = database_pb2.CommitRequest() if method == "Commit" else kv_pb2.BatchWriteRequest()
    return fill(request, fields).SerializeToString()


def puts(method, count, start=b"k", value=b"v"):
    """Each key is `start` and seven digits."""
    first = start + b"0000000"
    one = (encode(method, mutations=[put(first, value)]) if method == "Commit" else
           encode(method, operations=[{"put": {"key": first, "value": value}}]))
    pattern = one.replace(b"%", b"%%").replace(b"0000000", b"%07d")
    return b"".join(pattern % number for number in range(count))


def send(db, method, encoded, token="", **fields):
    """Returns the revision."""
    if method == "Commit" and "request_id" not in fields:
        fields["may_apply_twice"] = True
    call = db.channel.unary_unary(PATHS[method], None, kv_pb2.BatchWriteResponse.FromString)
    return call(encoded + encode(method, **fields), SECONDS_MAX,
                [("token", token)] if token else []).revision


def count_of(db, start=b"k"):
    return db.call("Read", queries=[{"span": prefix(start), "content": COUNT}]).results[0].count


def peak_bytes_of(node):
    status = pathlib.Path(f"/proc/{node.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) << 10


@pytest.mark.parametrize("method, entrance", [("Commit", 1), ("BatchWrite", 0)])
def test_16_mib_of_small_operations_are_atomic_and_cause_no_election(start, method, entrance):
    settings = {"tick": "200ms", "memory": "256MiB"}
    members = [start(**settings)]
    members += [start(join=members[0].node.addresses["client"], **settings) for _ in range(2)]
    until(lambda: sum(not each.is_learner for each in status_of(members[0]).members) == 3, "voters")
    db, reader = members[entrance], members[2]
    request_id = {"session": db.call("OpenSession").session, "sequence": 1}
    term = status_of(db).term
    # A commit counts 4 bytes for each put, and a batch 8.
    count, value = 16 * MIB // 20 - 2, b"v" * (8 if method == "Commit" else 4)
    encoded = puts(method, count, value=value)
    ends = [key(b"k%07d" % number) for number in (0, count // 2, count - 1)]

    call = db.channel.unary_unary(PATHS[method], None, kv_pb2.BatchWriteResponse.FromString).future(
        encoded + encode(method, request_id=request_id), SECONDS_MAX)

    def is_visible():
        counts = {result.count for result in reader.read(*ends).results}
        assert len(counts) == 1 and not (call.done() and call.exception()), call.exception()
        return counts == {1}
    until(is_visible, "the batch")
    revision = call.result().revision
    assert reader.read(ends[-1]).results[0].entries[0].revision == revision
    assert count_of(reader) == count
    assert members[1].commit(put(b"after")) > revision
    assert [status_of(each).term for each in members] == [term] * 3
    # As protobuf's objects, the request alone would take more than this.
    peaks = [peak_bytes_of(each.node) for each in members]
    assert os.environ.get("FIRN_SANITIZE") or max(peaks) < 256 * MIB  # Sanitizers take more.


def test_the_library_and_the_grpc_client_have_no_limit_of_their_own(db):
    address, keys = db.node.addresses["client"], [b"%07d" % number for number in range(150_000)]
    with firn.open(f"firn://{address}?timeout={SECONDS_MAX}s") as library, library.batch() as batch:
        for each in keys:
            batch.put(b"library" + each, b"v")
    with firn.SyncClient([address], timeout=SECONDS_MAX) as client:
        client.BatchWrite(operations=[("put", b"client" + each, b"v") for each in keys])
    assert count_of(db, b"library") == count_of(db, b"client") == len(keys)


@METHODS
def test_a_large_batch_applies_once(tmp_path, method):
    with FirnWithStubs(tmp_path) as node, Client(node) as db:
        request_id = {"session": db.call("OpenSession").session, "sequence": 1}
        revision = send(db, method, puts(method, MANY), request_id=request_id)
        db.call("Delete", key=b"k0000000")
        assert send(db, method, puts(method, MANY), request_id=request_id) == revision
        assert count_of(db) == MANY - 1


@pytest.mark.parametrize("method, overhead", [("Commit", 4), ("BatchWrite", 8)])
def test_the_limit_counts_the_bytes_that_the_manual_says(start, method, overhead):
    db = start(batch_max=MIB, value_max=MIB)
    value = bytes(32 - overhead - 8)
    # A commit has a few bytes of its own.
    count = MIB // 32 - (method == "Commit")
    with expected_limit(db.node, "write_size"), refused(
            "INVALID_ARGUMENT", f"exceeds the limit of {MIB}; split it, or raise --batch-max"):
        send(db, method, puts(method, count + 1, value=value))
    with refused("RESOURCE_EXHAUSTED", "--batch-max"):
        send(db, method, puts(method, 4, value=bytes(MIB)))
    assert count_of(db) == 0
    send(db, method, puts(method, count, value=value))
    assert count_of(db) == count


@METHODS
def test_an_explicit_limit_binds_even_at_the_earlier_default(start, method):
    db = start(batch_operations_max=10_000)
    with expected_limit(db.node, "operations"), refused("INVALID_ARGUMENT",
                                                        "or raise --batch-operations-max"):
        send(db, method, puts(method, 10_001))
    send(db, method, puts(method, 10_000))


def test_limits_that_remain_without_the_setting(start):
    db = start(memory="256MiB")
    append = {"keyspace": {}, "append": {"key": b"a"}}
    range_delete = {"keyspace": {}, "delete_range": {"start": b"a", "end": b"b"}}
    for limit, call in (
            ("2097152 mutations", lambda: send(db, "Commit", b"\x12\0" * 2_097_153)),
            ("2097152 operations", lambda: send(db, "BatchWrite", b"\n\0" * 2_097_153)),
            ("100000 appends",
             lambda: send(db, "Commit", encode("Commit", mutations=[append]) * 100_001)),
            ("30000 range deletes",
             lambda: send(db, "Commit", encode("Commit", mutations=[range_delete]) * 30_001)),
            ("10000 keys", lambda: db.call("MultiGet", keys=[b"k"] * 10_001)),
            ("10000 queries", lambda: db.read(*[key(b"k")] * 10_001)),
            ("10000 mutations or released snapshots",
             lambda: db.commit(release_snapshots=[b"x"] * 10_001))):
        with expected_limit(db.node, "operations"), refused("INVALID_ARGUMENT", limit):
            call()


def test_the_last_of_many_mutations_is_checked_like_the_first(db):
    space, many = db.open(b"space"), puts("Commit", 5_000)
    for last, reason, text in (
            (encode("Commit", mutations=[put(b"")]), "INVALID_ARGUMENT", "5000: the key is empty"),
            (b"\x12\2\x78\1", "INVALID_ARGUMENT", "mutation 5000: firn.v1.Mutation has field 15"),
            (b"\x78\1", "INVALID_ARGUMENT", "firn.v1.CommitRequest has field 15"),
            (encode("Commit", mutations=[put(b"k", keyspace=space),
                                         put(b"k", keyspace={**space, "name": b"other"})]),
             "INVALID_ARGUMENT", "mutation 5001: keyspace 1 has two names"),
            (encode("Commit", mutations=[put(b"k", keyspace={**space, "number": 9})]),
             "KEYSPACE_NOT_FOUND", "")):
        with refused(reason, text):
            send(db, "Commit", many + last)
    with refused("INVALID_ARGUMENT", "operation 5000: neither a put nor a delete"):
        send(db, "BatchWrite", puts("BatchWrite", 5_000) + b"\n\0")
    for method, malformed in ("Commit", b"\x12\1\x12"), ("BatchWrite", b"\n\1\n"):
        with pytest.raises(grpc.RpcError, match="the request is not a valid") as raised:
            send(db, method, puts(method, 5_000) + malformed)
        assert raised.value.code() == grpc.StatusCode.INTERNAL
    assert count_of(db) == 0


def test_a_large_transaction_keeps_its_checks_keyspaces_and_order(db):
    spaces = [db.open(name) for name in (b"first", b"a second keyspace with a long name")]
    read = db.read(key(b"read"))
    adds = encode("Commit", mutations=[{"keyspace": space, "add": {"key": b"sum", "delta": 2}}
                                       for space in spaces]) * 3_000
    last = encode("Commit", mutations=[put(b"sum", b"last", spaces[1]), put(b"read")])
    encoded = adds + encode("Commit", read_sets=[read.read_set]) + last
    send(db, "Commit", encoded)
    with refused("CONFLICT"):
        send(db, "Commit", encoded)
    sums = db.read(*(key(b"sum", space) for space in spaces)).results
    assert [result.entries[0].value for result in sums] == [b"6000", b"last"]


@METHODS
def test_each_operation_needs_permission(db, method):
    users = Users(db)
    users.grant("write --prefix k")
    allowed = puts(method, 5_000)
    with refused(DENIED):
        send(db, method, allowed + puts(method, 1, b"x") + allowed, users.tokens[1])
    assert count_of(users.root) == 0
    send(db, method, allowed, users.tokens[1])
    assert count_of(users.root) == 5_000
