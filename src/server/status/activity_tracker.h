// SPDX-License-Identifier: Apache-2.0
//
// A node's recent requests, stalls and replication, for the live page.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "firn/statistics.h"
#include "replica/replica.h"
#include "replica/timings.h"

namespace firn::server {

// One kind of request, or one stage of a write.
struct OperationTotals {
  std::string_view kind{};  // A static string.
  std::uint64_t count = 0;
  std::uint64_t errors = 0;
  Histogram::Values latency{};
};

// Totals since startup, or the difference between two.
struct ActivitySample {
  std::chrono::nanoseconds time{0};
  std::vector<OperationTotals> requests{};
  std::vector<OperationTotals> stages{};
  std::array<std::chrono::nanoseconds, 3> stalls{};  // For flushes, level 0 and deeper levels.
  std::uint64_t written_bytes = 0;

  ActivitySample Since(const ActivitySample& earlier) const;
};
ActivitySample SampleActivity(std::chrono::nanoseconds uptime,
                              std::vector<OperationTotals> requests, const ReplicaTimings& timings,
                              const Statistics& engine);

enum class Replication : std::uint8_t { kCurrent, kLagging, kSnapshot, kUnreachable };

struct Activity {
  ActivitySample recent{};                                       // The last 30 to 35 seconds.
  std::vector<std::shared_ptr<const ActivitySample>> history{};  // One per step, oldest first.
  std::map<NodeId, Replication> members{};  // Empty unless this node is the leader.
};

// Keeps five minutes of history, so that charts are full when the page opens. Thread-safe.
class ActivityTracker {
 public:
  // Call every LatencyWindow::kStep.
  void Note(ActivitySample totals) FIRN_EXCLUDES(mutex_);
  // Call several times a second. Raft clears `is_active` at every quorum check, and a healthy
  // follower is often slightly behind, so either counts only if it persists.
  void NoteMembers(const ReplicaStatus& status, std::chrono::nanoseconds now,
                   std::chrono::nanoseconds tick) FIRN_EXCLUDES(mutex_);
  Activity Get(const ActivitySample& totals) const FIRN_EXCLUDES(mutex_);

  static constexpr std::size_t kSteps = 60;

 private:
  struct Progress {
    std::chrono::nanoseconds heard_at;
    std::chrono::nanoseconds current_at;  // The member has all entries committed by this time.
    std::chrono::nanoseconds target_at;   // When `target` was the commit index.
    LogIndex target;
    Replication state = Replication::kCurrent;
  };

  mutable Mutex mutex_;
  std::deque<ActivitySample> totals_ FIRN_GUARDED_BY(mutex_) = {ActivitySample{}};
  std::deque<std::shared_ptr<const ActivitySample>> history_ FIRN_GUARDED_BY(mutex_);
  std::map<NodeId, Progress> members_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
