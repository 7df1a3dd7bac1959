// SPDX-License-Identifier: Apache-2.0
#include "client/retry_policy.h"

namespace firn::client {

namespace {

// Handles a status without a reason from the node. Errors from gRPC itself, such as a broken
// connection or memory exhaustion, do not reveal what the node did. Only errors that blame the
// request or the client guarantee that nothing was applied.
Diagnosis DiagnoseBareStatus(rpc::RpcCode code) {
  switch (code) {
    case rpc::RpcCode::kUnavailable:
    case rpc::RpcCode::kDeadlineExceeded:
    case rpc::RpcCode::kCancelled:
    case rpc::RpcCode::kInternal:  // Includes stream resets.
    case rpc::RpcCode::kUnknown:
      return {
          .remedy = Remedy::kTryNextNode, .maybe_applied = true, .kind = FailureKind::kUnavailable};
    case rpc::RpcCode::kInvalidArgument:
    case rpc::RpcCode::kOutOfRange:
    case rpc::RpcCode::kUnimplemented: return {.kind = FailureKind::kInvalid};
    case rpc::RpcCode::kResourceExhausted:
      return {.remedy = Remedy::kRetrySameNode,
              .maybe_applied = true,
              .kind = FailureKind::kUnavailable};
    case rpc::RpcCode::kPermissionDenied:
    case rpc::RpcCode::kUnauthenticated: return {.kind = FailureKind::kRefused};
    case rpc::RpcCode::kFailedPrecondition:
    case rpc::RpcCode::kNotFound:
    case rpc::RpcCode::kAlreadyExists:
      return {.maybe_applied = true, .kind = FailureKind::kRefused};
    case rpc::RpcCode::kAborted: return {.kind = FailureKind::kScanExpired};
    default: return {.maybe_applied = true, .kind = FailureKind::kServer};
  }
}

}  // namespace

Diagnosis Diagnose(const Attempt& attempt) {
  if (!attempt.was_sent) {
    return {.remedy = Remedy::kTryNextNode, .kind = FailureKind::kUnavailable};
  }
  if (HasCause(attempt.text, WireCause::kUnknownDatabaseMethod)) {
    return {.kind = FailureKind::kRefused};  // As by a newer member of the same cluster.
  }
  switch (attempt.detail.reason()) {
    case v1::ErrorDetail::NOT_LEADER:
      return {.remedy = attempt.detail.leader_address().empty() ? Remedy::kTryNextNode
                                                                : Remedy::kFollowRedirect,
              .kind = FailureKind::kUnavailable};
    case v1::ErrorDetail::NO_LEADER:
    case v1::ErrorDetail::DRAINING:
    case v1::ErrorDetail::TOO_STALE:
      return {.remedy = Remedy::kTryNextNode, .kind = FailureKind::kUnavailable};
    case v1::ErrorDetail::OVERLOADED:
      return {.remedy = Remedy::kRetrySameNode, .kind = FailureKind::kUnavailable};
    case v1::ErrorDetail::OUTCOME_UNKNOWN:
    case v1::ErrorDetail::NODE_STOPPED:
      return {
          .remedy = Remedy::kTryNextNode, .maybe_applied = true, .kind = FailureKind::kUnavailable};
    case v1::ErrorDetail::SESSION_EXPIRED:
      return {.remedy = Remedy::kRenewSession, .kind = FailureKind::kUnavailable};
    case v1::ErrorDetail::RESULT_FORGOTTEN:
      return {.maybe_applied = true, .kind = FailureKind::kUnknownOutcome};
    case v1::ErrorDetail::SCAN_EXPIRED:
    case v1::ErrorDetail::SNAPSHOT_LOST:
    case v1::ErrorDetail::CHANGES_LOST: return {.kind = FailureKind::kScanExpired};
    case v1::ErrorDetail::CONFLICT: return {.kind = FailureKind::kConflict};
    case v1::ErrorDetail::KEYSPACE_NOT_FOUND: return {.kind = FailureKind::kNoKeyspace};
    case v1::ErrorDetail::REFUSED: return {.kind = FailureKind::kRefused};
    default: return DiagnoseBareStatus(attempt.code);  // Includes reasons from newer versions.
  }
}

}  // namespace firn::client
