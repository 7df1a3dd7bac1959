// SPDX-License-Identifier: Apache-2.0
//
// Notifications follow the unlock, so that the task does not block on the mutex.
#include "replica/turn_arbiter.h"

namespace firn {
namespace {

// A guest has its own work to return to.
constexpr int kGuestTurnsMax = 3;

// Turns never nest, even if one process has several nodes.
thread_local bool is_thread_in_turn = false;

}  // namespace

void TurnArbiter::Request() {
  if (is_thread_in_turn || !DeferralScope::Defer(*this)) {
    CallTask();
  }
}

void TurnArbiter::CallTask() {
  bool notifies = false;
  {
    MutexLock lock(mutex_);
    notifies = !std::exchange(is_task_due_, true) && !is_running_;
  }
  if (notifies) {
    changed_.NotifyOne();
  }
}

void TurnArbiter::Close() {
  MutexLock lock(mutex_);
  is_closed_ = true;
  changed_.NotifyOne();
}

void TurnArbiter::RunDeferred() {
  for (int turns = 0; turns < kGuestTurnsMax; ++turns) {
    {
      MutexLock lock(mutex_);
      if (is_running_ || is_task_due_ || is_closed_) {
        has_input_ = true;
        return;
      }
      if (!next_.admits_guests) {
        break;
      }
      is_running_ = true;
      has_input_ = false;
    }
    if (!RunTurn(Runner::kGuest)) {
      return;
    }
  }
  CallTask();
}

bool TurnArbiter::Await() {
  MutexLock lock(mutex_);
  while (!is_closed_ && !is_task_due_) {
    sleeps_until_ = next_.deadline;
    const std::chrono::nanoseconds rest = sleeps_until_ - scheduler_.clock().Now();
    is_task_due_ = rest.count() <= 0;
    scheduler_.WaitFor(mutex_, changed_, rest, [this]() FIRN_REQUIRES(mutex_) {
      return is_closed_ || is_task_due_ || next_.deadline < sleeps_until_;
    });
  }
  scheduler_.Wait(mutex_, changed_, [this]() FIRN_REQUIRES(mutex_) { return !is_running_; });
  return !is_closed_;
}

bool TurnArbiter::RunIfDue() {
  {
    MutexLock lock(mutex_);
    if (is_closed_ || is_running_ || (!is_task_due_ && scheduler_.clock().Now() < next_.deadline)) {
      return false;
    }
    is_running_ = true;
    is_task_due_ = has_input_ = false;
  }
  if (RunTurn(Runner::kTask)) {
    CallTask();
  }
  return true;
}

// Messages and wake-ups leave after the turn is given up, because their receivers may take this
// thread's CPU.
bool TurnArbiter::RunTurn(Runner runner) {
  DeferralScope scope;
  const bool was_in_turn = std::exchange(is_thread_in_turn, true);
  const Next next = turn_(runner);
  bool has_input = false;
  bool notifies = false;
  {
    MutexLock lock(mutex_);
    is_running_ = false;
    next_ = next;
    has_input = has_input_;
    notifies = is_task_due_ || is_closed_ || next.deadline < sleeps_until_;
  }
  if (notifies) {
    changed_.NotifyOne();
  }
  scope.RunWork();
  is_thread_in_turn = was_in_turn;
  return has_input;
}

}  // namespace firn
