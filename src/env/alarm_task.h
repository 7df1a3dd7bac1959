// SPDX-License-Identifier: Apache-2.0
//
// Like PeriodicTask, but it runs only after Alarm::Wake, or when its last run said that it is due.
//
// A run that was woken is always followed by another tick. Steady use thus keeps one timer, and a
// caller of Wake needs no fence: if its change races with one run, the next sees it. Thread-safe.
#pragma once

#include <chrono>
#include <functional>
#include <utility>

#include "env/alarm.h"
#include "env/repeating_task.h"
#include "env/scheduler.h"

namespace firn {

class AlarmTask {
 public:
  // `run` returns the monotonic time at which it is next due, or Alarm::kNever. It then runs at
  // most one interval late. A time in the past asks for the next tick. `alarm` serves only this
  // task.
  AlarmTask(Scheduler& scheduler, Lane lane, Alarm& alarm,
            std::function<std::chrono::nanoseconds()> run)
      : scheduler_(scheduler),
        alarm_(alarm),
        run_(std::move(run)),
        task_(scheduler, lane, [this] { Run(); }, RepeatingTask::Again::kBehindOthers) {}

  // The first run is one interval from now. Has no effect while started, or after Stop.
  void Start(std::chrono::nanoseconds interval) {
    alarm_.Start(scheduler_, interval, [this] { task_.Schedule(); });
  }

  // Adds a run between the ticks.
  void Schedule() { task_.Schedule(); }

  // Prevents further runs, and waits for the current one. Call before destruction.
  void Stop() {
    alarm_.Stop();
    task_.Stop();
  }

  // Whether Wake has asked for the current run. Call only from the task.
  bool was_woken() const { return was_woken_; }

 private:
  void Run() {
    was_woken_ = alarm_.BeginRun();
    const std::chrono::nanoseconds due = run_();
    alarm_.EndRun(was_woken_ ? std::chrono::nanoseconds(0) : due);
  }

  Scheduler& scheduler_;
  Alarm& alarm_;
  const std::function<std::chrono::nanoseconds()> run_;
  bool was_woken_ = false;
  RepeatingTask task_;
};

}  // namespace firn
