// SPDX-License-Identifier: Apache-2.0
//
// A deterministic scheduler with virtual time, for tests. Tasks run on the calling thread, on
// request or during a wait, and the seed picks the next lane. As with threads, each lane runs its
// tasks serially: a waiting task blocks its own lane but not the others.
//
// With more than one simulated thread, it accepts offered work, and a task that yields may be
// interrupted by others, which end before it continues.
//
// Aborts if the code under test deadlocks, or if a timer task waits. Not thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "env/scheduler.h"

namespace firn {

class SteppedScheduler final : public Scheduler {
 public:
  explicit SteppedScheduler(std::uint64_t seed, unsigned threads = 1)
      : random_(seed), threads_(threads) {}
  ~SteppedScheduler() override;  // Runs the tasks already submitted.

  // Runs one task; false when none can run.
  bool RunOne();
  void RunUntilIdle();
  // Advances virtual time, firing each timer at its deadline. A short task that a timer submits to
  // an idle lane runs at once, as it would on a thread.
  void Advance(std::chrono::nanoseconds duration);
  std::size_t pending() const;
  bool HasTasks(Lane lane) { return !StateOf(lane).tasks.empty(); }
  std::uint64_t TasksRun(Lane lane) { return StateOf(lane).tasks_run; }
  // Sets how far the wall clock is ahead of the right time.
  void SetWallClockError(std::chrono::milliseconds error) {
    clock_.StepWall(error - clock_.wall_error());
  }
  // For reboots and witnesses. Only Advance fires timers.
  ManualClock& manual_clock() { return clock_; }
  // While a lane is held its tasks wait, as behind one that hangs.
  void HoldLane(Lane lane, bool is_held) { StateOf(lane).is_held = is_held; }
  void ReleaseLanes();
  // The lane's tasks never start while another task waits. For tasks that may wait for that one,
  // which cannot continue before they return.
  void KeepOutermost(Lane lane) { StateOf(lane).is_outermost = true; }
  // The most tasks of the lane that have been under way at once.
  unsigned MostAtOnce(Lane lane) { return StateOf(lane).most_running; }
  // The steps of offered work that found something to do.
  std::uint64_t steps_helped() const { return steps_helped_; }
  std::uint64_t timers_fired() const { return timers_fired_; }
  // The virtual time that has passed inside waits and pauses.
  std::chrono::nanoseconds waited() const { return waited_; }

  void Submit(Lane lane, std::function<void()> task) override;
  std::unique_ptr<LaneQueue> OpenLane(const LaneOptions& options) override;
  unsigned threads() const override { return threads_; }
  bool OfferWork(Lane::Work work, std::function<bool()> step) override;
  void Yield() override;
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
  struct LaneState {
    std::deque<std::function<void()>> tasks;
    unsigned running = 0;
    unsigned running_max = 1;
    unsigned most_running = 0;
    std::uint64_t tasks_run = 0;
    bool is_held = false;
    bool is_outermost = false;
  };
  class Queue;
  struct Timer {
    std::chrono::nanoseconds interval;
    std::chrono::nanoseconds due;
    std::function<void()> task;
  };

  LaneState& StateOf(Lane lane) { return lanes_[{lane.name, lane.order}]; }
  bool CanRun(const LaneState& lane) const;
  void RunFirstOf(LaneState& lane);
  // Fires the next timer, moving the time to it; false when none is due by `limit`.
  bool FireNextTimer(std::chrono::nanoseconds limit);
  void MoveTo(std::chrono::nanoseconds time);

  Random random_;
  const unsigned threads_;
  std::uint64_t steps_helped_ = 0;
  std::uint64_t timers_fired_ = 0;
  unsigned running_ = 0;
  unsigned waits_ = 0;  // Under way.
  std::chrono::nanoseconds waited_{0};
  ManualClock clock_;
  // Parts that have a scheduler each in a program may share this one, and the name of a lane.
  std::map<std::pair<std::string_view, Lane::Order>, LaneState> lanes_;
  std::list<LaneState> owned_lanes_;
  std::map<TimerId, Timer> timers_;
  std::vector<LaneState*> woken_by_timer_;
  TimerId last_timer_ = 0;
  bool timer_running_ = false;
};

}  // namespace firn
