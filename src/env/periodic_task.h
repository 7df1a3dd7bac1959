// SPDX-License-Identifier: Apache-2.0
//
// A background task that runs on a lane at a fixed interval. The timer only schedules it, so the
// task may wait for a disk without delaying other timers. Ticks during a run are coalesced.
// Thread-safe.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "env/repeating_task.h"
#include "env/scheduler.h"

namespace firn {

class PeriodicTask {
 public:
  PeriodicTask(Scheduler& scheduler, Lane lane, std::function<void()> run)
      : scheduler_(scheduler),
        task_(scheduler, lane, std::move(run), RepeatingTask::Again::kBehindOthers) {}

  // The first run is one interval from now. Has no effect while started, or after Stop.
  void Start(std::chrono::nanoseconds interval) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    if (!timer_ && !is_stopped_) {
      timer_ = scheduler_.Every(interval, [this] { task_.Schedule(); });
    }
  }

  // Adds a run between the ticks.
  void Schedule() { task_.Schedule(); }

  // Ends the ticks until the next Start. A scheduled run still takes place.
  void Suspend() FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    if (const std::optional<TimerId> timer = std::exchange(timer_, std::nullopt)) {
      scheduler_.Cancel(*timer);
    }
  }

  // Prevents further runs, and waits for the current one. Call before destruction.
  void Stop() FIRN_EXCLUDES(mutex_) {
    {
      MutexLock lock(mutex_);
      is_stopped_ = true;
    }
    Suspend();
    task_.Stop();
  }

 private:
  Scheduler& scheduler_;
  RepeatingTask task_;
  Mutex mutex_;
  std::optional<TimerId> timer_ FIRN_GUARDED_BY(mutex_);
  bool is_stopped_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn
