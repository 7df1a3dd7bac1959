# SPDX-License-Identifier: Apache-2.0
"""How the clients renew their tokens and their knowledge of the members, with scripted nodes.
tests/scenarios/lasting_test.py has the same failures on real ones."""
import asyncio
import concurrent.futures
import threading

import grpc
import pytest

import firn
from firn.diagnosis import AttemptFailed, Reason
from firn.endpoints import CALLS_PER_LISTING_MIN, ELECTION_TIME, MEMBERS_AGE_MAX
from firn.v1 import cluster_pb2, kv_pb2
from firn.waits import ThreadWaits
from firn.wire_cause import read_codes
from scripted import LOST, NOT_SENT, ScriptedWorld, fails_because, fails_with
from waiting import SECONDS_MAX, until

FOUND = kv_pb2.GetResponse(found=True)
SESSION = kv_pb2.OpenSessionResponse(session=7)
WRITTEN = kv_pb2.PutResponse()
EXPIRED = fails_with(grpc.StatusCode.UNAUTHENTICATED)
WRONG_PASSWORD = fails_with(grpc.StatusCode.INVALID_ARGUMENT)
TO_X = fails_because(Reason.NOT_LEADER, "x:9")
FOREIGN = AttemptFailed(grpc.StatusCode.FAILED_PRECONDITION,
                        sent_codes=read_codes({"firn-cluster": "00000000000000cd"}))
OTHER_MEMBERS = cluster_pb2.GetStatusResponse(cluster_id=0xcd, members=[{"client_address": "x:9"}])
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


class SlowLogins(World):
    """A login waits until the test lets it pass."""

    def __init__(self, *script):
        super().__init__(*script)
        self.may_pass = threading.Event()
        self.logins = 0

    async def send(self, endpoint, method, request, **options):
        if method.path.endswith("Authenticate"):
            self.logins += 1
            if isinstance(self.waits, ThreadWaits):
                self.may_pass.wait(SECONDS_MAX)
            else:
                await asyncio.to_thread(self.may_pass.wait, SECONDS_MAX)
        return await ScriptedWorld.send(self, endpoint, method, request, **options)


def blocking_as_ann(world, monkeypatch):
    world.waits = ThreadWaits()
    monkeypatch.setattr("firn.sync_client.World", lambda *_, **__: world)
    return firn.SyncClient("a:1", user="ann", password="secret", timeout=SECONDS_MAX)


async def test_a_login_outlives_the_calls_that_wait_for_it():
    world = SlowLogins(token("1"), FOUND)
    async with as_ann(world) as client:
        with pytest.raises(firn.Unavailable, match="cannot log in: timed out"):
            await client.Get(key="k", timeout=0.01)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(client.Get(key="k"), 0.01)
        world.may_pass.set()
        assert (await client.Get(key="k")).found
    assert world.logins == 1 and world.sent[0][2] >= client.options.attempt_timeout


def test_a_login_outlives_the_threads_that_wait_for_it(monkeypatch):
    world = SlowLogins(token("1"), FOUND)
    with blocking_as_ann(world, monkeypatch) as client:
        for _ in range(2):
            with pytest.raises(firn.Unavailable, match="cannot log in: timed out"):
                client.Get(key="k", timeout=0.01)
        world.may_pass.set()
        assert client.Get(key="k").found and world.logins == 1


async def test_a_call_that_is_too_short_for_a_login_reports_the_last_refusal():
    world = SlowLogins(WRONG_PASSWORD)
    async with as_ann(world) as client:
        world.may_pass.set()
        with pytest.raises(firn.Refused):
            await client.Get(key="k")
        world.may_pass.clear()
        with pytest.raises(firn.Unavailable, match="cannot log in: a:1: as scripted"):
            await client.Get(key="k", timeout=0.01)
        world.may_pass.set()
    assert asyncio.all_tasks() == {asyncio.current_task()}


