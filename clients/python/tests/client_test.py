# SPDX-License-Identifier: Apache-2.0
"""Tests how the client handles each kind of node failure, using scripted nodes and virtual time."""
import asyncio

import grpc
import pytest

import firn
from firn.caller import WINDOW, Progress, Session, World
from firn.diagnosis import Reason, diagnose
from firn.methods import METHODS
from firn.v1 import cluster_pb2, kv_pb2
from firn.waits import ATTEMPTS_AT_ONCE_MAX
from scripted import LOST, NOT_SENT, NO_LEADER, ScriptedWorld, fails_because, fails_with

FOUND = kv_pb2.GetResponse(found=True, value=b"v")
SESSION = kv_pb2.OpenSessionResponse(session=7)
WRITTEN = kv_pb2.PutResponse(revision=5)


def client_in(world, **options):
    return firn.Client(["a:1", "b:2", "c:3"], world=world, **options)


async def test_keys_and_values_are_text_or_bytes():
    world = ScriptedWorld(SESSION, WRITTEN, WRITTEN, FOUND)
    client = client_in(world)
    assert (await client.Put(key="schlüssel", value=b"\x00\xff")).revision == 5
    await client.Put(key=b"\xff", value="text")
    assert (await client.Get(key="k")).value == b"v"
    assert world.request(1).key == "schlüssel".encode()
    assert world.request(1).value == b"\x00\xff"
    assert world.request(2).key == b"\xff"


async def test_follows_a_redirect_immediately_and_remembers_the_leader():
    world = ScriptedWorld(fails_because(Reason.NOT_LEADER, "x:9"), FOUND, FOUND)
    client = client_in(world)
    await client.Get(key="k")
    await client.Get(key="k")
    assert world.asked == ["a:1", "x:9", "x:9"]
    assert world.waits == []
    assert client.leader == "x:9"


async def test_tries_nodes_round_robin_without_a_leader():
    world = ScriptedWorld(NO_LEADER, LOST, fails_because(Reason.DRAINING), FOUND)
    await client_in(world).Get(key="k")
    assert world.asked == ["a:1", "b:2", "c:3", "a:1"]
    assert world.waits == pytest.approx([0.01, 0.02, 0.04])
    assert [may_forward for *_, may_forward in world.sent] == [False, False, False, True]


async def test_backs_off_in_a_redirect_loop():
    world = ScriptedWorld(*(fails_because(Reason.NOT_LEADER, node) for node in ["x:9", "y:9"] * 2),
                          FOUND)
    await client_in(world).Get(key="k")
    assert len(world.waits) == 1


async def test_gives_up_at_the_deadline():
    world = ScriptedWorld()
    with pytest.raises(firn.Unavailable, match="as scripted"):
        await client_in(world).Get(key="k")
    assert 9 < world.now <= 10


async def test_honors_retry_after():
    world = ScriptedWorld(fails_because(Reason.OVERLOADED, retry_after=0.7), FOUND)
    await client_in(world).Get(key="k")
    assert world.asked == ["a:1", "a:1"]
    assert world.waits[0] >= 0.7


async def test_error_keeps_the_overload_reason_after_a_lost_response():
    full = fails_because(Reason.OVERLOADED)
    full.text = "the disk is full"
    world = ScriptedWorld(SESSION, full, *[LOST] * 1000)
    with pytest.raises(firn.UnknownOutcome,
                       match="as scripted; before that, a:1: the disk is full; the outcome"):
        await client_in(world).Put(key="k", value="v")


async def test_retried_write_keeps_its_request_id():
    world = ScriptedWorld(SESSION, fails_because(Reason.OUTCOME_UNKNOWN), LOST,
                          fails_because(Reason.NODE_STOPPED), WRITTEN, WRITTEN)
    client = client_in(world)
    await client.Put(key="k", value="v")
    await client.Put(key="k", value="w")
    ids = [(request.request_id.session, request.request_id.sequence)
           for _, request, *_ in world.sent[1:]]
    assert ids == [(7, 1)] * 4 + [(7, 2)]


async def test_ambiguous_write_without_an_id_is_not_retried():
    world = ScriptedWorld(NO_LEADER, LOST)
    with pytest.raises(firn.UnknownOutcome):
        await client_in(world, request_ids=False).Put(key="k", value="v")
    assert len(world.sent) == 2


