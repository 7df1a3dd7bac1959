# SPDX-License-Identifier: Apache-2.0
"""The changes that a member has in memory, and the changes that a Read carries."""
import itertools

from database_client import (ALWAYS, DEFAULT, HOUR_MS, delete, key, keys_of, prefix, put, refused)
from waiting import until

KIB = 1 << 10


def recent(revision, span=None, **fields):
    return {"after_revision": revision, "span": span or prefix(), "accept_recent": True, **fields}


def take(stream, count):
    return list(itertools.islice((each for page in stream for each in page.changes), count))


def test_recent_changes_are_pushed_and_paged_like_kept_ones(start):
    results = []
    for db, keeps in ((start(), False), (start(), True)):
        space = db.open(b"space")
        revision = db.keep_changes() if keeps else db.read().point.revision
        requests = [recent(revision, span) for span in (prefix(b"p/"), prefix(b"", space))]
        streams = [db.follow(**request) for request in requests]
        assert not any(next(stream).has_more for stream in streams)
        db.commit(put(b"p/1", b"x" * 70 * KIB), put(b"k", keyspace=space), put(b"p/2"), delete(b"q"))
        db.call("Put", key=b"p/3", value=b"plain")
        db.commit({"keyspace": DEFAULT, "delete_range": {"start": b"a", "end": b"p/5"}})
        db.call("Keyspace", drop=space)
        pages = [list(db.call("Changes", **request).changes) for request in requests]
        assert [take(stream, len(page)) for stream, page in zip(streams, pages)] == pages
        results.append([[(each.mutation, each.ends_commit, each.drops_keyspace) for each in page]
                        for page in pages])
    assert results[0] == results[1] and [len(page) for page in results[0]] == [4, 2]


def test_a_call_that_accepts_no_recent_changes_gets_none(db):
    revision = db.keep_changes()
    strict, lenient = (db.follow(**recent(revision, accept_recent=each)) for each in (False, True))
    assert next(strict) and next(lenient)
    db.call("Keyspace", configure={"keep_changes_for_ms": 0})
    revision = db.commit(put(b"k"))
    with refused("CHANGES_LOST", "keeps no changes"):
        take(strict, 1)
    with refused("CHANGES_LOST", "are not kept"):
        take(lenient, 1)
    with refused("CHANGES_LOST", "keeps no changes"):
        db.call("Changes", **recent(revision, accept_recent=False))


def test_a_read_carries_the_changes_up_to_its_point(members):
    leader, _, db = members
    space = leader.open(b"space")
    revision = db.read().point.revision
    written = leader.commit(put(b"k", keyspace=space, expire_after_ms=HOUR_MS))
    leader.commit(put(b"other"))
    hold = {"id": 1, "spans": [key(b"other")]}
    for after, fields in itertools.product((revision, written),
                                           ({}, {"open_snapshot": ALWAYS}, {"hold": hold})):
        request = {"queries": [{"span": key(b"other")}], **fields,
                   "changes": recent(after, prefix(b"", space))}
        for read in (db.call("Read", **request), next(db.exchange(reads=[request])).reads[0].response):
            assert keys_of(read.results[0]) == [b"other"]
            assert [each.revision for each in read.changes.changes] == [written] * (after < written)
            assert read.changes.revision == read.point.revision and not read.changes.has_more
            assert read.changes.cluster_id == read.point.cluster_id
            assert abs(read.point.time_ms - read.clock_min_ms) < HOUR_MS
            assert read.clock_min_ms <= read.clock_max_ms
    assert not db.call("Read", queries=[{"span": key(b"other")}]).clock_max_ms
    assert db.read().clock_max_ms  # Without queries, a read asks for the time.


def test_a_read_that_meets_an_expired_key_still_has_its_changes(db):
    written = db.commit(put(b"k", expire_after_ms=1))

    def is_expired():
        read = db.read(key(b"k"), changes=recent(written - 1))
        assert len(read.changes.changes) == 1 and read.changes.revision == read.point.revision
        return not read.results[0].entries
    until(is_expired, "the expiry")


def test_a_read_has_one_small_page_of_changes_or_none(db):
    space = db.open(b"space")
    first = db.commit(put(b"large", b"x" * 65 * KIB))
    last = db.commit(*(put(b"%d" % number, b"x" * 30 * KIB) for number in range(3)))
    page = db.read(changes=recent(first)).changes
    assert len(page.changes) == 2 and page.has_more
    db.call("Keyspace", drop=space)
    now = db.read(changes=recent(last))
    assert now.changes.revision == now.point.revision
    for changes in (recent(first - 1), recent(2**60), recent(last, cluster_id=1),
                    recent(last, accept_recent=False), recent(last, prefix(b"", space)),
                    recent(now.point.revision, prefix(b"", space))):
        read = db.read(key(b"0"), changes=changes)
        assert read.results[0].entries and read.clock_max_ms and not read.HasField("changes")


def test_a_read_refuses_changes_that_it_cannot_serve(db):
    snapshot = db.read(open_snapshot=ALWAYS).snapshot
    for request in ({"changes": recent(0), "snapshot": snapshot},
                    {"changes": recent(0), "consistency": {"stale": {}}},
                    {"changes": recent(0, limit=1)}, {"changes": recent(0, wait_ms=1)},
                    {"changes": {"accept_recent": True}}):
        with refused("INVALID_ARGUMENT"):
            db.read(**request)
