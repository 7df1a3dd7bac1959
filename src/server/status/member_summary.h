// SPDX-License-Identifier: Apache-2.0
//
// What a member tells the others about itself, for their live pages (docs/protocol/peer.md,
// "Calls"). Pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "server/status/activity_tracker.h"
#include "server/status/health_diagnosis.h"
#include "server/status/node_report.h"

namespace firn::server {

struct MemberProgress {
  Replication replication = Replication::kCurrent;
  std::uint64_t lag = 0;  // Committed entries that the member has yet to write.

  friend bool operator==(const MemberProgress&, const MemberProgress&) = default;
};

struct MemberSummary {
  std::string version{};  // Empty for a release that sends no summary.
  std::string name{};
  std::string page_url{};
  std::string role{};  // As Raft names it.
  std::uint64_t applied = 0;
  std::uint64_t uptime_seconds = 0;
  std::uint64_t resident_bytes = 0;
  // These cover the recent window of ActivityTracker.
  std::uint64_t window_ms = 0;
  std::uint64_t cpu_ms = 0;
  std::uint64_t requests = 0;
  std::vector<HealthProblem> problems{};        // Only its own, the most urgent first.
  std::map<NodeId, MemberProgress> progress{};  // Only the leader knows it.

  friend bool operator==(const MemberSummary&, const MemberSummary&) = default;
};

MemberSummary SummarizeMember(const NodeReport& report);
std::string Encode(const MemberSummary& summary);
// Ignores trailing bytes, so that later releases can add fields. kCorruption if malformed.
Result<MemberSummary> DecodeMemberSummary(std::string_view bytes);

}  // namespace firn::server