async def test_a_call_does_not_fail_with_the_timeout_of_an_earlier_calls_login():
    class Recovering(World):
        async def send(self, endpoint, method, request, **options):
            self.script = [token("1") if method.path.endswith("Authenticate") else FOUND] * (self.now > 20)
            return await super().send(endpoint, method, request, **options)

    client = as_ann(Recovering())
    short, long = await asyncio.gather(client.Get(key="k"), client.Get(key="k", timeout=60), return_exceptions=True)
    assert isinstance(short, firn.Unavailable) and long == FOUND


async def test_calls_share_a_refusal_and_a_later_call_tries_again():
    world = World(WRONG_PASSWORD, token("1"), FOUND)
    client = as_ann(world)
    outcomes = await asyncio.gather(*(client.Get(key="k") for _ in range(30)), client.Put(key="k", value="v"),
                                    return_exceptions=True)
    assert {type(each) for each in outcomes} == {firn.Refused} and world.calls == ["Authenticate"]
    assert (await client.Get(key="k")).found


def test_threads_share_a_refusal(monkeypatch):
    world, waiters = SlowLogins(WRONG_PASSWORD), []
    with blocking_as_ann(world, monkeypatch) as client, concurrent.futures.ThreadPoolExecutor(8) as threads:
        wait = world.waits.until
        monkeypatch.setattr(world.waits, "until", lambda *arguments: waiters.append(1) or wait(*arguments))
        calls = [threads.submit(client.Get, key="k") for _ in range(8)]
        until(lambda: len(waiters) == 8, "all threads wait for the login")
        world.may_pass.set()
        assert {type(call.exception()) for call in calls} == {firn.Refused} and world.logins == 1


def test_a_client_logs_in_where_python_can_start_no_thread(monkeypatch):
    def refuse(_):
        raise RuntimeError("can't create new thread at interpreter shutdown")

    world = SlowLogins(token("1"), FOUND)
    world.may_pass.set()
    monkeypatch.setattr(threading.Thread, "start", refuse)
    assert blocking_as_ann(world, monkeypatch).Get(key="k").found


@pytest.mark.parametrize("user, password", [("ann", None), ("ann", b"secret"), (b"ann", "secret")])
def test_a_user_and_a_password_must_be_text(user, password):
    with pytest.raises(TypeError, match="must be a str, not"):
        firn.SyncClient("a:1", user=user, password=password)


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


async def test_a_follower_forwards_if_a_leader_that_the_user_has_named_is_unreachable():
    world = World(TO_X, NOT_SENT, TO_X, FOUND)
    await firn.Client(["a:1", "x:9"], world=world).Get(key="k")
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
    world.script = [FOREIGN]
    with pytest.raises(firn.Unavailable):
        await client.Get(key="k")
    assert set(world.asked[1:]) == {"a:1", "y:9"}


def clusters_sent_to(world, address):
    methods = world.methods[-len(world.sent):]
    return [method.cluster[-2:] for method, asked in zip(methods, world.asked) if asked == address]


async def test_a_listing_names_the_cluster_and_an_unnamed_node_cannot_change_it():
    world = World(lists_members=True)
    client = await client_that_knows_the_members(world)
    world.script = [fails_because(Reason.NOT_LEADER, "z:9"), FOUND, OTHER_MEMBERS, FOUND]
    for _ in range(2):
        await client.Get(key="k")
    assert world.calls[-2] == "GetStatus" and clusters_sent_to(world, "z:9") == ["ab"] * 3


async def test_a_forgotten_address_stays_guarded_until_a_named_node_reports_another_cluster():
    world = World(lists_members=True)
    client = await client_that_knows_the_members(world)
    world.script = [FOREIGN, TO_X, FOUND,  # The named node forwards.
                    MEMBERS, TO_X, FOREIGN, TO_X, FOUND,
                    OTHER_MEMBERS, TO_X, FOUND]  # The cluster was restored.
    for _ in range(3):
        await client.Get(key="k")
    assert clusters_sent_to(world, "x:9") == ["ab", "ab", "cd"] and not world.script
    assert set(clusters_sent_to(world, "a:1")) == {""}
