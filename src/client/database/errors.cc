// SPDX-License-Identifier: Apache-2.0
#include "client/database/errors.h"

#include <string>

#include "base/write_id.h"
#include "db/remote/cold_refusal.h"

namespace firn::client {

void CallErrors::Review(const Attempt& attempt, Diagnosis& diagnosis) {
  constexpr int kDamagedReadsMax = 3;
  code_ = attempt.code;
  reason_ = attempt.detail.reason;
  if (code_ == rpc::RpcCode::kDataLoss && ++damaged_reads_ < kDamagedReadsMax) {
    diagnosis.remedy = Remedy::kTryNextNode;
  }
}

ErrorCode CallErrors::CodeOf(const Failure& failure) const {
  switch (failure.kind) {
    case FailureKind::kConflict: return ErrorCode::kConflict;
    case FailureKind::kNoKeyspace: return ErrorCode::kNotFound;
    case FailureKind::kUnknownOutcome: return ErrorCode::kUnknownOutcome;
    case FailureKind::kClosed: return is_write_ ? ErrorCode::kUnknownOutcome : ErrorCode::kClosed;
    case FailureKind::kUnavailable:
      return failure.cause == rpc::Cause::kNoSpace ? ErrorCode::kNoSpace : ErrorCode::kUnavailable;
    case FailureKind::kScanExpired:
      if (reason_ == Reason::kChangesLost) {
        return ErrorCode::kNotFound;
      }
      return reason_ == Reason::kSnapshotLost || failure.cause == rpc::Cause::kSnapshotLost
                 ? ErrorCode::kSnapshotLost
                 : ErrorCode::kUnavailable;
    case FailureKind::kServer:
      if (is_write_ && code_ != rpc::RpcCode::kOk) {
        return ErrorCode::kUnknownOutcome;
      }
      return code_ == rpc::RpcCode::kDataLoss ? ErrorCode::kCorruption : ErrorCode::kIo;
    case FailureKind::kInvalid:
    case FailureKind::kRefused: break;
  }
  if (code_ == rpc::RpcCode::kNotFound) {  // The member misses a file.
    return ErrorCode::kIo;
  }
  if (failure.cause != rpc::Cause::kUnspecified) {
    return RowOf(failure.cause).error;
  }
  return code_ == rpc::RpcCode::kUnimplemented ? ErrorCode::kUnsupported
                                               : ErrorCode::kInvalidArgument;
}

Error CallErrors::ErrorOf(const Failure& failure) const {
  Error error{CodeOf(failure), failure.context};
  if (error.code == ErrorCode::kUnknownOutcome) {
    error.context += FindWriteId(error.context).empty()
                         ? "; the write may or may not be applied: read before you repeat it"
                         : "; the write may or may not be applied, even later: before you repeat "
                           "it, settle it by that ID, or read through this handle";
  } else if (code_ == rpc::RpcCode::kUnauthenticated && error.code == ErrorCode::kInvalidArgument) {
    error.context += "; a URL takes user:password@ before its hosts, or the parameter token";
  } else if (failure.cause == rpc::Cause::kMessageTooLarge) {
    error.context += "; split the request";
  } else if (is_write_ && failure.cause == rpc::Cause::kArchiveUnavailable) {
    error.context += remote::kColdRefusalAdvice;
  }
  return error;
}

Error ConnectErrorOf(const Failure& failure, bool has_tls) {
  const auto explain = [&failure](ErrorCode code, const char* advice) {
    return Error{code, "cannot open the cluster: " + failure.context + "; " + advice};
  };
  if (failure.context == kInterrupted) {
    return {ErrorCode::kUnavailable, failure.context};
  }
  if (failure.Has(WireCause::kPeerLacksTls)) {
    return explain(ErrorCode::kInvalidArgument, "write firn:// for a port without TLS");
  }
  if (failure.Has(WireCause::kTlsFailed) && !failure.Has(WireCause::kConnectionClosed)) {
    return explain(ErrorCode::kInvalidArgument, "check the host's name, and ca, cert and key");
  }
  if (failure.kind != FailureKind::kUnavailable) {
    return explain(ErrorCode::kInvalidArgument, "name the port of `firn serve --listen`");
  }
  if (failure.Has(WireCause::kPeerNeedsTls) || failure.Has(WireCause::kConnectionClosed)) {
    return explain(ErrorCode::kUnavailable,
                   has_tls ? "check that the port has TLS, and whether it needs cert and key"
                           : "check the port, and write firns:// if it has TLS");
  }
  return explain(ErrorCode::kUnavailable, "check the address, and that `firn serve` runs there");
}

Error ClosedError() { return {ErrorCode::kClosed, "the database is closed"}; }

}  // namespace firn::client
