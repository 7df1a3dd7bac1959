# SPDX-License-Identifier: Apache-2.0
"""The cluster level, holds, snapshots and polls across members."""
import socket

from database_client import ALWAYS, Client, key, prefix, put, refused
from firn.v1 import cluster_pb2
from servers import FirnWithStubs
from waiting import until

RAISED = "every member supports transactions"


def test_only_writes_raise_the_level_and_none_fails_for_another(tmp_path):
    with FirnWithStubs(tmp_path) as node, Client(node) as db:
        node.put(b"k", b"v")
        read = db.read(key(b"k"), open_snapshot=ALWAYS, hold={"id": 1}, release_hold_id=2)
        assert not db.names()
        db.call("Keyspace", configure={"keep_changes_for_ms": 0})
        for action in {"open": {"name": b"a"}}, {"drop": {"name": b"a", "number": 1}}:
            with refused("KEYSPACE_NOT_FOUND"):
                db.call("Keyspace", **action)
        assert RAISED not in node.log()
        calls = [db.start(method, **fields) for method, fields in [
            ("Commit", {"read_sets": [read.read_set]}), ("DeleteRange", {"end": b"b"})] * 20]
        assert all(call.result().revision for call in calls)
        node.await_log(RAISED)


def test_refusal_names_the_member_that_keeps_the_level_down(tmp_path):
    with FirnWithStubs(tmp_path) as node, Client(node) as db, socket.socket() as silent:
        node.put(b"k", b"v")
        silent.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        node.cluster.AddMember(cluster_pb2.AddMemberRequest(
            directory_id="0123456789abcdef", peer_address=address, client_address=address))
        for call in (db.commit, db.keep_changes, lambda: db.open(b"a"),
                     lambda: db.read(hold={"id": 1, "spans": [prefix()]})):
            with refused("REFUSED", "needs cluster level 7, but member 2 is unreachable"):
                call()
        assert db.keys(prefix()) == [b"k"]


def test_snapshot_survives_its_leader_and_a_member_without_quorum_ends_its_polls(members):
    leader, second, third = members
    space = second.open(b"space")
    poll = third.poll(prefix(b"", space), second.keep_changes())
    assert second.commit(put(b"k", keyspace=space)) == poll.result().changes[0].revision
    read = second.read(key(b"k", space), open_snapshot=ALWAYS)
    assert third.keys(key(b"k", space), snapshot=read.snapshot) == [b"k"]
    leader.node.kill()
    until(lambda: not third.start("Commit", read_sets=[read.read_set]).exception(), "a commit")
    poll = second.poll(prefix(), read.point.revision)
    third.node.kill()
    with refused("NO_LEADER"):
        poll.result()
    assert second.keys(key(b"k", space), snapshot=read.snapshot, hold={"id": 1}) == [b"k"]


def test_holder_commits_before_other_writers_and_the_next_holder_reads_that(members):
    leader, second, third = members
    space = leader.open(b"space")
    span = key(b"k", space)
    read = second.read(span, hold={"id": 1, "spans": [span], "timeout_ms": 5000})
    request = {"queries": [{"span": span}], "hold": {"id": 2, "spans": [span]}}
    for writer in (leader, second):
        queued = third.start("Read", **request)
        with refused("OVERLOADED", "a transaction holds its keys"):
            writer.commit(put(b"k", b"other", space))
        with refused("OVERLOADED", "hold these keys"):  # Only a live client stays in the queue.
            queued.result()
        third.read(hold={"id": 1, "timeout_ms": 5000})
    queued = third.start("Read", **request)
    second.commit(put(b"k", b"first", space), after=read, hold_id=1)
    assert queued.result().results[0].entries[0].value == b"first"


def test_hold_ends_with_its_release_or_a_failed_call_and_needs_the_right_name(db):
    space = db.open(b"space")
    hold = {"spans": [prefix()], "timeout_ms": 5000}
    db.read(hold={"id": 1, **hold})
    db.read(release_hold_id=1)
    db.commit(put(b"k"))
    wrong = key(b"k", {**space, "name": b"wrong"})
    with refused("KEYSPACE_NOT_FOUND"):
        db.read(wrong, hold={"id": 2, **hold})
    db.read(hold={"id": 4, **hold, "spans": [key(b"k", space)]})
    with refused("INVALID_ARGUMENT"):
        db.commit(put(b""), hold_id=4)
    db.read(hold={"id": 3, **hold, "spans": [wrong]})
    db.commit(put(b"k"), put(b"k", keyspace=space))
