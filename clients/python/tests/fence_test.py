# SPDX-License-Identifier: Apache-2.0
"""Tests the fences that a single healthy node cannot show, using scripted nodes and virtual time."""
import asyncio

import grpc
import pytest

import firn
from firn.caller import WINDOW, World
from firn.diagnosis import AttemptFailed, Codes, Reason
from firn.v1 import database_pb2, kv_pb2
from scripted import LOST, NO_LEADER, ScriptedWorld, fails_because, fails_with

NUMBER = 2 ** 63 - 1
SESSION = kv_pb2.OpenSessionResponse(session=NUMBER)
WRITE_ID = f"{NUMBER}-1"
APPLIED = database_pb2.CommitResponse()
FOUND = kv_pb2.GetResponse(found=True)
GIVEN_UP = fails_because(Reason.RESULT_FORGOTTEN)


def refusal(text):
    return AttemptFailed(grpc.StatusCode.FAILED_PRECONDITION, text, Reason.REFUSED)


async def client_with_an_unknown_write(world):
    client = firn.Client(["a:1", "b:2"], world=world)
    with pytest.raises((firn.UnknownOutcome, firn.ServerFailure)) as raised:
        await client.Put(key="k", value="v")
    assert raised.value.write_id == WRITE_ID
    return client


@pytest.mark.parametrize("script, verdict", [
    ([NO_LEADER, LOST, fails_because(Reason.OVERLOADED), APPLIED], "applied"),
    ([fails_because(Reason.KEYSPACE_NOT_FOUND)], "never applied"),
    ([refusal("an append would exceed the size limit of values")], "never applied"),
    ([LOST, fails_because(Reason.SESSION_EXPIRED)], "forgotten"),
    ([refusal("DatabaseService needs cluster level 7"), LOST, kv_pb2.CloseSessionResponse()],
     "forgotten")])
async def test_verdict_is_the_first_answer_of_the_log(script, verdict):
    world = ScriptedWorld(*script)
    assert await firn.Client("a:1", world=world).settle(WRITE_ID) == verdict
    assert world.script == []


@pytest.mark.parametrize("failure", [refusal("for a new reason"),
                                     fails_with(grpc.StatusCode.INVALID_ARGUMENT),
                                     fails_with(grpc.StatusCode.UNAUTHENTICATED)])
async def test_refusal_of_the_fence_itself_is_no_verdict(failure):
    with pytest.raises(firn.UnknownOutcome):
        await firn.Client("a:1", world=ScriptedWorld(failure)).settle(WRITE_ID)


async def test_refusal_of_another_users_session_keeps_its_reason():
    denial = AttemptFailed(grpc.StatusCode.PERMISSION_DENIED, "the session belongs to another user",
                           sent_codes=Codes(kv_pb2.CAUSE_PERMISSION_DENIED, kv_pb2.EFFECT_NOT_APPLIED))
    with pytest.raises(firn.UnknownOutcome, match="another user"):
        await firn.Client("a:1", world=ScriptedWorld(denial)).settle(WRITE_ID)


async def test_write_that_a_node_fails_is_settled_once():
    world = ScriptedWorld(SESSION, fails_with(grpc.StatusCode.DATA_LOSS), APPLIED, FOUND, FOUND)
    client = await client_with_an_unknown_write(world)
    assert [await client.Get(key="k") for _ in range(2)] == [FOUND] * 2
    assert await client.settle(WRITE_ID) == "applied"


async def test_read_reports_a_refused_login_of_its_fence():
    client = await client_with_an_unknown_write(
        ScriptedWorld(SESSION, GIVEN_UP, fails_with(grpc.StatusCode.UNAUTHENTICATED)))
    with pytest.raises(firn.Refused, match="not sent"):
        await client.Get(key="k")


async def test_client_keeps_only_its_latest_verdicts(monkeypatch):
    monkeypatch.setattr("firn.caller.VERDICTS_MAX", 2)
    world = ScriptedWorld(*[APPLIED] * 4)
    client = firn.Client("a:1", world=world)
    for sequence in (1, 2, 3, 2, 3, 1):
        await client.settle(f"7-{sequence}")
    assert [request.request_id.sequence for _, request, *_ in world.sent] == [1, 2, 3, 1]


class StalledLeader:
    """Answers the calls at a:1 only when the test says so, and all others at once."""

    def __init__(self):
        self.waiting = asyncio.Queue()  # (request, future)
        self.passed = []  # (path, may_forward)

    async def send(self, endpoint, method, request, *, timeout, may_forward):
        if method.path.endswith("OpenSession"):
            return SESSION
        if endpoint != "a:1":
            self.passed.append((method.path.rpartition("/")[2], may_forward))
            return method.response()
        answer = asyncio.get_running_loop().create_future()
        self.waiting.put_nowait((request, answer))
        return await answer


async def test_pinned_read_settles_through_its_own_node_while_another_call_waits():
    nodes = StalledLeader()
    client = firn.Client("a:1", world=World(nodes, clock=lambda: 0.0), timeout=600)
    write = asyncio.create_task(client.Put(key="k", value="v"))
    await nodes.waiting.get()
    write.cancel()
    await asyncio.wait([write])
    read = asyncio.create_task(client.Get(key="k"))
    await nodes.waiting.get()
    await client.Get(key="k", endpoint="b:2")
    assert nodes.passed == [("Commit", True), ("Get", False)]
    read.cancel()


async def test_queued_writes_get_no_id_before_an_unknown_one_is_settled():
    """They would push its result out of the session."""
    nodes = StalledLeader()
    client = firn.Client("a:1", world=World(nodes, clock=lambda: 0.0), timeout=600)
    writes = [asyncio.create_task(client.Put(key="k", value="v")) for _ in range(WINDOW + 1)]
    first, *others = [(await nodes.waiting.get())[1] for _ in range(WINDOW)]
    first.cancel()
    for answer in others:
        answer.set_result(kv_pb2.PutResponse())
    fence, answer = await nodes.waiting.get()
    assert isinstance(fence, database_pb2.CommitRequest) and fence.request_id.sequence == 1
    answer.set_result(APPLIED)
    put, answer = await nodes.waiting.get()
    assert put.request_id.sequence == WINDOW + 1
    answer.set_result(kv_pb2.PutResponse())
    await asyncio.wait(writes)
