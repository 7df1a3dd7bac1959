// SPDX-License-Identifier: Apache-2.0
//
// A deterministic scheduler with virtual time, for tests. Tasks run on the calling thread, on
// request or during a wait, and the seed picks the next lane. As with threads, each lane runs its
// tasks serially: a waiting task blocks its own lane but not the others.
//
// Aborts if the code under test deadlocks. Not thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string_view>

#include "base/random.h"
#include "env/scheduler.h"

namespace firn {

class SteppedScheduler final : public Scheduler {
 public:
  explicit SteppedScheduler(std::uint64_t seed) : random_(seed) {}
  ~SteppedScheduler() override;  // Runs the tasks already submitted.

  // Runs one task; false when none can run.
  bool RunOne();
  void RunUntilIdle();
  // Advances virtual time, firing each timer at its deadline.
  void Advance(std::chrono::nanoseconds duration);
  std::size_t pending() const;
  // Sets how far the wall clock is ahead of the right time.
  void SetWallClockError(std::chrono::milliseconds error) { clock_.error = error; }
  // While a lane is held its tasks wait, as behind one that hangs.
  void HoldLane(Lane lane, bool is_held) { lanes_[lane.name].running = is_held; }

  void Submit(Lane lane, std::function<void()> task) override;
  TimerId Every(std::chrono::nanoseconds interval, std::function<void()> task) override;
  void Cancel(TimerId timer) override;
  // Runs tasks, and when none can run moves on to the next timer.
  void Wait(Mutex& mutex, ConditionVariable& condition, const std::function<bool()>& done) override
      FIRN_REQUIRES(mutex);
  bool WaitFor(Mutex& mutex, ConditionVariable& condition, std::chrono::nanoseconds limit,
               const std::function<bool()>& done) override FIRN_REQUIRES(mutex);
  // Runs one task if there is one, then advances.
  void Pause(std::chrono::nanoseconds duration) override;
  const Clock& clock() const override { return clock_; }

 private:
  struct SkewedClock final : Clock {
    std::chrono::nanoseconds Now() const override { return right.Now(); }
    std::chrono::milliseconds UnixNow() const override { return right.UnixNow() + error; }

    ManualClock right;
    std::chrono::milliseconds error{0};
  };
  struct LaneState {
    std::deque<std::function<void()>> tasks;
    bool running = false;
  };
  struct Timer {
    std::chrono::nanoseconds interval;
    std::chrono::nanoseconds due;
    std::function<void()> task;
  };

  // Fires the next timer, moving the time to it; false when none is due by `limit`.
  bool FireNextTimer(std::chrono::nanoseconds limit);
  void MoveTo(std::chrono::nanoseconds time);

  Random random_;
  SkewedClock clock_;
  std::map<std::string_view, LaneState> lanes_;  // By name.
  std::map<TimerId, Timer> timers_;
  TimerId last_timer_ = 0;
  bool timer_running_ = false;
};

}  // namespace firn
