// SPDX-License-Identifier: Apache-2.0
//
// Applies committed groups on the apply lane, so that Raft never waits for the store (I-R22). It
// runs one batch of entries at a time. While it is busy, the state machine belongs to the lane: the
// driver's thread may use only its engine and its lessor, and the copy of its state that is kept
// here.
//
// Runs on the driver's thread, except for the batch.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "firn/result.h"
#include "replica/log/raft_log.h"
#include "replica/node/driver_context.h"
#include "replica/node/lane_task.h"
#include "replica/node/node_parts.h"
#include "replica/state/state_machine.h"
#include "replica/types/lanes.h"

namespace firn {

class Applier {
 public:
  Applier(const DriverContext& context, const NodeParts& node) : context_(context), node_(node) {
    Refresh();
  }
  ~Applier() { set_gives_up(true); }

  struct AppliedEntry {
    LogEntry entry;
    StateMachine::Applied result;
    std::chrono::nanoseconds start{};
    std::chrono::nanoseconds end{};
  };
  // A batch ends early when the memtables are full, or at an entry with one of these errors.
  struct Batch {
    std::vector<AppliedEntry> applied;
    std::optional<Error> log_error;
    std::optional<Error> store_error;
  };

  // The entries must follow state().index, and hold no membership change.
  void Start(std::vector<StoredEntry> entries);
  // Returns the batch once, after it has ended. state() then includes it.
  std::optional<Batch> Take();
  bool is_busy() const { return task_.is_in_flight(); }
  // Whether an entry waits for the archive's store, which has failed.
  bool awaits_cold_row() const { return awaits_cold_row_; }
  // While set, such an entry fails with kUnavailable. The state machine can then apply no other.
  void set_gives_up(bool gives_up) { gives_up_ = gives_up; }
  // Returns the size of a large wide entry, once, if applying it has begun. Otherwise returns 0.
  std::uint64_t TakeWideBytes() { return wide_bytes_.exchange(0, std::memory_order_relaxed); }

  // Call after changing or replacing the idle state machine.
  void Refresh();
  const ReplicaState& state() const { return state_; }
  // Rises within a batch, before the host learns of it, because callers then submit what it allows.
  std::uint64_t cluster_level() const { return cluster_level_; }

 private:
  Batch Run(std::vector<StoredEntry>& entries);
  Result<StateMachine::Applied> Apply(const LogEntry& entry);

  const DriverContext& context_;
  const NodeParts& node_;
  ReplicaState state_;
  std::atomic<std::uint64_t> cluster_level_{0};
  std::atomic<bool> gives_up_{false};
  std::atomic<bool> awaits_cold_row_{false};
  std::atomic<std::uint64_t> wide_bytes_{0};
  LaneTask<Batch> task_{context_, kApplyLane};
};

}  // namespace firn
