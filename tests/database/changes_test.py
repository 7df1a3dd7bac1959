# SPDX-License-Identifier: Apache-2.0
"""Following changes on one node."""
import concurrent.futures

from database_client import DEFAULT, HOUR_MS, delete, key, prefix, put, refused
from firn.v1 import database_pb2
from wire import fill


def test_changes_repeat_the_mutations_in_pages(db):
    space = db.open(b"space")
    revision = db.keep_changes()
    mutations = [put(b"a", never_expires=True), put(b"", b"", space, expires_at_ms=2**60),
                 {"keyspace": space, "add": {"key": b"n", "delta": -2**63}, "never_expires": True},
                 {"keyspace": space, "append": {"key": b"t", "value": b"x"}, "expire_after_ms": 9},
                 delete(b"a"), {"keyspace": DEFAULT, "delete_range": {"to_last_key": True}}]
    db.commit(*mutations)
    for mutation in mutations:
        page = db.call("Changes", all_keyspaces=True, after_revision=revision, limit=1)
        change, = page.changes
        assert change.mutation == fill(database_pb2.Mutation(), mutation)
        assert change.ends_commit == (mutation is mutations[-1]) != page.has_more
        revision = page.revision


def test_poll_ends_only_for_its_span(db):
    space = db.open(b"space")
    revision = db.keep_changes()
    one, many, named = (db.poll(span, revision)
                        for span in (key(b"k"), prefix(b"p/"), prefix(b"", space)))
    db.commit(put(b"k\0"), put(b"p0"))
    db.call("Put", key=b"k")
    assert one.result().changes[0].mutation.put.key == b"k"
    db.call("DeleteRange", start=b"a", end=b"z")
    assert many.result().changes[0].mutation.delete_range.end == b"p0"
    db.call("Keyspace", drop=space)
    assert named.result().changes[0].drops_keyspace
    with refused("KEYSPACE_NOT_FOUND"):
        db.call("Changes", span=prefix(b"", space), after_revision=named.result().revision)


def test_followers_beside_a_busy_writer_miss_nothing(db):
    def follow(name, revision):
        seen = []
        while len(seen) < 100:
            page = db.call("Changes", span=key(name), after_revision=revision, wait_ms=HOUR_MS)
            assert page.changes
            seen += [change.revision for change in page.changes]
            revision = page.revision
        return seen

    names, first = [b"%d" % number for number in range(8)], db.keep_changes()
    with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
        followers = [pool.submit(follow, name, first) for name in names]
        written = [db.commit(put(name)) for name in names * 100]
        assert [each.result() for each in followers] == [written[i::8] for i in range(8)]


def test_lost_changes_are_reported(db):
    db.commit(put(b"k"))
    revision = db.keep_changes()
    for text, fields in {"are not kept": {}, "history": {"after_revision": 2**64 - 1},
                         "another cluster": {"after_revision": revision, "cluster_id": 1}}.items():
        with refused("CHANGES_LOST", text):
            db.call("Changes", span=prefix(), **fields)
    kept = db.call("Keyspace", configure={"keep_changes_at_least_ms": 1}).database
    assert kept.keep_changes_for_ms == HOUR_MS
    poll = db.poll(prefix(), revision)
    db.call("Keyspace", configure={"keep_changes_for_ms": 0})
    with refused("CHANGES_LOST", "keeps no changes"):
        poll.result()


def test_shutdown_ends_polls(db):
    poll = db.poll(prefix(), db.keep_changes())
    assert db.node.stop() == 0 and "drain timed out" not in db.node.log()
    with refused("DRAINING"):
        poll.result()
