# SPDX-License-Identifier: Apache-2.0
"""Runs the retry loop on the table of failures that it shares with the native client."""
import pathlib

import grpc
import pytest

import firn
from firn.transport import failure_of
from firn.v1 import kv_pb2
from scripted import LOST, ScriptedWorld

TABLE = pathlib.Path(__file__).resolve().parents[3] / "src/client/calls/testdata/failures.txt"
MISLEADING_TEXT = 'the request has more than "cannot create a keyspace" (ulimit -n)'
FAILURES = {"invalid request": firn.InvalidRequest, "refused": firn.Refused,
            "unavailable": firn.Unavailable, "unknown outcome": firn.UnknownOutcome,
            "scan expired": firn.ScanExpired, "server failure": firn.ServerFailure,
            "conflict": firn.Refused, "not found": firn.Refused}


def attempt(status, text, trailers):
    return failure_of(grpc.aio.AioRpcError(grpc.StatusCode[status], grpc.aio.Metadata(),
                                           grpc.aio.Metadata(*trailers.items()), text))


def cases():
    for row in TABLE.read_text("utf-8").splitlines():
        if not row.startswith("#"):
            status, reason, cause, effect, retry, failure, text = map(str.strip, row.split("|"))
            expected = effect == "NEVER_APPLIED", retry, FAILURES[failure]
            old = {"firn-reason": reason} if reason else {}
            new = old | {"firn-cause": f"CAUSE_{cause}", "firn-effect": f"EFFECT_{effect}"}
            yield pytest.param(attempt(status, MISLEADING_TEXT, new), *expected, id=cause)
            if text:
                yield pytest.param(attempt(status, text, old), *expected, id=text)


async def put_that_fails(*script):
    """Returns the failure's type, and the nodes that got the put."""
    world = ScriptedWorld(kv_pb2.OpenSessionResponse(session=7), *script)
    with pytest.raises(firn.FirnError) as raised:
        await firn.Client(["a:1", "b:2"], world=world, timeout=1).Put(key="k", value="v")
    return raised.type, [node for node, request, *_ in world.sent
                         if isinstance(request, kv_pb2.PutRequest)]


@pytest.mark.parametrize("failed, is_rejection_by_log, retry, failure", list(cases()))
async def test_retries_and_fails_as_the_table_says(failed, is_rejection_by_log, retry, failure):
    kind, nodes = await put_that_fails(*[failed] * 100)
    assert kind is failure
    assert retry == ("no" if len(nodes) == 1 else "same" if nodes[0] == nodes[1] else "next")

    kind, _ = await put_that_fails(LOST, *[failed] * 100)
    keeps_kind = is_rejection_by_log or failure is firn.ServerFailure
    assert kind is (failure if keeps_kind else firn.UnknownOutcome)
