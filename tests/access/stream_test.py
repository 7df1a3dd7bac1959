# SPDX-License-Identifier: Apache-2.0
"""Tests streams with users enabled: a burst of requests is slowed but fully answered, and an open
stream outlives the member that issued its token."""
import contextlib
import itertools
import json

import pytest

from burst import Burst
from callers import Caller
from etcd import rpc_pb2
from guarded import AUTH, KV, LEASE, OWN_CLUSTER
from waiting import until
from wire import message_of

KEEP_ALIVE = LEASE + "LeaseKeepAlive"
WATCH = "/etcdserverpb.Watch/Watch"
MANY = 10_000


def renewals(leases):
    return [rpc_pb2.LeaseKeepAliveRequest(ID=lease).SerializeToString() for lease in leases]


def renewed_leases(connection):
    answers = map(rpc_pb2.LeaseKeepAliveResponse.FromString, connection.responses())
    return sorted(answer.ID for answer in answers if answer.TTL > 0)


def check_burst_of_watches(address, token, count):
    """Each request gets its own verdict, in order, even though many share a quorum read."""
    keys = [b"b/forbidden" if i % 100 == 99 else b"a/%d" % i for i in range(count)]
    with contextlib.closing(Burst(address)) as connection:
        connection.send(WATCH, [
            message_of("WatchRequest", {"create_request": {"key": key}}).SerializeToString()
            for key in keys], token)
        answers = map(rpc_pb2.WatchResponse.FromString,
                      itertools.islice(connection.responses(), count))
        assert [answer.canceled for answer in answers] == [key == b"b/forbidden" for key in keys]


def test_a_burst_is_answered_over_grpc_and_json(start_guarded):
    guarded, count = start_guarded(), 1_500
    with contextlib.closing(Burst(guarded.etcd)) as connection:
        connection.send(KEEP_ALIVE, renewals([7001] * count), guarded.tokens["writer"])
        assert renewed_leases(connection) == [7001] * count
    check_burst_of_watches(guarded.etcd, guarded.tokens["reader"], count)
    answer = Caller(guarded.tokens["writer"]).http(
        guarded.etcd, "POST", "/v3/lease/keepalive", b'{"ID":"7001"}' * count, answers=count + 1)
    assert [json.loads(line)["result"]["ID"] for line in answer.said.splitlines()] == (
        ["7001"] * count)

    requests = [{"progress_request": {}}] * 100 + [{"create_request": {"key": b"a/last"}}]
    with contextlib.closing(Burst(guarded.etcd)) as connection:
        connection.send(WATCH, [message_of("WatchRequest", each).SerializeToString()
                                for each in requests], guarded.tokens["reader"])
        assert any(rpc_pb2.WatchResponse.FromString(each).created
                   for each in connection.responses())


def follower_of(guarded):
    leader = guarded.must(OWN_CLUSTER + "GetStatus").leader_address
    return next(node for node in reversed(guarded.nodes) if node.addresses["client"] != leader)


def test_cluster_renews_ten_thousand_leases_on_one_stream(start_members):
    guarded = start_members()
    leases = list(range(10_001, 10_001 + MANY))
    grant = guarded.root.channel(guarded.etcd).unary_unary(LEASE + "LeaseGrant")
    for first in range(0, MANY, 500):
        for call in [grant.future(rpc_pb2.LeaseGrantRequest(ID=lease, TTL=6000).SerializeToString(),
                                  metadata=[("token", guarded.root.token)])
                     for lease in leases[first:first + 500]]:
            call.result()
    for node in guarded.nodes:
        with contextlib.closing(Burst(node.address)) as connection:
            connection.send(KEEP_ALIVE, renewals(leases), guarded.tokens["plain"])
            assert renewed_leases(connection) == leases
    check_burst_of_watches(follower_of(guarded).address, guarded.tokens["reader"], MANY)


@pytest.mark.parametrize("has_users", (False, True))
def test_cluster_renewals_wait_for_a_followers_queue_to_the_leader(has_users, start_members):
    """Together the streams send more renewals than a follower can forward at once."""
    guarded = start_members()
    if not has_users:
        guarded.must(AUTH + "AuthDisable")
    address = follower_of(guarded).address
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(contextlib.closing(Burst(address))) for _ in range(30)]
        for connection in connections:
            connection.send(KEEP_ALIVE, renewals([7001] * 1_000), guarded.tokens["writer"])
        for connection in connections:
            assert len(renewed_leases(connection)) == 1_000


def test_cluster_watch_outlives_the_issuer_of_its_token_but_not_its_password(start_members):
    guarded = start_members()
    issuer, first = guarded.nodes[2], guarded.nodes[0]
    guarded.ask(issuer)
    reader = Caller(guarded.token_of("reader"))
    issuer_id = guarded.must(OWN_CLUSTER + "GetStatus").node_id
    guarded.ask(first)
    with reader.watch(first.address, key=b"a/named") as watch:
        assert not next(watch).canceled
        until(lambda: guarded.root.call(first.address, "/etcdserverpb.Cluster/MemberRemove",
                                        {"ID": issuer_id}).is_ok, "the member is removed")
        until(lambda: reader.call(first.address, KV + "Range", {"key": b"a/named"}).is_refusal,
              "the token ends")
        guarded.must(AUTH + "RoleAdd", name="unrelated")
        guarded.must(KV + "Put", key=b"a/named")
        assert next(watch).events
        assert reader.call(first.address, WATCH, {"create_request": {"key": b"a/x"}}).is_refusal
        guarded.must(AUTH + "UserChangePassword", name="reader", password="new")
        guarded.must(KV + "Put", key=b"a/named")
        assert next(watch).canceled
