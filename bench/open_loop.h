// SPDX-License-Identifier: Apache-2.0
//
// Runs operations at a fixed rate, and records latencies second by second.
#pragma once

#include <sys/prctl.h>

#include <thread>
#include <vector>

#include "stats.h"

namespace firn::bench {

class Timeline {
 public:
  explicit Timeline(SteadyClock::time_point start) : start_(start) {}

  // An operation counts in the second in which it ends.
  void Add(SteadyClock::time_point begin, SteadyClock::time_point end) {
    for (; end - start_ >= std::chrono::seconds(std::ssize(seconds_) + 1); second_ = {}) {
      seconds_.push_back({{"operations", second_.count()},
                          {"p99_us", Micros(second_.Quantile(0.99))},
                          {"max_us", Micros(second_.max())}});
    }
    latencies_.Add(end - begin);
    second_.Add(end - begin);
  }

  const Histogram& latencies() const { return latencies_; }
  const std::vector<Figures>& seconds() const { return seconds_; }  // Only complete ones.

 private:
  SteadyClock::time_point start_;
  Histogram latencies_;
  Histogram second_;
  std::vector<Figures> seconds_;
};

// Calls `operation(number)` for the operations that are due, every 250 microseconds. Latency counts
// from that scheduled time, so a stall also counts against the operations that it delays.
Timeline RunOpenLoop(double per_second, Seconds duration, const auto& operation) {
  ::prctl(PR_SET_TIMERSLACK, 1);
  const auto start = SteadyClock::now();
  Timeline timeline(start);
  std::uint64_t done = 0;
  for (auto due = start; due - start < duration; due += std::chrono::microseconds(250)) {
    std::this_thread::sleep_until(due);
    while (static_cast<double>(done) < per_second * Seconds(due - start).count()) {
      operation(done++);
      timeline.Add(due, SteadyClock::now());
    }
  }
  return timeline;
}

}  // namespace firn::bench
