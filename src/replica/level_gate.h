// SPDX-License-Identifier: Apache-2.0
//
// Raises the cluster level, and holds commands back until this member has applied kBaseLevel. No
// other code asks for a level below that (docs/internals/format/replica-state.md, "Cluster level").
//
// The level only ever rises through the log, by a write that is conditional on the level before.
// Applying an old entry depends on the level (StateMachine::IsPermittedNow), so every member must
// see it rise at the same index. A follower submits that write too, because a leader of release
// 0.6.0 waits for a reason.
//
// Runs on the driver's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "raft/types.h"
#include "replica/applier.h"
#include "replica/node/driver_context.h"
#include "replica/node/node_parts.h"
#include "replica/types/command.h"
#include "replica/types/requests.h"

namespace firn {

class LevelGate {
 public:
  // The references must outlive the gate, and the gate the replies to `submit`.
  struct Setup {
    const DriverContext& context;
    const NodeParts& node;
    const RaftState& raft;
    const Applier& applier;
    std::function<void(const Command&, CommandWaiter&)> submit;  // Past the gate.
  };
  explicit LevelGate(Setup setup) : setup_(std::move(setup)) {}

  bool is_open() const { return setup_.applier.cluster_level() >= kBaseLevel; }
  // Calls `resume` once the gate is open. If that fails or takes long, the waiter is told instead
  // that its command was not applied.
  void Hold(CommandWaiter& waiter, std::function<void()> resume);
  void RefuseHeld(CommandStatus status);

  // Every member has just been seen to support kClusterLevel. An open gate makes one attempt,
  // because a member may be rolled back until the level has risen.
  void AllowNewestLevel() { allows_newest_ = true; }

  void Tick();
  void Turn();

 private:
  struct Held {
    CommandWaiter* waiter;
    std::function<void()> resume;
  };

  bool MayRaise() const;
  void Raise(std::uint64_t level);

  const Setup setup_;
  std::vector<Held> held_;
  std::uint64_t held_ticks_ = 0;  // The age of the first held command.
  bool allows_newest_ = false;
  bool is_raising_ = false;
  std::uint64_t pause_ticks_ = 0;  // Until the next attempt.
};

}  // namespace firn
