// SPDX-License-Identifier: Apache-2.0
//
// Looks up the keys of the claims that wait in the HoldQueue, and tells the queue which claims have
// a key that is about to expire (db/read/expiry_margin.h).
//
// Runs on the driver's thread, and reads on the prefetch lane.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "db/engine.h"
#include "db/read/expiry_margin.h"
#include "db/version/local_read_scope.h"
#include "replica/cluster_clock.h"
#include "replica/hold_queue.h"
#include "replica/node/driver_context.h"
#include "replica/node/lane_task.h"
#include "replica/types/lanes.h"

namespace firn {

class ExpiryChecker {
 public:
  ExpiryChecker(const DriverContext& context, const ClusterClock& cluster_clock, HoldQueue& holds)
      : clock_(context.scheduler.clock()),
        cluster_clock_(cluster_clock),
        holds_(holds),
        task_(context, kPrefetchLane) {}

  void Turn(const std::shared_ptr<Engine>& engine) {
    if (const auto expiring = task_.Take()) {
      holds_.StopWaiting(*expiring);
    }
    if (task_.is_in_flight()) {
      return;
    }
    if (std::vector<HoldQueue::WaitingKeys> claims = holds_.TakeKeysToCheck(); !claims.empty()) {
      const auto now = std::chrono::floor<UnixTime>(clock_.Now() + cluster_clock_.offset());
      task_.Start(
          [engine, now, claims = std::move(claims)] { return FindExpiring(*engine, claims, now); });
    }
  }

 private:
  static std::set<std::uint64_t> FindExpiring(const Engine& engine,
                                              const std::vector<HoldQueue::WaitingKeys>& claims,
                                              UnixTime now) {
    const LocalReadScope local;  // A download would delay the checks of all other keys.
    const auto is_about_to_expire = [&](const std::string& key) {
      return IsAboutToExpire(engine.Get(key, {}, ReadMode::kKeysOnly), now);
    };
    std::set<std::uint64_t> expiring;
    for (const HoldQueue::WaitingKeys& claim : claims) {
      if (std::ranges::any_of(*claim.keys, is_about_to_expire)) {
        expiring.insert(claim.fingerprint);
      }
    }
    return expiring;
  }

  const Clock& clock_;
  const ClusterClock& cluster_clock_;
  HoldQueue& holds_;
  LaneTask<std::set<std::uint64_t>> task_;
};

}  // namespace firn
