// SPDX-License-Identifier: Apache-2.0
#include "cli/store/store.h"

#include "base/check.h"
#include "base/clock.h"

namespace firn::cli {

namespace {

constexpr const char* kNoLeases = "only etcd's keys have leases; pass --etcd";
constexpr const char* kNoKeyspaces = "etcd's API has no keyspaces; omit --etcd";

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
    case ErrorCode::kUnknownOutcome: return client::FailureKind::kUnknownOutcome;
    case ErrorCode::kSnapshotLost: return client::FailureKind::kScanExpired;
    case ErrorCode::kClosed: return client::FailureKind::kClosed;
    case ErrorCode::kCorruption:
    case ErrorCode::kIo: break;
  }
  return client::FailureKind::kServer;
}

}  // namespace

Reply<std::uint64_t> Store::Count(const KeySpan& keys, Staleness staleness) {
  std::uint64_t count = 0;
  FIRN_TRY(Scan({.keys = keys, .keys_only = true, .staleness = staleness}, [&](const StoreEntry&) {
    ++count;
    return true;
  }));
  return count;
}

Reply<Incremented> Store::Increment(std::string_view /*key*/, std::int64_t /*number*/,
                                    Ttl /*ttl*/) {
  return InvalidRequest("etcd's API cannot add to a value; omit --etcd");
}

Reply<std::chrono::milliseconds> Store::Now() { return MonotonicClock().UnixNow(); }

Reply<Done> Store::SelectKeyspace(const std::optional<std::string>& /*name*/) {
  return InvalidRequest(kNoKeyspaces);
}

Reply<bool> Store::SelectKeyspaceIfExists(const std::string& name) {
  const Reply<Done> selected = SelectKeyspace(name);
  if (!selected && selected.error().kind != client::FailureKind::kNoKeyspace) {
    return selected.error();
  }
  return selected.has_value();
}

Reply<std::vector<std::string>> Store::ListKeyspaces() { return InvalidRequest(kNoKeyspaces); }

Reply<std::vector<WantedKeyspace>> Store::DescribeKeyspaces() {
  return InvalidRequest(kNoKeyspaces);
}

Reply<KeyspaceOptions> Store::SelectedKeyspaceOptions() { return InvalidRequest(kNoKeyspaces); }

Reply<Done> Store::CreateKeyspace(const std::string& /*name*/, const KeyspaceOptions& /*options*/) {
  return InvalidRequest(kNoKeyspaces);
}

Reply<Done> Store::CreateKeyspaces(std::span<const WantedKeyspace> /*keyspaces*/) {
  return InvalidRequest(kNoKeyspaces);
}

Reply<Done> Store::DropKeyspace(const std::string& /*name*/) {
  return InvalidRequest(kNoKeyspaces);
}

Reply<std::optional<std::chrono::seconds>> Store::LeaseTtl(std::int64_t /*lease*/) {
  return InvalidRequest(kNoLeases);
}

Reply<std::int64_t> Store::GrantLease(std::chrono::seconds /*ttl*/) {
  return InvalidRequest(kNoLeases);
}

client::Failure AsFailure(const Error& error) {
  return {FailureKindOf(error.code), error.Describe()};
}

}  // namespace firn::cli
