# SPDX-License-Identifier: Apache-2.0
"""Classifies a failed attempt by its ErrorDetail (see kv.proto) or gRPC status. Each diagnosis
says whether the request may have been applied. src/client/calls/testdata/failures.txt has the
cases, which the native client must pass too."""
import dataclasses
import enum

import grpc

from firn import failures
from firn.v1 import kv_pb2
from firn.wire_cause import Codes, infer_codes

Reason = kv_pb2.ErrorDetail


class Remedy(enum.Enum):
    GIVE_UP = "a retry would fail the same way"
    ASK_LEADER = "retry on the leader that the node named"
    ASK_SAME = "back off and retry on the same node"
    ASK_OTHER = "retry on another node"
    RENEW_SESSION = "retry with a new session, unless the request may have been applied"


@dataclasses.dataclass(eq=False)
class AttemptFailed(Exception):
    """A single attempt failed."""
    code: grpc.StatusCode
    text: str = ""
    reason: int = Reason.REASON_UNSPECIFIED
    leader: str = ""
    retry_after: float = 0.0
    was_sent: bool = True  # False if the node was unreachable.
    sent_codes: Codes | None = None

    @property
    def codes(self) -> Codes:
        return self.sent_codes or infer_codes(self.code, self.reason, self.text)

    @property
    def is_rejection_by_log(self) -> bool:
        """Whether no attempt with the request's ID was applied or will be."""
        return self.codes.effect == kv_pb2.EFFECT_NEVER_APPLIED


@dataclasses.dataclass(frozen=True)
class Diagnosis:
    remedy: Remedy
    perhaps_done: bool = False
    failure: type[failures.FirnError] = failures.Unavailable


_BY_REASON: dict[int, Diagnosis] = {
    Reason.NOT_LEADER: Diagnosis(Remedy.ASK_LEADER),
    Reason.NO_LEADER: Diagnosis(Remedy.ASK_OTHER),
    Reason.DRAINING: Diagnosis(Remedy.ASK_OTHER),
    Reason.TOO_STALE: Diagnosis(Remedy.ASK_OTHER),
    Reason.OVERLOADED: Diagnosis(Remedy.ASK_SAME),
    Reason.OUTCOME_UNKNOWN: Diagnosis(Remedy.ASK_OTHER, True),
    Reason.NODE_STOPPED: Diagnosis(Remedy.ASK_OTHER, True),
    Reason.SESSION_EXPIRED: Diagnosis(Remedy.RENEW_SESSION),
    Reason.RESULT_FORGOTTEN: Diagnosis(Remedy.GIVE_UP, True, failures.UnknownOutcome),
    Reason.SCAN_EXPIRED: Diagnosis(Remedy.GIVE_UP, False, failures.ScanExpired),
    Reason.REFUSED: Diagnosis(Remedy.GIVE_UP, False, failures.Refused),
    # Only DatabaseService gives these.
    Reason.CONFLICT: Diagnosis(Remedy.GIVE_UP, False, failures.Refused),
    Reason.KEYSPACE_NOT_FOUND: Diagnosis(Remedy.GIVE_UP, False, failures.Refused),
    Reason.SNAPSHOT_LOST: Diagnosis(Remedy.GIVE_UP, False, failures.ScanExpired),
    Reason.CHANGES_LOST: Diagnosis(Remedy.GIVE_UP, False, failures.ScanExpired),
}
_INVALID = Diagnosis(Remedy.GIVE_UP, False, failures.InvalidRequest)
_REFUSED = Diagnosis(Remedy.GIVE_UP, False, failures.Refused)
# Errors from gRPC itself, such as a broken connection or memory exhaustion, are ambiguous. Only
# errors that blame the request or the client guarantee that nothing was applied.
_LOST = Diagnosis(Remedy.ASK_OTHER, True)
_REFUSED_AMBIGUOUS = Diagnosis(Remedy.GIVE_UP, True, failures.Refused)
_BY_CODE = {
    grpc.StatusCode.UNAVAILABLE: _LOST,
    grpc.StatusCode.DEADLINE_EXCEEDED: _LOST,
    grpc.StatusCode.CANCELLED: _LOST,
    grpc.StatusCode.INTERNAL: _LOST,
    grpc.StatusCode.UNKNOWN: _LOST,
    grpc.StatusCode.INVALID_ARGUMENT: _INVALID,
    grpc.StatusCode.OUT_OF_RANGE: _INVALID,
    grpc.StatusCode.UNIMPLEMENTED: _INVALID,
    grpc.StatusCode.RESOURCE_EXHAUSTED: Diagnosis(Remedy.ASK_SAME, True),
    grpc.StatusCode.PERMISSION_DENIED: _REFUSED,
    grpc.StatusCode.UNAUTHENTICATED: _REFUSED,
    grpc.StatusCode.FAILED_PRECONDITION: _REFUSED_AMBIGUOUS,
    grpc.StatusCode.NOT_FOUND: _REFUSED_AMBIGUOUS,
    grpc.StatusCode.ALREADY_EXISTS: _REFUSED_AMBIGUOUS,
    grpc.StatusCode.ABORTED: Diagnosis(Remedy.GIVE_UP, False, failures.ScanExpired),
}
# RESOURCE_EXHAUSTED is worth a retry, unless the request itself is too large.
_BY_EXCEEDED_LIMIT: dict[int, Diagnosis] = {
    kv_pb2.CAUSE_MESSAGE_TOO_LARGE: _REFUSED,
    kv_pb2.CAUSE_METADATA_TOO_LARGE: _INVALID,
    kv_pb2.CAUSE_TOO_MANY_OPERATIONS: _INVALID,
    kv_pb2.CAUSE_RESPONSE_TOO_LARGE: _INVALID,
}


def _diagnose_reason(failed: AttemptFailed) -> Diagnosis:
    """Reasons and causes from newer versions fall back to the status code."""
    if failed.reason == Reason.NOT_LEADER and not failed.leader:
        return _BY_REASON[Reason.NO_LEADER]
    if failed.reason in _BY_REASON:
        return _BY_REASON[failed.reason]
    cause = failed.codes.cause
    if failed.code is grpc.StatusCode.RESOURCE_EXHAUSTED and cause in _BY_EXCEEDED_LIMIT:
        return _BY_EXCEEDED_LIMIT[cause]
    return _BY_CODE.get(failed.code, Diagnosis(Remedy.GIVE_UP, True, failures.ServerFailure))


def diagnose(failed: AttemptFailed) -> Diagnosis:
    if not failed.was_sent:
        return Diagnosis(Remedy.ASK_OTHER)
    diagnosis, effect = _diagnose_reason(failed), failed.codes.effect
    # The node knows better than its status suggests. A forgotten result stays unknown, to be safe.
    if effect == kv_pb2.EFFECT_UNSPECIFIED or diagnosis.failure is failures.UnknownOutcome:
        return diagnosis
    return dataclasses.replace(diagnosis, perhaps_done=effect == kv_pb2.EFFECT_POSSIBLY_APPLIED)
