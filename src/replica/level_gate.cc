// SPDX-License-Identifier: Apache-2.0
#include "replica/level_gate.h"

#include <chrono>
#include <memory>
#include <string>

#include "base/coding.h"
#include "etcd/store.h"
#include "replica/types/origin.h"
#include "wal/operations.h"

namespace firn {
namespace {

constexpr std::uint64_t kHoldTimeout = 2;  // Election timeouts.
constexpr std::uint64_t kRetryTicks = 2;

std::string RowOf(std::uint64_t number) {
  std::string row;
  PutVarint(row, number);
  return row;
}

}  // namespace

void LevelGate::Hold(CommandWaiter& waiter, std::function<void()> resume) {
  held_ticks_ = held_.empty() ? 0 : held_ticks_;
  held_.push_back({.waiter = &waiter, .resume = std::move(resume)});
}

void LevelGate::RefuseHeld(CommandStatus status) {
  for (const Held& held : std::exchange(held_, {})) {
    held.waiter->OnReply({.status = status});
  }
}

void LevelGate::Tick() {
  pause_ticks_ -= pause_ticks_ > 0 ? 1 : 0;
  if (++held_ticks_ > kHoldTimeout * setup_.context.config.election_ticks) {
    RefuseHeld(CommandStatus::kOverloaded);
  }
}

void LevelGate::Turn() {
  const std::uint64_t wanted = allows_newest_ ? kClusterLevel : kBaseLevel;
  if (setup_.applier.cluster_level() < wanted && MayRaise()) {
    Raise(wanted);
  }
  if (is_open()) {
    allows_newest_ = allows_newest_ && setup_.applier.is_busy();
    for (const Held& held : std::exchange(held_, {})) {
      held.resume();
    }
  }
}

// After an entry of the current term, the applied state has the level and the users of now.
bool LevelGate::MayRaise() const {
  return !is_raising_ && pause_ticks_ == 0 && !setup_.applier.is_busy() &&
         setup_.raft.leader != NodeId{} && setup_.applier.state().term == setup_.raft.hard.term;
}

void LevelGate::Raise(std::uint64_t level) {
  const ReplicaState& state = setup_.applier.state();
  const std::uint64_t before = setup_.applier.cluster_level();
  std::string operations = EncodeClusterLevel(level);
  if (setup_.node.machine->recorded_origin() == 0 && ProvesNoRestore(state.index)) {
    operations += EncodeOrigin(setup_.node.identity.cluster);
  }
  if (level == kClusterLevel) {
    const auto now =
        std::chrono::floor<std::chrono::seconds>(setup_.context.scheduler.clock().UnixNow());
    EncodePut(operations, kTokensSinceKey, RowOf(static_cast<std::uint64_t>(now.count())));
  }
  const auto bytes = std::make_shared<const std::pair<std::string, std::string>>(
      std::move(operations), before == 0 ? std::string() : RowOf(before));
  const auto on_reply = [this, bytes](const CommandReply& reply) {
    is_raising_ = false;
    pause_ticks_ = reply.status == CommandStatus::kDone && is_open() ? 0 : kRetryTicks;
    if (reply.status == CommandStatus::kFull || reply.status == CommandStatus::kColdRows) {
      RefuseHeld(reply.status);
    }
  };
  is_raising_ = true;
  allows_newest_ = allows_newest_ && !is_open();
  setup_.submit(
      {.condition = {.kind = before == 0 ? Condition::Kind::kAbsent : Condition::Kind::kValue,
                     .key = kClusterLevelKey,
                     .value = bytes->second},
       .operations = bytes->first,
       .author = {.auth_revision = state.etcd.auth_enabled ? state.etcd.auth_revision : 0}},
      NewWaiter(on_reply));
}

}  // namespace firn
