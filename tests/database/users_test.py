# SPDX-License-Identifier: Apache-2.0
"""Permissions on keyspaces, as `firn role` grants them. tests/access has the default keyspace."""
import pytest

from database_client import ALWAYS, MARK, key, prefix, put, refused
from users import DENIED
from waiting import until


def test_grants_are_shown_and_revoked_as_they_were_given(users):
    for keys in ("--all-keyspaces", "--keyspace a", "--keyspace a --prefix p/",
                 "--keyspace a --key k", "--keyspace a --key k --end x"):
        users.grant("read " + keys)
        assert users.firn("role", "show", "app") == "read " + keys
        users.firn("role", "revoke", "app", *keys.split())
    for keys in "--all-keyspaces --prefix p", "--keyspace a --end x":
        users.grant("read " + keys, exit_code=2)


def test_grants_on_keys_and_on_keyspaces_are_separate(users):
    ann = users.ann
    users.grant("readwrite --all-keyspaces")
    with refused(DENIED):
        ann.call("Put", key=MARK + b"k")
    space, revision = ann.open(b"a"), users.root.keep_changes()
    with refused(DENIED):
        ann.call("Changes", all_keyspaces=True, after_revision=revision)
    users.grant("readwrite --all")
    ann.call("Changes", all_keyspaces=True, after_revision=revision)
    users.firn("role", "revoke", "app", "--all-keyspaces")
    assert not ann.names()
    for call in (lambda: ann.read(key(b"k", space)), lambda: ann.open(b"a"),
                 lambda: ann.commit(put(b"k", keyspace=space)),
                 lambda: ann.call("Changes", all_keyspaces=True, after_revision=revision)):
        with refused(DENIED):
            call()


def test_grant_on_a_prefix_allows_nothing_else(users):
    root, ann = users.root, users.ann
    own, *others = (root.open(name, compression=1) for name in (b"a", b"ap/", b"a\0\1p/"))
    revision = root.keep_changes()
    users.grant("readwrite --keyspace a --prefix p/")
    assert ann.names() == [b"a"] and ann.open(b"a", compression=1) == own
    ann.call("Keyspace", configure={"keep_changes_at_least_ms": 1})
    ann.commit(put(b"p/1", keyspace=own), after=ann.read(prefix(b"p/", own)))
    for action in ({"open": {"name": b"a", "options": {"expire_after_ms": 1}}},
                   {"configure": {"keep_changes_for_ms": 0}}, {"drop": own}):
        with refused(DENIED, 'user "ann"'):
            ann.call("Keyspace", **action)
        ann.node.await_log("DatabaseService/Keyspace")
    foreign = [prefix(b"p", own), key(b"p/1"), *(key(b"p/1", other) for other in others)]
    for span in foreign:
        for call in (lambda: ann.read(span), lambda: ann.commit(after=root.read(span)),
                     lambda: ann.call("Changes", span=span, after_revision=revision)):
            with refused(DENIED):
                call()
    ann.read(hold={"id": 1, "spans": foreign, "timeout_ms": 5000})
    root.commit(put(b"p/1"), put(b"p/1", keyspace=others[0]))
    with refused("KEYSPACE_NOT_FOUND"):
        ann.call("Changes", span=key(b"p/1", {**others[0], "name": b"a"}), after_revision=revision)


@pytest.mark.parametrize("name", [b"", b"a"])
def test_hold_covers_the_writable_parts_of_a_span(users, name):
    root = users.root
    space = root.open(name) if name else {}
    users.grant("readwrite --prefix p/" + (" --keyspace a" if name else ""))
    hold = {"id": 1, "spans": [prefix(b"", space)], "timeout_ms": 5000}
    users.ann.read(hold=hold)
    root.commit(put(b"p", keyspace=space), put(b"p0", keyspace=space))
    users.ann.read(hold=hold)
    with refused("OVERLOADED"):
        root.start("Commit", mutations=[put(b"p/1", keyspace=space)], may_apply_twice=True).result()


def test_hold_is_not_renewed_without_permission(users):
    users.grant("readwrite --all")
    users.ann.read(hold={"id": 1, "spans": [key(b"k")]})
    users.firn("user", "revoke", "ann", "app")

    def renew_and_write():
        users.ann.read(hold={"id": 1, "timeout_ms": 5000})
        return not users.root.start("Put", key=b"k").exception()
    until(renew_and_write, "the end of the hold")


def test_snapshots_and_polls_follow_their_user(users):
    root, ann = users.root, users.ann
    users.grant("readwrite --keyspace a")
    span = prefix(b"", ann.open(b"a"))
    snapshot = ann.read(open_snapshot=ALWAYS).snapshot
    with refused("SNAPSHOT_LOST", "another user"):
        root.read(snapshot=snapshot)
    root.read(release_snapshots=[snapshot])
    ann.read(span, snapshot=snapshot)
    poll = ann.poll(span, root.keep_changes())
    users.firn("role", "revoke", "app", "--keyspace", "a")
    for call in poll.result, lambda: ann.read(span, snapshot=snapshot):
        with refused(DENIED):
            call()
