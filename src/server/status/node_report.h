// SPDX-License-Identifier: Apache-2.0
//
// The snapshot of a node that the status pages show, with its recent activity and a diagnosis of
// its latency and health. The snapshot holds plain values, so pages can be tested without a node.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "firn/statistics.h"
#include "replica/identity.h"
#include "replica/peer/peer_statistics.h"
#include "replica/replica.h"
#include "replica/timings.h"

namespace firn::server {

// --- Latency diagnosis.
//
// Compares recent latencies of each request stage and names the bottleneck in plain words (`firn
// stats`, /api/v1/status). Thread-safe.

struct NodeTimings {
  ReplicaTimings replica;
  // Client call latency, from request to response.
  Histogram reads{kMicroseconds};
  Histogram writes{kMicroseconds};
};

// Cumulative measurements, or the difference between two.
struct Measured {
  Histogram::Values log_writes{};
  Histogram::Values applies{};
  Histogram::Values groups{};
  Histogram::Values reads{};
  Histogram::Values writes{};
  std::chrono::nanoseconds write_stalls{0};  // Write stalls due to flush or compaction backlog.

  Measured Since(const Measured& earlier) const;
};
Measured Measure(const NodeTimings& timings, const Statistics& engine);

// Returns one sentence per cause, or none if nothing is slow. `time` is the measurement window;
// `needs_space` comes from the replica's status.
std::vector<std::string> DiagnoseLatency(const Measured& recent, std::chrono::nanoseconds time,
                                         bool needs_space = false);

// Keeps a 30-second sliding window of measurements.
class LatencyWindow {
 public:
  // Call every kStep.
  void Note(const Measured& measured) FIRN_EXCLUDES(mutex_);
  Measured Since(const Measured& now) const FIRN_EXCLUDES(mutex_);

  static constexpr std::chrono::milliseconds kStep{5'000};
  static constexpr std::chrono::milliseconds kLength{30'000};

 private:
  mutable Mutex mutex_;
  std::deque<Measured> samples_ FIRN_GUARDED_BY(mutex_);
};

// --- Recent activity.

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

// --- Node report.

// As df reports it: blocks reserved for root are neither used nor free.
struct DiskUsage {
  std::uint64_t used_bytes = 0;
  std::uint64_t free_bytes = 0;
};
std::optional<DiskUsage> DiskUsageOf(const std::string& directory);

// Totals since startup.
struct AccessCounters {
  std::map<std::string, std::uint64_t, std::less<>> refusals;  // Rejected calls by reason.
  std::uint64_t logins_failed = 0;
  std::uint64_t logins_succeeded = 0;
};

// Totals since startup.
struct RpcCounters {
  // Completed calls by method and status: ("firn.v1.KVService/Put", "OK").
  std::map<std::pair<std::string, std::string>, std::uint64_t> calls;
  std::uint64_t connections_accepted = 0;
  std::uint64_t connections_refused = 0;  // Over a limit or out of file descriptors.
  AccessCounters access{};
};

struct NodeReport {
  std::string version;
  std::string durability;  // "disk": acknowledged writes are synced on a quorum.
  Identity identity{};
  std::chrono::seconds uptime{0};
  std::string startup_status{};  // What startup is waiting for; empty once serving.
  bool is_draining = false;
  std::string claimed_by{};  // The foreign member that claims this node, if any.
  bool was_removed = false;  // The node has detected its removal from the cluster.
  ReplicaStatus replica{};
  std::vector<etcd::Alarm> alarms{};
  Statistics engine{};
  std::vector<LevelInfo> levels{};
  std::optional<DiskUsage> disk{};
  Activity activity{};
  std::optional<PeerTransportStatistics> peers{};
  RpcCounters rpc{};
  Measured times{};
  std::vector<std::string> slow_because{};  // See DiagnoseLatency.
};

struct HealthProblem {
  // "starting", "draining", "no_quorum", "unavailable", "failed", or "degraded" if still ready.
  std::string_view state;
  std::string reason;
  std::string next_step;
};
// The damage that the node is waiting to have repaired, if any.
std::optional<HealthProblem> RepairProblem(const ReplicaStatus& status);
// Returns nothing if the node is ready for requests.
std::optional<HealthProblem> ReadinessProblem(const NodeReport& report);
// Returns the most urgent problem first, or none if the node is healthy.
std::vector<HealthProblem> DiagnoseHealth(const NodeReport& report);

// Prometheus' text format.
std::string RenderMetrics(const NodeReport& report);
// One JSON object. `with_charts` adds the history and the positions of tables.
std::string RenderStatus(const NodeReport& report, bool with_charts = false);

}  // namespace firn::server
