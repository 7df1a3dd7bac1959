// SPDX-License-Identifier: Apache-2.0
//
// Why is it slow? Compares how long the steps of calls took lately, and names the one that holds up
// the others, in plain words (`firn stats`, /api/v1/status). Thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <deque>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "firn/statistics.h"
#include "replica/timings.h"

namespace firn::server {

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

}  // namespace firn::server
