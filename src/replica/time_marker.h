// SPDX-License-Identifier: Apache-2.0
//
// Advances the applied time when no client writes, with time marks: for reads that have met a key
// whose expiry is due, for compactions that could drop expired rows, and when the leader or the
// clocks have changed. A cluster that has no time writes none. Runs on the driver's thread.
#pragma once

#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include "db/engine.h"
#include "replica/cluster_clock.h"
#include "replica/node/driver_context.h"
#include "replica/types/requests.h"

namespace firn {

class TimeMarker {
 public:
  // The references must outlive the marker, and the marker the replies to `mark` and `read`.
  struct Setup {
    const DriverContext& context;
    const ReplicaState& applied;
    ClusterClock& clock;
    std::function<void(CommandCallback)> mark;
    std::function<void(ReadCallback)> read;
  };
  explicit TimeMarker(Setup setup) : setup_(std::move(setup)) {}
  ~TimeMarker();
  TimeMarker(const TimeMarker&) = delete;
  TimeMarker& operator=(const TimeMarker&) = delete;

  // kDone: this member has applied a time that the leader read after the call.
  void Advance(ReadCallback reply) { waiting_.push_back(std::move(reply)); }
  void Turn();
  // `flushed` is the state in the engine's tables.
  void Maintain(EngineForReplica& engine, const ReplicaState& flushed);

 private:
  enum class Step : std::uint8_t { kIdle, kWaiting, kMarked };

  void Finish(CommandStatus status);

  const Setup setup_;
  Step step_ = Step::kIdle;
  std::vector<ReadCallback> served_;  // By the mark in flight.
  std::vector<ReadCallback> waiting_;
  std::chrono::nanoseconds may_raise_floor_at_{0};
  std::chrono::nanoseconds may_correct_at_{0};
  std::chrono::nanoseconds may_flush_at_{0};
};

}  // namespace firn
