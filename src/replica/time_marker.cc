// SPDX-License-Identifier: Apache-2.0
#include "replica/time_marker.h"

#include <optional>

namespace firn {

TimeMarker::~TimeMarker() {
  served_.insert(served_.end(), waiting_.begin(), waiting_.end());
  Finish(CommandStatus::kStopped);
}

// Replies may come while the driver is destroyed, so only a turn starts the next step.
void TimeMarker::Turn() {
  if (step_ == Step::kMarked) {
    step_ = Step::kWaiting;
    setup_.read([this](CommandStatus status) { Finish(status); });
  }
  if (step_ != Step::kIdle || waiting_.empty()) {
    return;
  }
  step_ = Step::kWaiting;
  served_.swap(waiting_);
  setup_.mark([this](const CommandReply& reply) {
    if (reply.status == CommandStatus::kDone) {
      step_ = Step::kMarked;
    } else {
      Finish(reply.status == CommandStatus::kNotLeader ? CommandStatus::kUnknown : reply.status);
    }
  });
}

void TimeMarker::Finish(CommandStatus status) {
  step_ = Step::kIdle;
  for (const ReadCallback& reply : std::exchange(served_, {})) {
    reply(status);
  }
  if (!waiting_.empty() && status != CommandStatus::kStopped) {
    setup_.context.host.Wake();
  }
}

void TimeMarker::Maintain(EngineForReplica& engine, const ReplicaState& flushed) {
  constexpr std::chrono::seconds kCorrectionDelay{1};
  const ReplicaState& applied = setup_.applied;
  const std::optional<ClusterTime> time =
      applied.time == UnixTime{0} ? std::nullopt : setup_.clock.Read();
  if (!time) {
    return;
  }
  const std::chrono::nanoseconds now = setup_.context.scheduler.clock().Now();
  const UnixTime expiry = engine.next_expiry();
  const bool frees_space =
      flushed.time_floor < expiry && expiry <= time->floor && now >= may_flush_at_;
  if (frees_space && expiry <= applied.time_floor) {
    may_flush_at_ = now + setup_.context.config.mark_interval;
    static_cast<void>(engine.FlushSoon());  // The engine reports why it cannot flush.
  } else if (frees_space && now >= may_raise_floor_at_) {
    // The mark gets the leader's floor, which may lag behind this member's.
    may_raise_floor_at_ = now + setup_.context.config.mark_interval;
    Advance([](CommandStatus) {});
  } else if ((time->TurnsBack(applied.time) || setup_.clock.SupersedesLog()) &&
             now >= may_correct_at_) {
    may_correct_at_ = now + kCorrectionDelay;
    Advance([](CommandStatus) {});
  }
}

}  // namespace firn
