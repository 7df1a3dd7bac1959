# SPDX-License-Identifier: Apache-2.0
"""Reads, commits, snapshots, keyspaces and expiry on one node."""
import itertools
import pathlib
import time

from database_client import (ALWAYS, COUNT, DEFAULT, ESTIMATE, HOUR_MS, IF_REST, KEYS, MARK, Client,
                             delete, key, keys_of, prefix, put, refused)
from firn.v1 import database_pb2, kv_pb2, kv_pb2_grpc
from program import run
from waiting import until
from wire import fill

ALL = {"to_last_key": True}


def test_commit_conflicts_only_with_changes_to_what_it_read(db):
    db.commit(put(b"a/1"), put(b"a/2"))
    for change in put(b"a/1"), put(b"a/3"), delete(b"a/2"), put(b"absent"):
        read = db.read(prefix(b"a/"), key(b"absent"))
        db.commit(put(b"other"))
        db.commit(after=read)
        db.commit(change)
        with refused("CONFLICT"):
            db.commit(put(b"lost"), after=read)
    assert not db.keys(key(b"lost"))


def test_only_the_log_refuses_a_commit(db):
    space, session = db.open(b"space"), db.call("OpenSession").session
    first, second = ({"session": session, "sequence": number} for number in (1, 2))
    read = db.read(key(b"k", space))
    revision = db.commit(put(b"k", keyspace=space), after=read, request_id=first)
    read.read_set.point.cluster_id += 1
    for _ in range(2):
        db.call("Keyspace", drop=space, request_id=second)
    assert db.commit(put(b"k", keyspace=space), after=read, request_id=first) == revision
    del read.read_set.checks[:]
    with refused("CONFLICT"):
        db.commit(after=read)


def test_keys_and_ranges_return_the_same_entries_from_memory_and_disk(db):
    space = db.open(b"space", expire_after_ms=HOUR_MS)
    add = {"keyspace": space, "add": {"key": b"sum", "delta": -2}}
    db.commit(put(b"", keyspace=space, never_expires=True), put(b"large", bytes(99_000), space),
              put(b"late", keyspace=space, expire_after_ms=2**64 - 1), add, add)
    entries = list(db.read(prefix(b"", space)).results[0].entries)
    assert entries[3].value == b"-4"
    assert [entry.expires_at_ms > 0 for entry in entries] == [False, True, True, True]
    for _ in range(2):
        for copies in 1, 10:
            read = db.read(*[key(entry.key, space) for entry in entries] * copies)
            assert [result.entries[0] for result in read.results] == entries * copies
        run("flush", "--endpoints", db.node.addresses["client"])


def worker_runs(db: Client) -> int:
    """Returns how often the node's workers have gone to sleep."""
    threads = [path.read_text() for path in pathlib.Path(f"/proc/{db.node.pid}/task").glob("*/status")]
    return sum(int(status.split("\nvoluntary_ctxt_switches:")[1].split()[0])
               for status in threads if "firn-worker" in status)


def test_loop_answers_a_batch_of_cached_keys_as_a_worker_does(db: Client) -> None:
    space = db.open(b"space")
    names = [b"empty", b"long", b"absent"]
    for where in space, DEFAULT:
        db.commit(put(b"empty", b"", where), put(b"long", bytes(200), where))
    queries = [{"span": key(name, where), "content": content} for name, where, content
               in itertools.product(names, (space, DEFAULT), (0, KEYS, COUNT))]
    # These two are too long for the loop.
    read, got = db.call("Read", queries=queries * 15), db.call("MultiGet", keys=names * 90)
    runs, rounds = worker_runs(db), 10
    for _ in range(rounds):
        short = db.call("Read", queries=queries)
        assert list(short.results) * 15 == list(read.results)
        assert list(short.read_set.checks) * 15 == list(read.read_set.checks)
        assert list(db.call("MultiGet", keys=names * 30).results) * 3 == list(got.results)
    assert worker_runs(db) - runs < rounds


