# SPDX-License-Identifier: Apache-2.0
"""The call Follow, which pushes changes."""
import itertools
import urllib.request

from database_client import DEFAULT, delete, key, prefix, put, refused
from users import DENIED
from waiting import until


def changes_of(stream):
    return (change for response in stream for change in response.changes)


def take(stream, count):
    return list(itertools.islice(changes_of(stream), count))


def metrics_of(db):
    with urllib.request.urlopen(f"http://{db.node.addresses['http']}/metrics") as response:
        return response.read().decode()


def parked(db, **request):
    """Returns a stream that has caught up."""
    stream = db.follow(**request)
    assert not next(stream).has_more
    return stream


def test_pushes_equal_the_pages_of_each_scope(db):
    space = db.open(b"space")
    start = db.keep_changes()
    scopes = [{"all_keyspaces": True}, {"span": prefix()}, {"span": prefix(b"p/")},
              {"span": prefix(b"p/")}, {"span": key(b"p/1")}, {"span": prefix(b"", space)}]
    streams = [parked(db, after_revision=start, **scope) for scope in scopes]
    for size in (1, 5_000, 1, 1):
        db.commit(put(b"p/1", b"x" * size), put(b"k", keyspace=space, expire_after_ms=60_000),
                  put(b"p/2"), {"keyspace": space, "add": {"key": b"n", "delta": 2}}, delete(b"q"))
        db.commit({"keyspace": DEFAULT, "delete_range": {"start": b"a", "end": b"p/5"}})
        db.commit({"keyspace": DEFAULT, "delete_range": {"start": b"p/1", "end": b"p/1"}})
    for scope, stream in zip(scopes, streams):
        expected = list(db.call("Changes", after_revision=start, **scope).changes)
        assert take(stream, len(expected)) == expected


def test_commits_larger_than_a_page_arrive_whole(db):
    start = db.keep_changes()
    first, last, both = (parked(db, span=span, after_revision=start)
                         for span in (key(b"k00"), key(b"k39"), prefix(b"k")))
    db.commit(*(put(b"k%02d" % number, b"x" * 100_000) for number in range(40)))
    assert [take(stream, 1)[0].ends_commit for stream in (first, last)] == [True, True]
    assert [change.ends_commit for change in take(both, 40)] == [False] * 39 + [True]


def test_commits_across_the_ends_of_pages_arrive_whole(db):
    start = db.keep_changes()
    streams = [parked(db, span=prefix(name), after_revision=start) for name in (b"a", b"z")]
    keys = [b"a1", b"a2", b"m", b"z1", b"z2"]
    calls = [db.start("Commit", may_apply_twice=True,
                      mutations=[put(name, b"x" * 70_000) for name in keys]) for _ in range(40)]
    assert all(call.result() for call in calls)
    for stream in streams:
        changes = take(stream, 80)
        assert [change.ends_commit for change in changes] == [False, True] * 40
        assert len({change.revision for change in changes}) == 80


def test_a_follower_that_does_not_read_stops_no_other_and_misses_nothing(db):
    start = db.keep_changes()
    slow, quick = (parked(db, span=prefix(), after_revision=start) for _ in range(2))
    written = []
    for _ in range(200):
        written.append(db.commit(put(b"k", b"x" * 200_000)))
        assert take(quick, 1)[0].revision == written[-1]
    assert [change.revision for change in take(slow, 200)] == written


def test_followers_that_join_a_busy_writer_miss_nothing(db):
    start, streams, written = db.keep_changes(), [], []
    for number in range(300):
        if number % 20 == 0:
            streams.append(db.follow(span=prefix(b"k"), after_revision=start, wait_ms=number))
        written.append(db.commit(put(b"other"), put(b"k")))
    for stream in streams:
        assert [change.revision for change in take(stream, 300)] == written


def test_a_quiet_stream_reports_its_progress(db):
    stream = parked(db, span=key(b"quiet"), after_revision=db.keep_changes(), wait_ms=1)
    revision = db.commit(put(b"other"))
    assert not next(each for each in stream if each.revision >= revision).changes


def test_a_stream_ends_with_the_errors_of_changes(db):
    space = db.open(b"space")
    start = db.keep_changes()
    for reason, request in [("CHANGES_LOST", {"after_revision": 2**60}),
                            ("CHANGES_LOST", {"cluster_id": 1}), ("INVALID_ARGUMENT", {"limit": 1}),
                            ("KEYSPACE_NOT_FOUND", {"span": prefix(b"", space | {"name": b"x"})})]:
        with refused(reason):
            next(db.follow(**{"span": prefix(), "after_revision": start, **request}))
    dropped, forgotten = (parked(db, span=span, after_revision=start)
                          for span in (prefix(b"", space), prefix()))
    db.call("Keyspace", drop=space)
    assert take(dropped, 1)[0].drops_keyspace
    with refused("KEYSPACE_NOT_FOUND"):
        next(dropped)
    db.call("Keyspace", configure={"keep_changes_for_ms": 0})
    with refused("CHANGES_LOST", "keeps no changes"):
        next(forgotten)


def test_a_revoked_user_gets_no_later_change(users):
    start = users.root.keep_changes()
    users.grant("read --prefix a/")
    with refused(DENIED):
        next(users.ann.follow(span=prefix(), after_revision=start))
    stream = parked(users.ann, span=prefix(b"a/"), after_revision=start)
    users.firn("role", "add", "unrelated")
    assert users.root.commit(put(b"a/1")) == take(stream, 1)[0].revision
    users.firn("user", "revoke", "ann", "app")
    users.root.commit(put(b"a/secret"))
    with refused(DENIED):
        take(stream, 1)


def test_a_client_that_leaves_frees_its_place_and_shutdown_ends_the_rest(start):
    db = start(http_listen="127.0.0.1:0")
    revision = db.keep_changes()
    leaving, staying = (parked(db, span=prefix(), after_revision=revision) for _ in range(2))
    leaving.cancel()
    until(lambda: "\nfirn_change_polls 1\n" in metrics_of(db), "one stream")
    assert db.node.stop() == 0 and "drain timed out" not in db.node.log()
    with refused("DRAINING"):
        next(staying)


def test_any_member_pushes_until_it_loses_its_quorum(members):
    leader, second, third = members
    stream = parked(third, span=prefix(), after_revision=second.keep_changes())
    assert leader.commit(put(b"k")) == take(stream, 1)[0].revision
    leader.node.kill()
    second.node.kill()
    with refused("NO_LEADER"):
        next(stream)
