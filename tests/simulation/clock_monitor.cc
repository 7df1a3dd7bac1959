// SPDX-License-Identifier: Apache-2.0
#include "simulation/clock_monitor.h"

#include <algorithm>
#include <chrono>

#include "simulation/transaction_history.h"

namespace firn::simulation {

void ClockMonitor::Step() {
  const UnixTime now = TrueNow();
  for (TestReplica* node : cluster_.hosts()) {
    if (!node->is_up() || !node->can_run()) {
      continue;
    }
    if (const auto lead = node->machine().state().time - now;
        lead > kTimeTolerance && !has_wrong_majority) {
      return violation_(NodeLabel(node->id()) + " expires keys early, by " +
                        std::to_string(lead.count()) + " ms");
    }
    if (std::chrono::abs(node->replica().ClusterNow() + node->replica().WallOffset() - now) >
            kTimeTolerance ||
        node->inspect().cluster_clock().status().uncertainty.count() > 0) {
      doubted_by_any_at_ = now;
      // A follower that doubts the time asks the leader, unless a disk is too full for that.
      if (node->inspect().is_leader() || has_wrong_majority ||
          std::ranges::any_of(cluster_.hosts(), [](const TestReplica* each) {
            return each->is_up() && each->inspect().needs_space();
          })) {
        doubted_at_ = now;
      }
      if (is_calm) {
        return violation_("a minority of wrong clocks misleads " + NodeLabel(node->id()));
      }
    }
  }
}

}  // namespace firn::simulation