async def test_ambiguous_membership_change_is_not_retried():
    world = ScriptedWorld(NO_LEADER, LOST)
    with pytest.raises(firn.UnknownOutcome):
        await client_in(world).RemoveMember(node_id=3)
    assert len(world.sent) == 2


async def test_unsent_membership_change_is_retried():
    """This happens when the first endpoint is the dead node being removed."""
    world = ScriptedWorld(NOT_SENT, fails_because(Reason.NOT_LEADER, "x:9"), NOT_SENT,
                          cluster_pb2.RemoveMemberResponse())
    await client_in(world).RemoveMember(node_id=3)
    assert world.asked == ["a:1", "b:2", "x:9", "b:2"]


@pytest.mark.parametrize("code", [grpc.StatusCode.INVALID_ARGUMENT,
                                  grpc.StatusCode.PERMISSION_DENIED])
async def test_ambiguous_write_stays_unknown_after_a_rejection(code):
    world = ScriptedWorld(SESSION, LOST, fails_with(code))
    with pytest.raises(firn.UnknownOutcome):
        await client_in(world).Put(key="k", value="v")


async def test_ambiguous_write_stays_unknown_after_a_redirect():
    world = ScriptedWorld(SESSION, LOST, fails_because(Reason.NOT_LEADER, "x:9"))
    with pytest.raises(firn.UnknownOutcome):
        await client_in(world).Put(key="k", value="v", endpoint="a:1")


async def test_pinned_write_opens_its_session_on_the_same_node():
    world = ScriptedWorld(SESSION, WRITTEN, kv_pb2.OpenSessionResponse(session=8), WRITTEN)
    client = client_in(world)
    await client.Put(key="k", value="v", endpoint="x:9")
    await client.Put(key="k", value="v")
    assert world.asked == ["x:9", "x:9", "a:1", "a:1"]
    assert [world.request(i).request_id.session for i in (1, 3)] == [7, 8]


async def test_attempt_timeout_grows_with_request_size():
    slow = fails_with(grpc.StatusCode.DEADLINE_EXCEEDED)
    world = ScriptedWorld(SESSION, slow, WRITTEN)
    await client_in(world, timeout=60).Put(key="k", value=b"v" * 15_000_000)
    assert [round(timeout) for _, _, timeout, _ in world.sent[1:]] == [17, 34]


async def test_forwarded_attempt_has_a_short_timeout():
    """A forwarded request hangs if the node has not yet noticed that the leader died."""
    slow = fails_with(grpc.StatusCode.DEADLINE_EXCEEDED)
    world = ScriptedWorld(SESSION, LOST, LOST, LOST, slow, LOST, LOST, LOST, WRITTEN)
    await client_in(world).Put(key="k", value="v")
    assert [round(timeout, 3) for _, _, timeout, _ in world.sent[4:]] == [0.5, 2, 2, 2, 1]
    assert [may_forward for *_, may_forward in world.sent[4:]] == [True, False, False, False, True]


async def test_expired_session_is_renewed_if_the_write_was_not_applied():
    world = ScriptedWorld(SESSION, fails_because(Reason.SESSION_EXPIRED),
                          kv_pb2.OpenSessionResponse(session=8), WRITTEN)
    await client_in(world).Put(key="k", value="v")
    assert world.request(3).request_id == kv_pb2.RequestId(session=8, sequence=1)


async def test_ambiguous_write_is_not_retried_in_a_new_session():
    world = ScriptedWorld(SESSION, LOST, fails_because(Reason.SESSION_EXPIRED))
    client = client_in(world)
    with pytest.raises(firn.UnknownOutcome):
        await client.Put(key="k", value="v")
    world.script = [kv_pb2.OpenSessionResponse(session=8), WRITTEN]
    await client.Put(key="k", value="v")


def test_unreleased_request_id_blocks_the_window_only_until_its_deadline() -> None:
    session = Session(7)
    call = Progress(METHODS["Put"], kv_pb2.PutRequest(), "", started=0, deadline=10)
    assert all(session.try_assign(call, now=0) for _ in range(WINDOW))
    assert not session.try_assign(call, now=9)
    assert session.try_assign(call, now=10)
    assert call.request_id.sequence == WINDOW + 1


async def test_retries_opening_a_session():
    world = ScriptedWorld(NO_LEADER, LOST, SESSION, WRITTEN)
    await client_in(world).Put(key="k", value="v")
    assert world.asked == ["a:1", "b:2", "c:3", "c:3"]


