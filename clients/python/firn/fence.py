# SPDX-License-Identifier: Apache-2.0
"""The fence, which settles a write whose outcome is unknown (docs/reference/protocol.md#fences).

A request that the client has given up may still be in a socket, a proxy or a paused node. A fence
is a commit with the same request ID that always conflicts. The session remembers the result of
whichever reaches the log first, and gives it to the other. So once the fence is answered, the write
has been applied or never will be.

A write that the native client sent together with others has an index. Its fence is an Exchange,
which returns the outcomes of all of them."""
import dataclasses
import re
import typing

import grpc
from google.protobuf.message import Message

from firn.diagnosis import AttemptFailed, Reason
from firn.methods import METHODS, Method
from firn.v1 import database_pb2, kv_pb2
from firn.wire_cause import Codes

Verdict = typing.Literal["applied", "never applied", "forgotten"]

_WRITE_ID = re.compile(r"(?:([0-9a-f]{16})-)?([0-9]{1,20})-([0-9]{1,20})(?:-([0-9]{1,9}))?")
_NO_CLUSTER = "0" * 16
# A fence gets only one response, so it needs no stream.
_EXCHANGE = Method("/firn.v1.DatabaseService/Exchange", database_pb2.ExchangeRequest,
                   database_pb2.ExchangeResponse)


class WriteId(typing.NamedTuple):
    session: int
    sequence: int
    cluster: str = ""  # In hex. Only the native client knows its cluster.
    position: int | None = None  # Its index among the commits of an Exchange.

    def __str__(self) -> str:
        if self.position is not None:
            return f"{self.cluster or _NO_CLUSTER}-{self.session}-{self.sequence}-{self.position}"
        return f"{self.cluster}-{self.session}-{self.sequence}".removeprefix("-")


def read_write_id(text: object) -> WriteId:
    match = _WRITE_ID.fullmatch(text.strip()) if isinstance(text, str) else None
    if (match is None or (match[4] and not match[1])
            or not all(0 < int(number) < 1 << 64 for number in match.group(2, 3))):
        raise ValueError(f"{text!r} is not a write ID: pass the write_id of an UnknownOutcome, "
                         "which is SESSION-SEQUENCE or CLUSTER-SESSION-SEQUENCE")
    if match[4]:
        return WriteId(int(match[2]), int(match[3]), match[1].replace(_NO_CLUSTER, ""),
                       int(match[4]))
    return WriteId(int(match[2]), int(match[3]), match[1] or "")


def advice_for(write: WriteId) -> str:
    return (f"the outcome of write ID {write} is unknown: repeat the write only if "
            f"settle(\"{write}\") or 'firn settle {write}' answers \"never applied\"")


def requests_for(write: WriteId) -> list[tuple[Method, Message]]:
    """The fences to try in turn, for as long as the cluster lacks their methods."""
    plain = [commit_for(write), close_for(write)]
    if write.position is None:
        return plain
    request = database_pb2.ExchangeRequest(
        fence={"session": write.session, "sequence": write.sequence})
    return [(dataclasses.replace(_EXCHANGE, cluster=write.cluster), request), *plain]


def commit_for(write: WriteId) -> tuple[Method, Message]:
    """The read set conflicts because its point has the cluster ID 0, which no cluster has."""
    request = database_pb2.CommitRequest(
        read_sets=[database_pb2.ReadSet(point=database_pb2.ReadPoint(cluster_id=0))],
        request_id={"session": write.session, "sequence": write.sequence})
    return dataclasses.replace(METHODS["Commit"], cluster=write.cluster), request


def close_for(write: WriteId) -> tuple[Method, Message]:
    """The fence of a cluster without commits. It also discards the write's result."""
    method = dataclasses.replace(METHODS["CloseSession"], cluster=write.cluster)
    return method, kv_pb2.CloseSessionRequest(session=write.session)


def is_unsupported(failed: AttemptFailed) -> bool:
    """A proxy that passes only some methods denies the others. Unlike a node, it names no cause."""
    return (failed.code == grpc.StatusCode.UNIMPLEMENTED
            or (failed.code == grpc.StatusCode.PERMISSION_DENIED and failed.sent_codes is None)
            or failed.codes.cause == kv_pb2.CAUSE_CLUSTER_LEVEL_TOO_LOW)


def verdict_in(method: Method, response: Message, write: WriteId) -> Verdict:
    """Raises AttemptFailed if the response reports a failure instead."""
    if method.path == METHODS["CloseSession"].path:
        return "forgotten"
    if not isinstance(response, database_pb2.ExchangeResponse):
        return "never applied" if write.position else "applied"
    if response.HasField("commits_failure"):
        failure, detail = response.commits_failure, response.commits_failure.detail
        code = next((each for each in grpc.StatusCode if each.value[0] == failure.code),
                    grpc.StatusCode.UNKNOWN)
        raise AttemptFailed(code, failure.message, detail.reason, detail.leader_address,
                            detail.retry_after_ms / 1000,
                            sent_codes=Codes(detail.cause, detail.effect))
    if not response.commits or not all(each.WhichOneof("result") for each in response.commits):
        raise AttemptFailed(grpc.StatusCode.INTERNAL, "malformed response: it lacks an outcome")
    applied = {each.index for each in response.commits if each.HasField("response")}
    return "applied" if write.position in applied else "never applied"


def verdict_of(failed: AttemptFailed) -> Verdict | None:
    """Returns None if the failure is not an answer of the log. A compare-and-set whose comparison
    failed is remembered as a conflict, and has written nothing."""
    if failed.reason in (Reason.SESSION_EXPIRED, Reason.RESULT_FORGOTTEN):
        return "forgotten"
    return "never applied" if failed.is_rejection_by_log else None


def needs_settled_writes(method: Method, request: Message) -> bool:
    """Whether a program may conclude from this read that an earlier write was not applied. It may
    not from a stale read, which must also work without a quorum, or from a scan's later pages."""
    if not method.reads_keys or getattr(request, "page_token", None):
        return False
    consistency = getattr(request, "consistency", None)
    return consistency is None or not consistency.HasField("stale")
