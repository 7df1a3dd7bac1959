// SPDX-License-Identifier: Apache-2.0
//
// Decides which thread runs the driver's next turn; only one does at a time (I-R49). A thread that
// brings input within a DeferralScope runs the turn itself at the end of that scope, as a guest,
// which saves a wake-up. The node's task runs all others: at deadlines, for input from elsewhere,
// and when guests leave work behind. No guest ever waits for a turn. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "env/deferral_scope.h"
#include "env/scheduler.h"

namespace firn {

class TurnArbiter final : public DeferredWork, public std::enable_shared_from_this<TurnArbiter> {
 public:
  enum class Runner : std::uint8_t { kTask, kGuest };
  // What a turn asks of the next one.
  struct Next {
    std::chrono::nanoseconds deadline{0};
    bool admits_guests = false;
  };
  using Turn = std::function<Next(Runner)>;

  // The first turn is the task's. A scope may keep the arbiter alive, but neither `scheduler` nor
  // `turn` is used once Await has returned false.
  TurnArbiter(Scheduler& scheduler, Turn turn) : scheduler_(scheduler), turn_(std::move(turn)) {}

  // Ensures that a turn begins after this call, but never within it.
  void Request() FIRN_EXCLUDES(mutex_);
  // Like Request, for work that would keep a guest too long.
  void CallTask() FIRN_EXCLUDES(mutex_);
  // No turn begins afterwards.
  void Close() FIRN_EXCLUDES(mutex_);

  // For the task. Waits until RunIfDue has work. Returns false once closed, after the last turn.
  bool Await() FIRN_EXCLUDES(mutex_);
  // Returns whether it ran a turn.
  bool RunIfDue() FIRN_EXCLUDES(mutex_);

  void RunDeferred() override FIRN_EXCLUDES(mutex_);

 private:
  // Returns whether input has arrived meanwhile.
  bool RunTurn(Runner runner) FIRN_EXCLUDES(mutex_);

  Scheduler& scheduler_;
  const Turn turn_;
  Mutex mutex_;
  ConditionVariable changed_;
  Next next_ FIRN_GUARDED_BY(mutex_);
  std::chrono::nanoseconds sleeps_until_ FIRN_GUARDED_BY(mutex_){0};  // The task.
  bool is_running_ FIRN_GUARDED_BY(mutex_) = false;
  bool has_input_ FIRN_GUARDED_BY(mutex_) = false;  // The running turn may have missed it.
  // The next turn is the task's, so that guests cannot starve the ticks.
  bool is_task_due_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_closed_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
