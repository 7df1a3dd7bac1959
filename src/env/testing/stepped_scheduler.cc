// SPDX-License-Identifier: Apache-2.0
#include "env/testing/stepped_scheduler.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "env/timer_scope.h"

namespace firn {
namespace {

using std::chrono::nanoseconds;

// A wait that exceeds this much virtual time counts as a deadlock.
constexpr nanoseconds kDeadlockAfter = std::chrono::hours(1);

}  // namespace

SteppedScheduler::~SteppedScheduler() { RunUntilIdle(); }

bool SteppedScheduler::CanRun(const LaneState& lane) const {
  return !lane.tasks.empty() && !lane.is_held && lane.running < lane.running_max &&
         (!lane.is_outermost || running_ == 0 || waits_ == 0);
}

bool SteppedScheduler::RunOne() {
  std::vector<LaneState*> runnable;
  for (auto& [name, lane] : lanes_) {
    if (CanRun(lane)) {
      runnable.push_back(&lane);
    }
  }
  for (LaneState& lane : owned_lanes_) {
    if (CanRun(lane)) {
      runnable.push_back(&lane);
    }
  }
  if (runnable.empty()) {
    return false;
  }
  RunFirstOf(*runnable[random_.Below(runnable.size())]);
  return true;
}

void SteppedScheduler::RunFirstOf(LaneState& lane) {
  const std::function<void()> task = std::move(lane.tasks.front());
  lane.tasks.pop_front();
  lane.most_running = std::max(lane.most_running, ++lane.running);
  ++running_;
  task();
  --running_;
  --lane.running;
  ++lane.tasks_run;
}

void SteppedScheduler::RunUntilIdle() {
  while (RunOne()) {
  }
}

std::size_t SteppedScheduler::pending() const {
  std::size_t count = 0;
  for (const auto& [name, lane] : lanes_) {
    count += lane.tasks.size();
  }
  for (const LaneState& lane : owned_lanes_) {
    count += lane.tasks.size();
  }
  return count;
}

void SteppedScheduler::ReleaseLanes() {
  for (auto& [name, lane] : lanes_) {
    lane.is_held = false;
  }
}

void SteppedScheduler::Submit(Lane lane, std::function<void()> task) {
  LaneState& state = StateOf(lane);
  state.running_max = lane.order == Lane::Order::kSerial ? 1 : threads_;
  if (timer_running_ && lane.work == Lane::Work::kShort && state.tasks.empty()) {
    woken_by_timer_.push_back(&state);
  }
  state.tasks.push_back(std::move(task));
}

class SteppedScheduler::Queue final : public LaneQueue {
 public:
  Queue(SteppedScheduler& scheduler, std::size_t threads)
      : scheduler_(scheduler), lane_(scheduler.owned_lanes_.emplace(scheduler.owned_lanes_.end())) {
    lane_->running_max = static_cast<unsigned>(threads);
  }
  ~Queue() override { scheduler_.owned_lanes_.erase(lane_); }

  bool Submit(std::size_t waiting_max, std::function<void()> task) override {
    if (lane_->tasks.size() >= waiting_max) {
      return false;
    }
    lane_->tasks.push_back(std::move(task));
    return true;
  }
  void Drain() override {
    Mutex mutex;
    ConditionVariable unused;
    MutexLock lock(mutex);
    scheduler_.Wait(mutex, unused, [this] { return lane_->tasks.empty() && lane_->running == 0; });
  }

 private:
  SteppedScheduler& scheduler_;
  const std::list<LaneState>::iterator lane_;
};

std::unique_ptr<LaneQueue> SteppedScheduler::OpenLane(const LaneOptions& options) {
  return std::make_unique<Queue>(*this, options.threads);
}

bool SteppedScheduler::OfferWork(Lane::Work work, std::function<bool()> step) {
  constexpr Lane kHelpLane{"help", Lane::Work::kLong, Lane::Order::kSideBySide};
  if (threads_ == 1 || StateOf(kHelpLane).tasks.size() + 1 >= threads_ || random_.Below(8) == 0) {
    return false;
  }
  Submit(kHelpLane, [this, work, step = std::move(step)] {
    if (step()) {
      ++steps_helped_;
      OfferWork(work, step);
    }
  });
  return true;
}

void SteppedScheduler::Yield() {
  while (threads_ > 1 && random_.Below(3) != 0 && RunOne()) {
  }
}

TimerId SteppedScheduler::Every(nanoseconds interval, std::function<void()> task) {
  FIRN_CHECK(interval.count() > 0, interval.count());
  timers_[++last_timer_] = {interval, clock_.Now() + interval, std::move(task)};
  return last_timer_;
}

void SteppedScheduler::Cancel(TimerId timer) { timers_.erase(timer); }

void SteppedScheduler::MoveTo(nanoseconds time) {
  const nanoseconds duration = std::max(time - clock_.Now(), nanoseconds(0));
  clock_.Advance(duration);
  waited_ += waits_ > 0 ? duration : nanoseconds(0);
}

bool SteppedScheduler::FireNextTimer(nanoseconds limit) {
  const auto next =
      std::min_element(timers_.begin(), timers_.end(),
                       [](const auto& a, const auto& b) { return a.second.due < b.second.due; });
  if (timer_running_ || next == timers_.end() || next->second.due > limit) {
    return false;
  }
  MoveTo(next->second.due);
  next->second.due += next->second.interval;
  const std::function<void()> task = next->second.task;
  timer_running_ = true;
  ++timers_fired_;
  {
    const TimerScope scope;
    task();
  }
  timer_running_ = false;
  for (LaneState* lane : std::exchange(woken_by_timer_, {})) {
    if (CanRun(*lane)) {
      RunFirstOf(*lane);
    }
  }
  return true;
}

void SteppedScheduler::Advance(nanoseconds duration) {
  const nanoseconds end = clock_.Now() + duration;
  while (FireNextTimer(end)) {
  }
  MoveTo(end);
}

void SteppedScheduler::Pause(nanoseconds duration) {
  TimerScope::CheckOutside();
  ++waits_;
  RunOne();
  Advance(duration);
  --waits_;
}

void SteppedScheduler::Wait(Mutex& mutex, ConditionVariable& condition,
                            const std::function<bool()>& done) {
  const bool came = WaitFor(mutex, condition, kDeadlockAfter, done);
  FIRN_CHECK(came, "deadlock: nothing that can run ends this wait");
}

bool SteppedScheduler::WaitFor(Mutex& mutex, ConditionVariable&, nanoseconds limit,
                               const std::function<bool()>& done) {
  TimerScope::CheckOutside();
  const nanoseconds deadline = clock_.Now() + limit;
  ++waits_;
  bool is_done = done();
  for (bool progress = true; progress && !is_done; is_done = done()) {
    mutex.Unlock();
    progress = RunOne() || FireNextTimer(deadline);
    mutex.Lock();
    if (!progress) {
      MoveTo(deadline);
    }
  }
  --waits_;
  return is_done;
}

}  // namespace firn
