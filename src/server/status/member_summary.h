// SPDX-License-Identifier: Apache-2.0
//
// What a member tells the others about itself, for their live pages
// (docs/internals/protocol/peer.md, "Calls"). Pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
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
  // Committed entries that the member has yet to write. Unknown at the start of a term.
  std::optional<std::uint64_t> lag{};

  friend bool operator==(const MemberProgress&, const MemberProgress&) = default;
};

struct ArchiveSummary {
  std::string state{};  // "current", "lagging", "unproved", "failing" or "stopped".
  std::string url{};    // Empty with users.
  std::uint64_t lag_ms = 0;
  std::optional<std::uint64_t> proof_age_ms{};
  std::uint64_t local_bytes = 0;
  std::uint64_t cold_bytes = 0;

  friend bool operator==(const ArchiveSummary&, const ArchiveSummary&) = default;
};

// A problem as the pages show it. It has no kind, because a later release may have other kinds.
struct ShownProblem {
  std::string state;  // See ProblemRow.
  std::string reason;
  std::string next_step;

  friend bool operator==(const ShownProblem&, const ShownProblem&) = default;
};
ShownProblem Show(const HealthProblem& problem);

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
  std::vector<ShownProblem> problems{};         // Only its own, the most urgent first.
  std::map<NodeId, MemberProgress> progress{};  // Only the leader knows it.
  std::optional<ArchiveSummary> archive{};

  friend bool operator==(const MemberSummary&, const MemberSummary&) = default;
};

MemberSummary SummarizeMember(const NodeReport& report);
// Keeps only the most urgent problems.
std::string Encode(const MemberSummary& summary);
// Ignores trailing bytes, so that later releases can add fields. kCorruption if malformed.
Result<MemberSummary> DecodeMemberSummary(std::string_view bytes);

}  // namespace firn::server
