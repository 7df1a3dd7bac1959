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
  // Whether all running members have known the time since then.
  bool IsPunctualSince(UnixTime start) const { return doubted_at_ + kStep < start; }

  bool is_calm = false;             // Only clocks are faulty, so all members must know the time.
  bool has_wrong_majority = false;  // Now or earlier.

 private:
  TestCluster& cluster_;
  const std::function<void(const std::string&)> violation_;
  UnixTime doubted_at_{0};
};

}  // namespace firn::simulation
