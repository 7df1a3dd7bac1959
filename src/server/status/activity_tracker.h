// SPDX-License-Identifier: Apache-2.0
//
// A node's recent requests, stalls and replication, for the live page.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "firn/statistics.h"
#include "replica/replica.h"
#include "replica/types/timings.h"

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
  std::chrono::nanoseconds cpu_time{0};
  std::uint64_t commits = 0;
  std::uint64_t conflicts = 0;
  // A difference keeps the later values of these.
  std::uint64_t resident_bytes = 0;
  std::chrono::milliseconds ended_at{0};  // Unix time.

  ActivitySample Since(const ActivitySample& earlier) const;
};
ActivitySample SampleActivity(std::chrono::nanoseconds uptime,
                              std::vector<OperationTotals> requests, const ReplicaTimings& timings,
                              const Statistics& engine);

// From best to worst. Members exchange these numbers (member_summary.h).
enum class Replication : std::uint8_t { kCurrent, kLagging, kSnapshot, kUnreachable };
std::string_view Name(Replication replication);
// The committed entries that a member has yet to write. Only the leader knows it.
std::uint64_t LagOf(const MemberStatus& member, LogIndex commit);

struct Activity {
  ActivitySample recent{};                                       // The last 30 to 35 seconds.
  std::vector<std::shared_ptr<const ActivitySample>> history{};  // One per step, oldest first.
  // Only the leader sees lag and snapshots. The others see who is connected to them.
  std::map<NodeId, Replication> members{};

  Replication ReplicationOf(NodeId member) const {
    const auto found = members.find(member);
    return found == members.end() ? Replication::kCurrent : found->second;
  }
};

// Keeps five minutes of history, so that charts are full when the page opens. Thread-safe.
class ActivityTracker {
 public:
  // Call every LatencyWindow::kStep.
  void Note(ActivitySample totals) FIRN_EXCLUDES(mutex_);
  // Call several times a second. Raft clears `is_active` at every quorum check, and a healthy
  // follower is often slightly behind, so either counts only if it persists.
  void NoteMembers(const ReplicaStatus& status, std::chrono::nanoseconds now,
                   std::chrono::nanoseconds tick, const std::function<bool(NodeId)>& is_connected)
      FIRN_EXCLUDES(mutex_);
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
