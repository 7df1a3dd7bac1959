// SPDX-License-Identifier: Apache-2.0
#include "client/calls/error_detail.h"

#include <algorithm>
#include <charconv>
#include <iterator>

namespace firn::client {
namespace {

rpc::Cause ParseCause(std::string_view name) {
  const auto* found = std::ranges::find(rpc::kCauses, name, &rpc::CauseRow::name);
  return found == std::end(rpc::kCauses) ? rpc::Cause::kUnspecified
                                         : static_cast<rpc::Cause>(found - rpc::kCauses);
}

// A missing effect, or one from a newer version, promises nothing.
rpc::Effect ParseEffect(std::string_view name) {
  for (const rpc::Effect effect : {rpc::Effect::kNotApplied, rpc::Effect::kNeverApplied}) {
    if (name == Name(effect)) {
      return effect;
    }
  }
  return rpc::Effect::kPossiblyApplied;
}

}  // namespace

Reason ParseReason(std::string_view name) {
  static constexpr std::string_view kNames[] = {
      "REASON_UNSPECIFIED", "NOT_LEADER",      "NO_LEADER",
      "OVERLOADED",         "OUTCOME_UNKNOWN", "NODE_STOPPED",
      "TOO_STALE",          "SESSION_EXPIRED", "RESULT_FORGOTTEN",
      "SCAN_EXPIRED",       "REFUSED",         "DRAINING",
      "CONFLICT",           "SNAPSHOT_LOST",   "KEYSPACE_NOT_FOUND",
      "CHANGES_LOST"};
  const auto* found = std::ranges::find(kNames, name);
  return found == std::end(kNames) ? Reason::kUnspecified : static_cast<Reason>(found - kNames);
}

std::string_view TrailerOf(const rpc::MetadataList& trailers, std::string_view name) {
  for (const auto& [each, value] : trailers) {
    if (each == name) {
      return value;
    }
  }
  return {};
}

ErrorDetail ReadErrorDetail(const rpc::MetadataList& trailers) {
  ErrorDetail detail{.reason = ParseReason(TrailerOf(trailers, "firn-reason")),
                     .leader_address = std::string(TrailerOf(trailers, "firn-leader"))};
  const std::string_view delay = TrailerOf(trailers, "firn-retry-after-ms");
  std::from_chars(delay.data(), delay.data() + delay.size(), detail.retry_after_ms);
  const std::string_view cluster = TrailerOf(trailers, kClusterMetadata);
  std::from_chars(cluster.data(), cluster.data() + cluster.size(), detail.foreign_cluster, 16);
  const std::string_view origin = TrailerOf(trailers, kOriginMetadata);
  std::from_chars(origin.data(), origin.data() + origin.size(), detail.foreign_origin, 16);
  if (const std::string_view cause = TrailerOf(trailers, rpc::kCauseTrailer); !cause.empty()) {
    detail.cause = ParseCause(cause);
    detail.effect = ParseEffect(TrailerOf(trailers, rpc::kEffectTrailer));
  }
  return detail;
}

}  // namespace firn::client
