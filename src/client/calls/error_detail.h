// SPDX-License-Identifier: Apache-2.0
//
// A node's explanation of a failed call, as read from the trailers. It mirrors ErrorDetail in
// kv.proto, which documents the reasons.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/rpc_cause.h"
#include "base/rpc_code.h"

namespace firn::client {

enum class Reason : std::uint8_t {
  kUnspecified,
  kNotLeader,
  kNoLeader,
  kOverloaded,
  kOutcomeUnknown,
  kNodeStopped,
  kTooStale,
  kSessionExpired,
  kResultForgotten,
  kScanExpired,
  kRefused,
  kDraining,
  kConflict,
  kSnapshotLost,
  kKeyspaceNotFound,
  kChangesLost,
};

// Names the expected cluster in a request, and the actual one in a refusal, in 16 hex digits.
inline constexpr const char* kClusterMetadata = "firn-cluster";
// Names the origin of the actual cluster in such a refusal, if it knows that.
inline constexpr const char* kOriginMetadata = "firn-origin";

struct ErrorDetail {
  Reason reason = Reason::kUnspecified;
  std::string leader_address{};
  std::uint64_t retry_after_ms = 0;
  // The node's cluster, if it refused a call that was meant for another one. Only a trailer has it.
  std::uint64_t foreign_cluster = 0;
  std::uint64_t foreign_origin = 0;  // See GetStatusResponse::origin_id.
  // Both are unspecified if the failure comes from a proxy, a transport or a server up to 0.5.0.
  // Otherwise the effect is set, and the cause unless it is from a newer version. To decide what to
  // do, use CauseOf and EffectOf.
  rpc::Cause cause = rpc::Cause::kUnspecified;
  rpc::Effect effect = rpc::Effect::kUnspecified;
};

// Parses a name such as "NOT_LEADER". A reason from a newer version is kUnspecified.
Reason ParseReason(std::string_view name);

// Returns "" if there is no such trailer.
std::string_view TrailerOf(const rpc::MetadataList& trailers, std::string_view name);

ErrorDetail ReadErrorDetail(const rpc::MetadataList& trailers);

}  // namespace firn::client
