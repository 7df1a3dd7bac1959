// SPDX-License-Identifier: Apache-2.0
//
// Looks up the keys of the claims that wait in the HoldQueue, and tells the queue when they expire
// (db/read/expiry_margin.h).
//
// Runs on the driver's thread, and reads on the prefetch lane.
#pragma once

#include <chrono>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "db/engine.h"
#include "db/read/expiry_margin.h"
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
    if (const auto expiries = task_.Take()) {
      holds_.NoteExpiries(*expiries);
    }
    if (task_.is_in_flight()) {
      return;
    }
    if (std::vector<HoldQueue::WaitingKeys> claims = holds_.TakeKeysToCheck(); !claims.empty()) {
      task_.Start([engine, now = clock_.Now(), time = clock_.SinceBoot() + cluster_clock_.offset(),
                   claims = std::move(claims)] {
        return FindExpiries(*engine, claims, now, std::chrono::floor<UnixTime>(time));
      });
    }
  }

 private:
  static HoldQueue::Expiries FindExpiries(const Engine& engine,
                                          const std::vector<HoldQueue::WaitingKeys>& claims,
                                          std::chrono::nanoseconds now, UnixTime cluster_time) {
    const auto get = [&engine](std::string_view key) {
      return engine.Get(key, {}, ReadMode::kKeysOnly);
    };
    HoldQueue::Expiries expiries;
    for (const HoldQueue::WaitingKeys& claim : claims) {
      expiries.emplace(claim.ticket, now + ShortestLifeOf(*claim.keys, cluster_time, get));
    }
    return expiries;
  }

  const Clock& clock_;
  const ClusterClock& cluster_clock_;
  HoldQueue& holds_;
  LaneTask<HoldQueue::Expiries> task_;
};

}  // namespace firn
