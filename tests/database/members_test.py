# SPDX-License-Identifier: Apache-2.0
"""The cluster level, holds, snapshots and polls across members."""
from database_client import ALWAYS, key, prefix, put, refused
from firn.v1 import cluster_pb2
from servers import FirnWithStubs
from waiting import SECONDS_MAX, until


def test_a_new_node_has_its_highest_level_as_soon_as_it_is_ready(tmp_path):
    with FirnWithStubs(tmp_path) as node:
        status = node.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=SECONDS_MAX)
        assert status.cluster_level.level == status.supported_level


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
