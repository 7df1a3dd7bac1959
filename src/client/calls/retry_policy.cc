// SPDX-License-Identifier: Apache-2.0
#include "client/calls/retry_policy.h"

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

// RESOURCE_EXHAUSTED is worth a retry, unless the request itself is too large.
Diagnosis DiagnoseCause(const Attempt& attempt) {
  if (attempt.code == rpc::RpcCode::kResourceExhausted) {
    switch (CauseOf(attempt)) {
      case rpc::Cause::kMessageTooLarge: return {.kind = FailureKind::kRefused};
      case rpc::Cause::kMetadataTooLarge:
      case rpc::Cause::kTooManyOperations:
      case rpc::Cause::kResponseTooLarge: return {.kind = FailureKind::kInvalid};
      default: break;
    }
  }
  return DiagnoseBareStatus(attempt.code);
}

Diagnosis DiagnoseReason(const Attempt& attempt) {
  switch (attempt.detail.reason) {
    case Reason::kNotLeader:
      return {.remedy = attempt.detail.leader_address.empty() ? Remedy::kTryNextNode
                                                              : Remedy::kFollowRedirect,
              .kind = FailureKind::kUnavailable};
    case Reason::kNoLeader:
    case Reason::kDraining:
    case Reason::kTooStale:
      return {.remedy = Remedy::kTryNextNode, .kind = FailureKind::kUnavailable};
    case Reason::kOverloaded:
      return {.remedy = Remedy::kRetrySameNode, .kind = FailureKind::kUnavailable};
    case Reason::kOutcomeUnknown:
    case Reason::kNodeStopped:
      return {
          .remedy = Remedy::kTryNextNode, .maybe_applied = true, .kind = FailureKind::kUnavailable};
    case Reason::kSessionExpired:
      return {.remedy = Remedy::kRenewSession, .kind = FailureKind::kUnavailable};
    case Reason::kResultForgotten:
      return {.maybe_applied = true, .kind = FailureKind::kUnknownOutcome};
    case Reason::kScanExpired:
    case Reason::kSnapshotLost:
    case Reason::kChangesLost: return {.kind = FailureKind::kScanExpired};
    case Reason::kConflict: return {.kind = FailureKind::kConflict};
    case Reason::kKeyspaceNotFound: return {.kind = FailureKind::kNoKeyspace};
    case Reason::kRefused: return {.kind = FailureKind::kRefused};
    default: return DiagnoseCause(attempt);  // Includes reasons from newer versions.
  }
}

}  // namespace

bool IsTimeout(const Attempt& attempt) {
  return attempt.code == rpc::RpcCode::kDeadlineExceeded ||
         (!attempt.was_sent && HasCause(attempt.text, WireCause::kTimedOut));
}

Diagnosis Diagnose(const Attempt& attempt) {
  if (!attempt.was_sent || attempt.detail.foreign_cluster != 0) {
    return {.remedy = Remedy::kTryNextNode, .kind = FailureKind::kUnavailable};
  }
  if (PredatesDatabaseService(attempt)) {
    return {.kind = FailureKind::kRefused};  // As by a newer member of the same cluster.
  }
  Diagnosis diagnosis = DiagnoseReason(attempt);
  // The node knows better than its status suggests. A forgotten result stays unknown, to be safe.
  if (const rpc::Effect effect = EffectOf(attempt); effect != rpc::Effect::kUnspecified) {
    diagnosis.maybe_applied =
        effect == rpc::Effect::kPossiblyApplied || diagnosis.kind == FailureKind::kUnknownOutcome;
  }
  return diagnosis;
}

}  // namespace firn::client
