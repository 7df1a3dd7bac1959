// SPDX-License-Identifier: Apache-2.0
#include "cli/store/store.h"

namespace firn::cli {

namespace {

client::Failure NoLeases() {
  return {client::FailureKind::kInvalid, "only etcd's keys have leases; pass --etcd"};
}

client::FailureKind FailureKindOf(ErrorCode code) {
  switch (code) {
    case ErrorCode::kInvalidArgument:
    case ErrorCode::kNotFound:
    case ErrorCode::kAlreadyExists: return client::FailureKind::kInvalid;
    case ErrorCode::kBusy:
    case ErrorCode::kUnavailable: return client::FailureKind::kUnavailable;
    case ErrorCode::kNoSpace:
    case ErrorCode::kReadOnly:
    case ErrorCode::kConflict:
    case ErrorCode::kUnsupported: return client::FailureKind::kRefused;
    case ErrorCode::kClosed: return client::FailureKind::kClosed;
    case ErrorCode::kCorruption:
    case ErrorCode::kIo: break;
  }
  return client::FailureKind::kServer;
}

}  // namespace

Reply<std::optional<std::chrono::seconds>> Store::LeaseTtl(std::int64_t /*lease*/) {
  return NoLeases();
}

Reply<std::int64_t> Store::GrantLease(std::chrono::seconds /*ttl*/) { return NoLeases(); }

client::Failure AsFailure(const Error& error) {
  return {FailureKindOf(error.code), error.Describe()};
}

}  // namespace firn::cli
