# SPDX-License-Identifier: Apache-2.0
"""Finds the cause and the effect of a failure. Servers up to 0.5.0 and proxies send neither, and
this is the one place that knows their texts. src/client/calls/wire_cause.cc has the same texts."""
import dataclasses
from collections.abc import Mapping

import grpc

from firn.v1 import kv_pb2

Reason = kv_pb2.ErrorDetail

# Only the causes that change what this client does.
_TEXTS_OF_CAUSES = {
    "DatabaseService needs cluster level": kv_pb2.CAUSE_CLUSTER_LEVEL_TOO_LOW,
    "authentication is not enabled": kv_pb2.CAUSE_USERS_DISABLED,
    "the request has more than ": kv_pb2.CAUSE_TOO_MANY_OPERATIONS,
    "the request is larger than ": kv_pb2.CAUSE_MESSAGE_TOO_LARGE,
    "message larger than max": kv_pb2.CAUSE_MESSAGE_TOO_LARGE,
    " bytes of metadata, the limit is ": kv_pb2.CAUSE_METADATA_TOO_LARGE,
}
# The log's rejections that have no reason of their own.
_TEXTS_OF_REJECTIONS = ("no majority of the voters' clocks agrees", "are reserved for keyspaces",
                        "cannot create a keyspace", "an append would exceed the size limit")


@dataclasses.dataclass(frozen=True)
class Codes:
    """The cause is unspecified if this version does not know it, and the effect if only the reason
    or the status can tell."""
    cause: int
    effect: int


def read_codes(trailers: Mapping[str, str]) -> Codes | None:
    """Returns None if they name no cause. An effect from a newer version promises nothing."""
    if not (cause := trailers.get("firn-cause")):
        is_foreign = "firn-cluster" in trailers
        return Codes(kv_pb2.CAUSE_OTHER_CLUSTER, kv_pb2.EFFECT_NOT_APPLIED) if is_foreign else None
    effect = dict(kv_pb2.Effect.items()).get(trailers.get("firn-effect", ""))
    return Codes(dict(kv_pb2.Cause.items()).get(cause, kv_pb2.CAUSE_UNSPECIFIED),
                 effect or kv_pb2.EFFECT_POSSIBLY_APPLIED)


def infer_codes(code: grpc.StatusCode, reason: int, text: str) -> Codes:
    """For a failure that came without a cause."""
    is_refusal = code in (grpc.StatusCode.FAILED_PRECONDITION, grpc.StatusCode.INVALID_ARGUMENT)
    is_rejection = (reason in (Reason.CONFLICT, Reason.KEYSPACE_NOT_FOUND)
                    or (is_refusal and any(words in text for words in _TEXTS_OF_REJECTIONS)))
    causes = (cause for words, cause in _TEXTS_OF_CAUSES.items() if words in text)
    return Codes(next(causes, kv_pb2.CAUSE_UNSPECIFIED),
                 kv_pb2.EFFECT_NEVER_APPLIED if is_rejection else kv_pb2.EFFECT_UNSPECIFIED)
