// SPDX-License-Identifier: Apache-2.0
// Compares the members' times with the true time. No member may ever apply a time of the future
// (I-R45). A member that lacks the readings of a majority of right clocks may be late.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "replica/cluster_testing.h"

namespace firn::simulation {

class ClockMonitor {
 public:
  ClockMonitor(TestCluster& cluster, std::function<void(const std::string&)> violation)
      : cluster_(cluster), violation_(std::move(violation)) {}

  void Step();

  UnixTime TrueNow() const { return ManualClock().UnixNow() + kStep * cluster_.now(); }
  // Whether the leaders have known the time since then, or for a stale read all running members.
  bool IsPunctualSince(UnixTime start, bool is_stale = false) const {
    return (is_stale ? doubted_by_any_at_ : doubted_at_) + kStep < start;
  }

  bool is_calm = false;             // Only clocks are faulty, so all members must know the time.
  bool has_wrong_majority = false;  // Now or earlier.

 private:
  TestCluster& cluster_;
  const std::function<void(const std::string&)> violation_;
  UnixTime doubted_at_{0};
  UnixTime doubted_by_any_at_{0};
};

}  // namespace firn::simulation