@pytest.mark.parametrize("code, failure", [
    (grpc.StatusCode.INVALID_ARGUMENT, firn.InvalidRequest),
    (grpc.StatusCode.UNAUTHENTICATED, firn.Refused),
    (grpc.StatusCode.DATA_LOSS, firn.ServerFailure),
    (grpc.StatusCode.ABORTED, firn.ScanExpired)])
async def test_permanent_errors_fail_immediately(code, failure):
    world = ScriptedWorld(fails_with(code))
    with pytest.raises(failure):
        await client_in(world).Get(key="k")
    assert world.waits == []


async def test_pinned_call_contacts_no_other_node():
    world = ScriptedWorld(NO_LEADER, cluster_pb2.GetStatusResponse(node_id=3),
                          fails_because(Reason.NOT_LEADER, "x:9"))
    client = client_in(world)
    assert (await client.GetStatus(endpoint="c:3")).node_id == 3
    with pytest.raises(firn.Refused):
        await client.Get(key="k", endpoint="c:3")
    assert world.asked == ["c:3"] * 3
    assert client.leader == ""


async def test_scan_stays_on_one_node_and_stops_at_its_limit():
    def page(*keys, token=b""):
        return kv_pb2.ScanResponse(entries=[kv_pb2.KeyValue(key=key) for key in keys],
                                   next_page_token=token)
    world = ScriptedWorld(fails_because(Reason.NOT_LEADER, "x:9"), page(b"a1", b"a2", token=b"t"),
                          page(b"a3", b"a4", token=b"u"))
    client = client_in(world)
    keys = [entry.key async for entry in client.scan(prefix="a", limit=3)]
    assert keys == [b"a1", b"a2", b"a3"]
    assert world.asked == ["a:1", "x:9", "x:9"]
    assert (world.request(1).start, world.request(1).end) == (b"a", b"b")
    assert world.request(2).page_token == b"t"
    world.script = [page(b"a1")]
    assert len([entry async for entry in client.scan(endpoint="c:3")]) == 1
    assert world.asked[-1] == "c:3"


async def test_streams_fail_over_until_their_first_response():
    alive, page = cluster_pb2.GetStatusResponse(), kv_pb2.ScanResponse()
    world = ScriptedWorld(alive, [page], LOST, alive, [NO_LEADER], alive, [page, LOST])
    client = client_in(world)
    assert [each async for each in client.ScanStream()] == [page]
    pages = client.ScanStream()
    assert await anext(pages) == page
    with pytest.raises(firn.Unavailable):
        await anext(pages)
    assert world.asked == ["a:1"] * 3 + ["b:2"] * 2 + ["c:3"] * 2


async def test_a_stream_looks_for_a_node_only_within_its_timeout():
    world = ScriptedWorld()
    with pytest.raises(firn.Unavailable):
        await anext(client_in(world).Backup(timeout=1))
    assert 0.5 < world.now <= 1


async def test_prefix_end_handles_trailing_ff_bytes():
    world = ScriptedWorld(kv_pb2.ScanResponse(), kv_pb2.ScanResponse())
    client = client_in(world)
    await client.Scan(prefix=b"a\xff\xff")
    await client.Scan(prefix=b"\xff")
    assert [world.request(i).end for i in (0, 1)] == [b"b", b""]


async def test_encodes_and_validates_batches_and_comparisons():
    world = ScriptedWorld(SESSION, kv_pb2.BatchWriteResponse(), kv_pb2.CompareAndSetResponse())
    client = client_in(world)
    await client.BatchWrite(operations=[("put", "a", "1"), ("delete", b"b")])
    await client.CompareAndSet(key="k", value="", new_value="w")
    put, delete = world.request(1).operations
    assert (put.put.key, put.put.value, delete.delete.key) == (b"a", b"1", b"b")
    assert world.request(2).WhichOneof("expected") == "value"
    for wrong in [{"absent": True, "value": "v", "new_value": "w"}, {"absent": True},
                  {"new_value": "w"}, {"absent": True, "new_value": "w", "delete": True}]:
        with pytest.raises(ValueError):
            await client.CompareAndSet(key="k", **wrong)
    for wrong in [("put", "a"), ("set", "a", "b"), ()]:
        with pytest.raises(ValueError):
            await client.BatchWrite(operations=[wrong])


@pytest.mark.parametrize("fields", [{"absent": True, "new_value": b""},
                                    {"revision": 0, "delete": True},
                                    {"value": b"", "delete": True}])
