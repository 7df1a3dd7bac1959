# SPDX-License-Identifier: Apache-2.0
"""How the clients renew their tokens and their knowledge of the members, with scripted nodes.
tests/scenarios/lasting_test.py has the same failures on real ones."""
import asyncio

import grpc
import pytest

import firn
from firn.diagnosis import AttemptFailed, Reason
from firn.endpoints import CALLS_PER_LISTING_MIN, ELECTION_TIME, MEMBERS_AGE_MAX
from firn.v1 import cluster_pb2, kv_pb2
from firn.wire_cause import read_codes
from scripted import LOST, NOT_SENT, ScriptedWorld, fails_because, fails_with

FOUND = kv_pb2.GetResponse(found=True)
SESSION = kv_pb2.OpenSessionResponse(session=7)
WRITTEN = kv_pb2.PutResponse()
EXPIRED = fails_with(grpc.StatusCode.UNAUTHENTICATED)
WRONG_PASSWORD = fails_with(grpc.StatusCode.INVALID_ARGUMENT)
TO_X = fails_because(Reason.NOT_LEADER, "x:9")
MEMBERS = cluster_pb2.GetStatusResponse(
    cluster_id=0xab, members=[{"client_address": each} for each in ("a:1", "x:9", "y:9")])


class World(ScriptedWorld):
    """Other tasks run during each attempt."""

    def __init__(self, *script, lists_members=False):
        super().__init__(*script)
        self.lists_members = lists_members
        self.methods = []

    async def send(self, endpoint, method, request, **options):
        self.methods.append(method)
        await asyncio.sleep(0)
        return await super().send(endpoint, method, request, **options)

    @property
    def calls(self):
        return [f"{method.path.rpartition('/')[2]} {method.token}".strip() for method in self.methods]


def token(text):
    return kv_pb2.KeyValue(value=text.encode())


def as_ann(world):
    return firn.Client("a:1", world=world, user="ann", password="secret")


async def test_an_expired_token_is_renewed_at_once_and_the_write_keeps_its_id():
    world = World(token("1"), SESSION, EXPIRED, token("2"), WRITTEN, FOUND)
    client = as_ann(world)
    await client.Put(key="k", value="v")
    await client.Get(key="k")
    assert world.calls == ["Authenticate", "OpenSession 1", "Put 1", "Authenticate", "Put 2", "Get 2"]
    assert world.request(2) == world.request(4) and world.waits == []
    assert "secret" not in repr(client.options)


async def test_calls_share_a_login():
    world = World(token("1"), FOUND, *[EXPIRED] * 10, token("2"), *[FOUND] * 10)
    client = as_ann(world)
    await client.Get(key="k")
    await asyncio.gather(*(client.Get(key="k") for _ in range(10)))
    assert world.calls.count("Authenticate") == 2


@pytest.mark.parametrize("refusal", [WRONG_PASSWORD, fails_with(grpc.StatusCode.UNKNOWN)])
async def test_a_refused_login_is_not_repeated(refusal):
    with pytest.raises(firn.Refused, match="cannot log in"):
        await as_ann(World(refusal)).Get(key="k")


async def test_a_refused_login_does_not_hide_that_a_write_may_be_applied():
    world = World(token("1"), SESSION, LOST, EXPIRED, WRONG_PASSWORD)
    with pytest.raises(firn.UnknownOutcome, match="cannot log in") as caught:
        await as_ann(world).Put(key="k", value="v")
    assert caught.value.write_id == "7-1"


async def test_new_tokens_that_are_refused_too_cause_a_backoff():
    world = World(*[token("1"), EXPIRED] * 3, token("2"), FOUND)
    await as_ann(world).Get(key="k")
    assert len(world.waits) == 2


async def test_a_client_logs_in_again_once_users_are_enabled():
    disabled = AttemptFailed(grpc.StatusCode.FAILED_PRECONDITION, "authentication is not enabled")
    world = World(disabled, FOUND, EXPIRED, token("1"), FOUND)
    client = as_ann(world)
    for _ in range(2):
        await client.Get(key="k")
    assert world.calls == ["Authenticate", "Get", "Get", "Authenticate", "Get 1"]


async def test_a_pinned_stream_renews_its_token_and_a_status_needs_none():
    world = World(MEMBERS, token("1"), [EXPIRED], token("2"), [kv_pb2.ScanResponse()])
    client = as_ann(world)
    await client.GetStatus()
    assert len([page async for page in client.ScanStream(endpoint="b:2")]) == 1
    assert world.calls[0] == "GetStatus" and world.calls[-1] == "ScanStream 2"
    assert world.asked == ["a:1"] + ["b:2"] * 4


@pytest.mark.parametrize("options", [{"user": "ann", "token": "a.1"}, {"password": "secret"}])
def test_credentials_must_not_contradict_each_other(options):
    with pytest.raises(ValueError):
        firn.SyncClient("a:1", **options)


async def test_a_follower_forwards_if_the_leaders_own_address_is_unreachable():
    world = World(TO_X, NOT_SENT, TO_X, FOUND)
    await firn.Client("a:1", world=world).Get(key="k")
    assert world.asked == ["a:1", "x:9", "a:1", "a:1"] and world.sent[-1][3]


async def test_members_are_listed_only_after_many_calls_and_some_time():
    world = World(*[FOUND] * CALLS_PER_LISTING_MIN, MEMBERS, FOUND, FOUND, lists_members=True)
    client = firn.Client("a:1", world=world)
    for _ in range(CALLS_PER_LISTING_MIN + 2):
        await client.Get(key="k")
        world.now += MEMBERS_AGE_MAX
    assert world.calls.count("GetStatus") == 1 and not world.script


async def client_that_knows_the_members(world):
    world.script = [TO_X, FOUND, MEMBERS, FOUND, FOUND]
    client = firn.Client("a:1", world=world)
    for _ in range(3):
        await client.Get(key="k")
    assert world.calls == ["Get", "Get", "GetStatus", "Get", "Get"]
    world.sent.clear()
    return client


async def test_members_addresses_get_attempts_only_once_the_named_ones_have_failed_for_long():
    world = World(lists_members=True)
    client = await client_that_knows_the_members(world)
    with pytest.raises(firn.Unavailable):
        await client.Get(key="k", timeout=ELECTION_TIME)
    assert set(world.asked[1:]) == {"a:1"}
    world.now += ELECTION_TIME
    world.script = [NOT_SENT] * 3 + [FOUND]
    await client.Get(key="k")
    assert world.asked[-4:] == ["a:1", "x:9", "a:1", "y:9"]
    assert [method.cluster for method in world.methods[-2:]] == ["", "00000000000000ab"]


async def test_a_members_address_that_another_cluster_has_taken_is_forgotten():
    world = World(lists_members=True)
    client = await client_that_knows_the_members(world)
    foreign = AttemptFailed(grpc.StatusCode.FAILED_PRECONDITION,
                            sent_codes=read_codes({"firn-cluster": "00000000000000cd"}))
    world.script = [foreign]
    with pytest.raises(firn.Unavailable):
        await client.Get(key="k")
    assert set(world.asked[1:]) == {"a:1", "y:9"}