def test_pages_and_their_checks_cover_each_key_once(db):
    keys = [b"a", b"a\0", b"b", b"c", b"\xff\xf2"]
    for space in db.open(b"space"), DEFAULT:
        db.commit(*(put(name, keyspace=space) for name in keys))
        for reverse, (limit, size) in itertools.product((False, True), ((2, 0), (0, 1), (0, 70))):
            query = fill(database_pb2.Query(), {"span": prefix(b"", space), "reverse": reverse,
                                                "limit": limit, "content": KEYS})
            found = []
            while query.span.HasField("keyspace"):
                read = db.call("Read", queries=[query], allow_partial=True, page_bytes=size)
                db.commit(after=read)
                assert read.results[0].count <= 2
                found += keys_of(read.results[0])
                query.span.CopyFrom(read.results[0].rest)
            assert found == sorted(keys, reverse=reverse)
    read = db.read(key(b"a"), key(b"b"), prefix(b"c"), allow_partial=True, page_bytes=1)
    assert (read.results[1].rest.key, read.results[2].rest.prefix) == (b"b", b"c")
    assert len(read.read_set.checks) == 1
    read = db.call("Read", queries=[{"span": prefix(), "content": c} for c in (COUNT, ESTIMATE)])
    assert read.results[0].count == 5 and not read.results[0].entries and read.results[1].bytes
    assert len(read.read_set.checks) == 1


def test_snapshot_keeps_its_state_until_it_is_released(db):
    space = db.open(b"space")
    db.commit(put(b"k", keyspace=space))
    assert not db.read(prefix(), open_snapshot=IF_REST).snapshot
    first, second = (db.read(open_snapshot=ALWAYS).snapshot for _ in range(2))
    db.call("Keyspace", drop=space)
    db.commit(release_snapshots=[first, b"ignored"])
    assert (db.names(), db.names(snapshot=second)) == ([], [b"space"])
    assert db.keys(key(b"k", space), snapshot=second, release_snapshots=[second]) == [b"k"]
    for token in first, second, db.read(open_snapshot=ALWAYS).snapshot + b"root":
        with refused("SNAPSHOT_LOST"):
            db.read(snapshot=token)


def test_keyspace_is_reached_only_by_its_name_and_number(db):
    old, other = db.open(b"space"), db.open(b"other")
    db.commit(put(b"k", keyspace=other))
    db.call("Keyspace", drop=old)
    assert db.open(b"space") != old and db.names(after_name=b"other") == [b"space"]
    db.call("DeleteRange", end=b"\xff" * 4)
    assert db.keys(key(b"k", other)) and not db.call("Scan").entries
    assert db.call("Estimate", start=MARK, end=MARK + b"\xff").keys == 0
    for wrong in old, {**other, "name": b"space"}:
        with refused("KEYSPACE_NOT_FOUND"):
            db.read(key(b"k", wrong))
        with refused("KEYSPACE_NOT_FOUND"):
            db.commit(put(b"k", keyspace=wrong))
    stored = MARK + other["number"].to_bytes(4, "big") + b"k"
    for method, fields in (("Get", {"key": stored}), ("MultiGet", {"keys": [stored]}),
                           ("Read", {"queries": [{"span": key(stored)}]})):
        with refused("INVALID_ARGUMENT", "reserved for keyspaces"):
            db.call(method, **fields)


