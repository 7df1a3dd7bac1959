// SPDX-License-Identifier: Apache-2.0
//
// All that the pages of a node tell, as of one moment: plain values, so that pages can be tested
// without a node.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "firn/statistics.h"
#include "replica/identity.h"
#include "replica/peer/peer_transport.h"
#include "replica/replica.h"
#include "replica/timings.h"

namespace firn::server {

// --- Slowness.
//
// Why is it slow? Compares how long the steps of calls took lately, and names the one that holds up
// the others, in plain words (`firn stats`, /api/v1/status). Thread-safe.

struct NodeTimings {
  ReplicaTimings replica;
  // Calls of clients, from the request to the answer.
  Histogram reads{kMicroseconds};
  Histogram writes{kMicroseconds};
};

// What was measured up to a moment, or between two.
struct Measured {
  Histogram::Values log_writes{};
  Histogram::Values applies{};
  Histogram::Values groups{};
  Histogram::Values reads{};
  Histogram::Values writes{};
  std::chrono::nanoseconds held_back{0};  // Writes, since flushes and merges were behind.

  Measured Since(const Measured& earlier) const;
};
Measured Measure(const NodeTimings& timings, const Statistics& engine);

// One sentence for each cause; none: nothing is slow. `time` is that in which it was measured;
// `needs_space` is the replica's.
std::vector<std::string> DiagnoseLatency(const Measured& lately, std::chrono::nanoseconds time,
                                         bool needs_space = false);

// Remembers what was measured half a minute ago.
class RecentPast {
 public:
  // To be called every kStep.
  void Note(const Measured& measured) FIRN_EXCLUDES(mutex_);
  Measured Since(const Measured& now) const FIRN_EXCLUDES(mutex_);

  static constexpr std::chrono::milliseconds kStep{5'000};
  static constexpr std::chrono::milliseconds kLength{30'000};

 private:
  mutable Mutex mutex_;
  std::deque<Measured> notes_ FIRN_GUARDED_BY(mutex_);
};

// --- Node report.

// Of access control, since the start.
struct AccessCounters {
  std::map<std::string, std::uint64_t, std::less<>> refusals;  // Of calls, by reason.
  std::uint64_t logins_failed = 0;
  std::uint64_t logins_succeeded = 0;
};

// Of the services for clients, since the start.
struct RpcCounters {
  // How often a method ended with a status: ("firn.v1.KVService/Put", "OK").
  std::map<std::pair<std::string, std::string>, std::uint64_t> calls;
  std::uint64_t connections_accepted = 0;
  std::uint64_t connections_refused = 0;  // For want of room or descriptors.
  AccessCounters access{};
};

struct NodeReport {
  std::string version;
  std::string durability;  // "disk": what a client is told is synced on a majority.
  Identity identity{};
  std::chrono::seconds uptime{0};
  std::string awaits{};  // Why the node has not begun to serve yet; empty: it has.
  bool is_draining = false;
  std::string claimed_by{};  // Members of another cluster that take the node for theirs.
  bool was_removed = false;  // The others go on without it, as it was found out.
  ReplicaStatus replica{};
  Statistics engine{};
  std::vector<LevelInfo> levels{};
  std::optional<PeerTransportStatistics> peers{};
  RpcCounters rpc{};
  Measured times{};
  std::vector<std::string> slow_because{};  // See DiagnoseLatency.
};

// Why the node should not be sent requests; empty: it should.
std::string WhyNotReady(const NodeReport& report);

// Prometheus' text format.
std::string RenderMetrics(const NodeReport& report);
// For a browser: shows what RenderStatus says, once a second.
std::string_view NodePage();
// One JSON object.
std::string RenderStatus(const NodeReport& report);

}  // namespace firn::server
