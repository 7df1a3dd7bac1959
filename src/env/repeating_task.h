// SPDX-License-Identifier: Apache-2.0
//
// Background work that runs once at a time, however often it is scheduled, and once more when it
// was scheduled while it ran. Thread-safe; once stopped, it may outlive the scheduler.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "base/mutex.h"
#include "env/scheduler.h"

namespace firn {

class RepeatingTask {
 public:
  // When it was scheduled while it ran: again at once, or behind what others have submitted to the
  // lane meanwhile.
  enum class Again : std::uint8_t { kAtOnce, kBehindOthers };

  RepeatingTask(Scheduler& scheduler, Lane lane, std::function<void()> run,
                Again again = Again::kAtOnce)
      : scheduler_(scheduler), lane_(lane), again_(again), run_(std::move(run)) {}

  // Does not wait.
  void Schedule() FIRN_EXCLUDES(mutex_) {
    {
      MutexLock lock(mutex_);
      is_wanted_ = true;
      if (is_scheduled_ || is_stopped_) {
        return;
      }
      is_scheduled_ = true;
    }
    Submit();
  }

  bool is_scheduled() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return is_scheduled_;
  }

  // Waits until it neither runs nor is about to.
  void Await() FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    scheduler_.Wait(mutex_, ended_, [this]() FIRN_REQUIRES(mutex_) { return !is_scheduled_; });
  }

  // The same, and it is never run again.
  void Stop() FIRN_EXCLUDES(mutex_) {
    {
      MutexLock lock(mutex_);
      is_stopped_ = true;
    }
    Await();
  }

 private:
  void Submit() {
    scheduler_.Submit(lane_, [this] { Run(); });
  }

  void Run() FIRN_EXCLUDES(mutex_) {
    while (Begin()) {
      run_();
      if (again_ == Again::kBehindOthers && IsWanted()) {
        Submit();
        return;
      }
    }
  }

  // Whoever waits may end this object as soon as the answer is no.
  bool Begin() FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    if (is_wanted_ && !is_stopped_) {
      is_wanted_ = false;
      return true;
    }
    is_scheduled_ = false;
    ended_.NotifyAll();
    return false;
  }
  bool IsWanted() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return is_wanted_;
  }

  Scheduler& scheduler_;
  const Lane lane_;
  const Again again_;
  const std::function<void()> run_;
  mutable Mutex mutex_;
  ConditionVariable ended_;
  bool is_wanted_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_scheduled_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_stopped_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