async def test_compare_and_set_sends_exactly_the_given_fields(fields):
    world = ScriptedWorld(kv_pb2.CompareAndSetResponse())
    await client_in(world, request_ids=False).CompareAndSet(key="k", **fields)
    sent = {field.name: value for field, value in world.request(0).ListFields()}
    assert sent == {"key": b"k", **fields}


async def test_zero_staleness_requests_a_stale_read():
    world = ScriptedWorld(FOUND, FOUND)
    for stale_ms in (0, None):
        await client_in(world).Get(key="k", stale_ms=stale_ms)
    assert [world.request(i).consistency.HasField("stale") for i in (0, 1)] == [True, False]


async def test_find_leader_tries_all_endpoints_and_follows_hints():
    follower = cluster_pb2.GetStatusResponse(role=cluster_pb2.ROLE_FOLLOWER)
    world = ScriptedWorld(follower, fails_with(grpc.StatusCode.UNIMPLEMENTED),
                          cluster_pb2.GetStatusResponse(role=cluster_pb2.ROLE_FOLLOWER,
                                                        leader_address="x:9"),
                          cluster_pb2.GetStatusResponse(role=cluster_pb2.ROLE_LEADER),
                          FOUND)
    client = await firn.find_leader(["a:1", "b:2", "c:3"], world=world)
    await client.Get(key="k")
    assert world.asked == ["a:1", "b:2", "c:3", "x:9", "x:9"]
    with pytest.raises(firn.Unavailable, match="a:1, b:2"):
        await firn.find_leader(["a:1", "b:2"], world=ScriptedWorld(), timeout=2)


def test_classifies_ambiguous_reasons():
    perhaps = {name for name, reason in Reason.Reason.items()
               if diagnose(fails_because(reason)).perhaps_done}
    assert perhaps == {"REASON_UNSPECIFIED", "OUTCOME_UNKNOWN", "NODE_STOPPED", "RESULT_FORGOTTEN"}


def test_status_without_a_reason_is_ambiguous_unless_it_blames_the_request():
    """When a node runs low on memory, gRPC may abort any call, even one that has committed."""
    certain = {code for code in grpc.StatusCode
               if code is not grpc.StatusCode.OK and not diagnose(fails_with(code)).perhaps_done}
    assert certain == {grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.OUT_OF_RANGE,
                       grpc.StatusCode.UNIMPLEMENTED, grpc.StatusCode.PERMISSION_DENIED,
                       grpc.StatusCode.UNAUTHENTICATED, grpc.StatusCode.ABORTED}


@pytest.mark.parametrize("endpoint", ["http://db1:7101/", " db1:7101\n", "'db1:7101'", "db1:7101"])
def test_normalizes_endpoints(endpoint):
    assert firn.Client(endpoint, world=ScriptedWorld()).endpoints == ["db1:7101"]


@pytest.mark.parametrize("endpoints", [[], ["nowhere"], "nowhere", "db1:0", "db1:70000", "::1:7101",
                                       "https://db1:7101", "db1:7101/path", "ftp://db1:7101"])
def test_rejects_malformed_endpoints(endpoints):
    with pytest.raises(ValueError):
        firn.Client(endpoints)


async def test_rejects_keys_and_values_of_other_types():
    client = client_in(ScriptedWorld())
    for nothing in (42, True, 2.5, None, [1, 2]):
        with pytest.raises(TypeError):
            await client.Put(key="k", value=nothing)
        with pytest.raises(TypeError):
            await client.Get(key=nothing)


class CountingTransport:
    """Yields before responding, and records the peak number of calls in flight."""

    def __init__(self):
        self.count = 0
        self.most = 0

    async def send(self, *unused, **unused_too):
        self.count += 1
        self.most = max(self.most, self.count)
        await asyncio.sleep(0)
        self.count -= 1
        return FOUND


async def test_limits_attempts_in_flight():
    transport = CountingTransport()
    client = client_in(World(transport=transport))
    answers = await asyncio.gather(*(client.Get(key="k") for _ in range(5_000)))
    assert answers == [FOUND] * 5_000
    assert transport.most == ATTEMPTS_AT_ONCE_MAX


async def test_closed_client_raises_unavailable():
    client = client_in(ScriptedWorld(FOUND))
    await client.close()
    with pytest.raises(firn.Unavailable, match="the client is closed"):
        await client.Get(key="k")