def test_no_read_returns_an_expired_key_of_a_quiet_node(db):
    stream = kv_pb2_grpc.KVServiceStub(db.channel).ScanStream
    db.commit(put(b"a"), put(b"b"))
    readers = [
        lambda **how: db.call("Get", key=b"k", **how).found,
        lambda **how: db.call("MultiGet", keys=[b"k"], **how).results[0].found,
        lambda **how: db.call("Scan", start=b"k", **how).entries,
        lambda **how: b"k" in keys_of(
            db.call("Scan", page_token=db.call("Scan", limit=1, **how).next_page_token)),
        lambda **how: any(page.entries for page in stream(kv_pb2.ScanRequest(start=b"k", **how))),
        lambda **how: db.keys(key(b"k"), **how),
        lambda **how: db.keys(prefix(b"k"), snapshot=db.read(open_snapshot=ALWAYS, **how).snapshot)]
    for finds, consistency in itertools.product(readers, ({}, {"stale": {}})):
        db.commit(put(b"k", expire_after_ms=HOUR_MS))
        assert finds(consistency=consistency)
        db.commit(put(b"k", expire_after_ms=1))
        expired = time.time() + 0.02
        until(lambda: time.time() > expired, "the expiry", interval=0.005)
        assert not finds(consistency=consistency)


def messages_in(message):
    yield message
    for field, value in message.ListFields():
        if field.message_type:
            for inner in value if field.is_repeated else [value]:
                yield from messages_in(inner)


def test_invalid_requests_are_refused_with_their_cause(db):
    named = {"name": b"a", "number": 1}
    for text, span in {
            "query 1: no keyspace": {"key": b"k"}, "no keys": {"keyspace": DEFAULT},
            "is empty": key(b""), "is reserved": key(b"\xff" * 4),
            "no end": {"keyspace": DEFAULT, "range": {"to_last_key": False}},
            "ends before": {"keyspace": DEFAULT, "range": {"start": b"b", "end": b""}},
            "malformed keyspace": key(b"k", {"number": 1}),
            "the name and the number": key(b"k", {"name": b"a", "number": 2**32 - 1}),
            "two names": key(b"k", {**named, "name": b"b"}),
            "limit of 65524": key(bytes(65_525), named),
            "limit of 1024": key(b"k", {"name": bytes(1025), "number": 2})}.items():
        with refused("INVALID_ARGUMENT", text):
            db.read(key(b"k", named), span)
    for text, mutation in {
            "mutation 0: no keyspace": {"delete_range": ALL}, "no operation": {"keyspace": DEFAULT},
            "is 0": put(b"k", expire_after_ms=0), "is false": put(b"k", never_expires=False),
            "only a put": {"keyspace": DEFAULT, "add": {"key": b"k"}, "expires_at_ms": 1}}.items():
        with refused("INVALID_ARGUMENT", text):
            db.commit(mutation)
    for text, method, fields in (
            ("request_id", "Commit", {"mutations": [put(b"k")]}),
            ("no point", "Commit", {"read_sets": [{}]}), ("no scope", "Changes", {}),
            ("no action", "Keyspace", {}), ("default keyspace", "Keyspace", {"drop": DEFAULT}),
            ("open_snapshot is 9", "Read", {"open_snapshot": 9}), ("id is 0", "Read", {"hold": {}}),
            ("all bits set", "Read", {"hold": {"id": 2**64 - 1}}),
            ("linearizable", "Read", {"hold": {"id": 1, "spans": [key(b"k")]}, "snapshot": b"s"})):
        with refused("INVALID_ARGUMENT", text):
            db.call(method, **fields)
    for method, fields in {
            "Read": {"queries": [{"span": key(b"k")}], "consistency": {"stale": {}}},
            "Commit": {"mutations": [put(b"k")], "may_apply_twice": True},
            "Changes": {"span": {"keyspace": DEFAULT, "range": ALL}},
            "Keyspace": {"open": {"name": b"a", "options": {}}}}.items():
        request = fill(getattr(database_pb2, method + "Request")(), fields)
        for message in list(messages_in(request)):
            message.MergeFromString(b"\xf8\x01\x01")
            with refused("INVALID_ARGUMENT", f"{message.DESCRIPTOR.full_name} has field 31"):
                db.call(method, request)
            message.DiscardUnknownFields()
