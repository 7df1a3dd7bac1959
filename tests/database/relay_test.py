# SPDX-License-Identifier: Apache-2.0
"""Any member serves a call with a snapshot or a page token, by passing it to the owner (I-S19)."""
import grpc
import pytest

from database_client import ALWAYS, Client, key, prefix, put, reason_of, refused, status_of
from program import run
from scrape import Scrape, times_reached
from users import DENIED, Users
from waiting import until

MIB = 1 << 20
UNREACHABLE = "is down or unreachable"


def open_snapshot(db):
    return db.read(open_snapshot=ALWAYS).snapshot


def await_snapshots(db, count):
    until(lambda: Scrape(db.node).sum("firn_open_snapshots") == count, f"{count} open snapshots")


def test_every_member_answers_like_the_owner(members):
    leader, owner, third = members
    owner.open(b"before")
    owner.commit(*(put(b"%d" % number) for number in range(5)))
    snapshot, page = open_snapshot(owner), owner.call("Scan", limit=2)
    owner.open(b"after")
    owner.commit(put(b"3", b"new"))
    for db in leader, third:
        for method, fields in [
                ("Read", {"queries": [{"span": prefix()}, {"span": key(b"3")}], "snapshot": snapshot}),
                ("Keyspace", {"list": {"snapshot": snapshot}}),
                ("Scan", {"limit": 2, "page_token": page.next_page_token})]:
            assert db.call(method, **fields) == owner.call(method, **fields)
        assert db.names(snapshot=snapshot) == [b"before"]
        assert db.read(key(b"3"), snapshot=snapshot).results[0].entries[0].value == b"v"
        with refused("INVALID_ARGUMENT", "a different scan"):
            db.call("Scan", reverse=True, page_token=page.next_page_token)


def test_releases_reach_each_owner_and_a_failed_read_keeps_its_snapshot(members):
    leader, second, third = members
    read_from, *others = open_snapshot(second), *map(open_snapshot, members)
    with refused("KEYSPACE_NOT_FOUND"):
        third.read(key(b"k", {"name": b"gone", "number": 9}), snapshot=read_from,
                   release_snapshots=[read_from, *others])
    for db, count in (leader, 0), (second, 1), (third, 0):
        await_snapshots(db, count)
    third.read(snapshot=read_from, release_snapshots=[read_from])
    third.commit(put(b"k"), release_snapshots=[open_snapshot(leader), open_snapshot(second)])
    for db in members:
        await_snapshots(db, 0)
    with refused("SNAPSHOT_LOST", "was released"):
        third.read(snapshot=read_from)


def test_renewals_at_another_member_keep_a_snapshot(start):
    owner = start(scan_idle="3s")
    other = start(join=owner.node.addresses["client"])
    until(lambda: not any(each.is_learner for each in status_of(owner).members), "voters")
    renewed, _ = open_snapshot(owner), open_snapshot(owner)

    def renew():
        other.read(renew_snapshots=[renewed])
        return Scrape(owner.node).sum("firn_open_snapshots") < 2
    until(renew, "the end of the other snapshot")
    other.read(snapshot=renewed)


@pytest.mark.parametrize("is_owner_short", [True, False])
def test_large_calls_pass_within_small_budgets_and_cause_no_election(start, is_owner_short):
    small = {"request_memory": "16MiB", "value_max": MIB, "batch_max": MIB}
    owner = start(tick="100ms", **(small if is_owner_short else {}))
    other = start(tick="100ms", join=owner.node.addresses["client"],
                  **({} if is_owner_short else small))
    until(lambda: not any(each.is_learner for each in status_of(owner).members), "voters")
    long_key, value = b"k" * 60_000, bytes(range(256)) * 3_500
    owner.commit(put(long_key, value))
    term, snapshot = status_of(owner).term, open_snapshot(owner)
    request = {"queries": [{"span": key(long_key)}], "snapshot": snapshot, "omit_read_set": True}
    left = 60  # Several times the budget, so a leak would never end.
    while left > 0:
        for call in [other.start("Read", **request) for _ in range(left)]:
            if error := call.exception():
                assert reason_of(error) == "OVERLOADED", error
            else:
                assert call.result().results[0].entries[0].value == value
                left -= 1
    assert (times_reached(owner.node, "request_memory") if is_owner_short
            else times_reached(other.node, "response_memory"))
    assert status_of(owner).term == term


def test_a_frozen_dead_restarted_or_removed_owner_loses_its_snapshots(members):
    leader, owner, _ = members
    owner.commit(put(b"a"), put(b"b"))
    snapshot, page = open_snapshot(owner), owner.call("Scan", limit=1).next_page_token

    def expect_loss(text):
        with refused("SNAPSHOT_LOST", text):
            leader.read(snapshot=snapshot)
        with refused("SCAN_EXPIRED", text):
            leader.call("Scan", page_token=page)

    owner.node.pause()
    leader.commit(put(b"c"), release_snapshots=[snapshot[:-1] + b"?"])
    with refused("SNAPSHOT_LOST", UNREACHABLE):
        leader.read(snapshot=snapshot)
    owner.node.resume()
    until(lambda: not leader.start("Read", snapshot=snapshot).exception(), "the snapshot")
    node_id = status_of(owner).node_id
    owner.node.kill()
    expect_loss(UNREACHABLE)
    owner.node.start()
    until(lambda: "restart" in leader.start("Read", snapshot=snapshot).exception().details(),
          "the owner's own answer")
    expect_loss("predates a restart")
    run("remove-member", node_id, FIRN_ENDPOINTS=leader.node.addresses["client"])
    owner.node.kill()
    expect_loss(UNREACHABLE)


def test_tokens_of_another_cluster_or_an_older_release_are_lost(members, start):
    leader, second, _ = members
    with refused("SNAPSHOT_LOST", "is unknown"):
        second.read(snapshot=open_snapshot(start()))
    older = bytearray(open_snapshot(leader))
    older[16] = 0
    with pytest.raises(grpc.RpcError) as raised:
        second.read(snapshot=bytes(older))
    assert raised.value.details().endswith("this is node 2; start again with a new one")


def test_a_relayed_call_has_the_permissions_of_its_client(members):
    owner, other, _ = members
    owner.commit(put(b"k"))
    users = Users(owner)
    users.grant("read --all")
    root, ann = (other.enter_context(Client(other.node, token)) for token in users.tokens)
    snapshot, own = open_snapshot(users.ann), open_snapshot(users.root)
    ann.read()  # The member has caught up.
    with refused("SNAPSHOT_LOST", "another user"):
        root.read(snapshot=snapshot)
    root.read(release_snapshots=[snapshot, own])
    await_snapshots(owner, 1)
    assert ann.keys(key(b"k"), snapshot=snapshot) == [b"k"]
    users.firn("role", "revoke", "app", "--all")
    with refused(DENIED):
        ann.read(key(b"k"), snapshot=snapshot)
