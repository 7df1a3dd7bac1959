// SPDX-License-Identifier: Apache-2.0
//
// The limits, intervals and timeouts of a running node.
#pragma once

#include <chrono>
#include <cstdint>

#include "raft/types.h"

namespace firn {

struct ReplicaTimings;

struct DriverConfig {
  NodeId id{};
  std::uint64_t seed = 0;
  // Random per run, so that proposal ids, read contexts and checkpoint ids never repeat.
  std::uint64_t boot = 0;
  std::uint64_t election_ticks = 10;
  std::chrono::milliseconds leader_lease{0};  // 0 is off. See LeaderLease.
  std::uint64_t group_bytes_max = std::uint64_t{1} << 20;
  std::uint64_t waiting_bytes_max = std::uint64_t{32} << 20;  // Limit on queued commands.
  std::uint64_t log_bytes_kept = std::uint64_t{64} << 20;     // Retained for peers to catch up.
  // A follower drops appends while more committed bytes than this wait to be applied.
  std::uint64_t apply_backlog_bytes_max = std::uint64_t{64} << 20;
  // A learner that has more of the log than this to write or apply is not promoted.
  std::uint64_t promotion_lag_bytes_max = std::uint64_t{16} << 20;
  // A message that Raft has deferred leaves after one to two times this, if it is still needed.
  std::chrono::milliseconds overdue_interval{2};
  // Set if clients read or watch the store without the driver's knowledge, as those of etcd do.
  bool needs_prompt_commits = false;
  std::uint64_t disk_timeout_ticks = 600;           // See DiskHealth::Tick.
  std::uint64_t history_checksum_interval = 1'024;  // Entries between checksum comparisons.
  std::uint64_t row_checksum_interval = std::uint64_t{1} << 20;  // See RowHashInterval.
  std::uint64_t scrub_round_ticks = 200;                         // See LogScrubber.
  std::uint64_t scrub_rounds_per_reread = 5;
  std::chrono::milliseconds mark_interval{60'000};  // See EntryClock.
  ReplicaTimings* timings = nullptr;                // Optional. Must outlive the driver.
};

}  // namespace firn
