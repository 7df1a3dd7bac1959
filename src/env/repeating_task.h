// SPDX-License-Identifier: Apache-2.0
//
// A background task that never runs concurrently with itself. Schedule calls are coalesced; one
// during a run triggers another run. Thread-safe. Once stopped, it may outlive the scheduler.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "base/mutex.h"
#include "env/scheduler.h"

namespace firn {

class RepeatingTask {
 public:
  // Whether a task scheduled during its run reruns immediately or goes to the back of the lane.
  enum class Again : std::uint8_t { kAtOnce, kBehindOthers };

  RepeatingTask(Scheduler& scheduler, Lane lane, std::function<void()> run,
                Again again = Again::kAtOnce)
      : scheduler_(scheduler), again_(again), run_(std::move(run)), lane_(lane) {}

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

  // Takes effect when the task is next queued.
  void MoveTo(Lane lane) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    lane_ = lane;
  }

  bool is_scheduled() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return is_scheduled_;
  }

  // Waits until the task is neither running nor queued.
  void Await() FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    scheduler_.Wait(mutex_, ended_, [this]() FIRN_REQUIRES(mutex_) { return !is_scheduled_; });
  }

  // Like Await, but also prevents further runs.
  void Stop() FIRN_EXCLUDES(mutex_) {
    {
      MutexLock lock(mutex_);
      is_stopped_ = true;
    }
    Await();
  }

 private:
  Lane lane() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return lane_;
  }
  void Submit() {
    scheduler_.Submit(lane(), [this] { Run(); });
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

  // Once this returns false, a waiter may destroy the object.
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
  const Again again_;
  const std::function<void()> run_;
  mutable Mutex mutex_;
  ConditionVariable ended_;
  Lane lane_ FIRN_GUARDED_BY(mutex_);
  bool is_wanted_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_scheduled_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_stopped_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
