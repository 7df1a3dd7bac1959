// SPDX-License-Identifier: Apache-2.0
//
// Latency diagnosis, and the snapshot of a node that the status pages show. The snapshot holds
// plain values, so pages can be tested without a node.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "firn/statistics.h"
#include "replica/identity.h"
#include "replica/peer/peer_transport.h"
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

// --- Node report.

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
  Statistics engine{};
  std::vector<LevelInfo> levels{};
  std::optional<PeerTransportStatistics> peers{};
  RpcCounters rpc{};
  Measured times{};
  std::vector<std::string> slow_because{};  // See DiagnoseLatency.
};

// Prometheus' text format.
std::string RenderMetrics(const NodeReport& report);
// One JSON object.
std::string RenderStatus(const NodeReport& report);

}  // namespace firn::server
