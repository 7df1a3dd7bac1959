// SPDX-License-Identifier: Apache-2.0
#include "env/thread_scheduler.h"

#include <algorithm>
#include <list>
#include <map>
#include <set>
#include <stdexcept>
#include <string_view>
#include <thread>
#include <utility>

#include "base/check.h"
#include "env/thread_calls.h"
#include "env/thread_group.h"
#include "env/timer_scope.h"
#include "env/usable_cpus.h"
#include "firn/result.h"

namespace firn {

namespace {

using std::chrono::nanoseconds;

constexpr nanoseconds kNoTime = nanoseconds::max();
constexpr nanoseconds kStallCheckInterval = ThreadGroup::kStallTime / 5;

bool IsAwaited(Lane::Work work) { return work != Lane::Work::kOverdue && !HasLowPriority(work); }

// Helpers are kept apart from the threads that run tasks. Each thread that has written a table
// retains about a megabyte in its malloc arena, and there are often far fewer tasks than helpers.
ThreadGroup::Policy HelpersOf(Lane::Work work, std::size_t threads) {
  if (IsAwaited(work)) {
    return {"firn-help", threads, Lane::Work::kLong};
  }
  return work == Lane::Work::kOverdue
             ? ThreadGroup::Policy{"firn-help-late", threads, work}
             : ThreadGroup::Policy{"firn-help-nice", threads, Lane::Work::kBackground};
}

// Unlike CLOCK_MONOTONIC, keeps running during suspend, so that staleness bounds and deadlines
// still hold after a resume.
class BootTimeClock final : public MonotonicClock {
 public:
  std::chrono::milliseconds UnixNow() const override {
    return std::chrono::duration_cast<std::chrono::milliseconds>(posix::CoarseUnixTime());
  }
  nanoseconds Now() const override { return posix::TimeSinceBoot(); }
};

// The thread groups and timers of one scheduler, or of several that share them.
class ThreadPool final : public SharedThreads {
 public:
  ThreadPool(bool is_shared, unsigned threads)
      : is_shared_(is_shared), threads_max_(threads != 0 ? threads : std::max(2U, UsableCpus())) {}
  ~ThreadPool() override;
  std::shared_ptr<Scheduler> MakeScheduler() override;

  Result<void> Start(std::span<const Lane> lanes);
  ThreadGroup& GroupOf(Lane lane) FIRN_EXCLUDES(mutex_);
  bool OfferWork(Lane::Work work, std::function<bool()> step);
  unsigned threads() const { return threads_max_; }
  bool is_shared() const { return is_shared_; }
  void StopTimers() FIRN_EXCLUDES(mutex_);
  TimerId Every(nanoseconds interval, std::function<void()> task);
  void Cancel(TimerId timer);
  const Clock& clock() const { return clock_; }

 private:
  struct Timer {
    nanoseconds interval;
    nanoseconds due;
    std::function<void()> task;
  };

  ThreadGroup::Policy PolicyOf(Lane lane) const;
  ThreadGroup& GroupWith(const ThreadGroup::Policy& policy) FIRN_REQUIRES(mutex_);
  void NoteShortage() FIRN_EXCLUDES(mutex_);
  void AddMissingThreads() FIRN_REQUIRES(mutex_);
  std::size_t LoadOf(Lane::Work work) const FIRN_REQUIRES(mutex_);
  // Whether a thread may help with such work if the pool gets `more` tasks.
  bool HasRoomForOffers(Lane::Work work, std::size_t more) const FIRN_REQUIRES(mutex_);
  Result<void> StartTimers() FIRN_REQUIRES(mutex_) {
    return StartThread(timer_thread_, [this] { RunTimers(); });
  }
  void Help(Lane::Work work, const std::function<bool()>& step) FIRN_EXCLUDES(mutex_);
  void RunTimers() FIRN_EXCLUDES(mutex_);

  const bool is_shared_;
  const unsigned threads_max_;
  const BootTimeClock clock_{};
  Mutex mutex_;  // Taken before that of a group.
  std::map<std::string_view, ThreadGroup> groups_ FIRN_GUARDED_BY(mutex_);  // By name.
  bool stopping_ FIRN_GUARDED_BY(mutex_) = false;
  std::map<TimerId, Timer> timers_ FIRN_GUARDED_BY(mutex_);
  std::set<std::pair<nanoseconds, TimerId>> timers_by_due_ FIRN_GUARDED_BY(mutex_);
  TimerId last_timer_ FIRN_GUARDED_BY(mutex_) = 0;
  TimerId running_timer_ FIRN_GUARDED_BY(mutex_) = 0;
  // When the timer thread next starts the threads that groups lack.
  nanoseconds shortage_due_ FIRN_GUARDED_BY(mutex_) = kNoTime;
  bool timers_stopping_ FIRN_GUARDED_BY(mutex_) = false;
  std::thread timer_thread_ FIRN_GUARDED_BY(mutex_);
  ConditionVariable timers_changed_;
};

ThreadPool::~ThreadPool() {
  StopTimers();
  {
    MutexLock lock(mutex_);
    stopping_ = true;
  }
  for (auto& [name, group] : groups_) {  // Until it ends, a helper reads the load of all groups.
    group.Stop();
  }
}

void ThreadPool::StopTimers() {
  std::thread timer_thread;
  {
    MutexLock lock(mutex_);
    timers_stopping_ = true;
    timers_changed_.NotifyAll();
    timer_thread = std::move(timer_thread_);
  }
  if (timer_thread.joinable()) {
    timer_thread.join();
  }
}

ThreadGroup::Policy ThreadPool::PolicyOf(Lane lane) const {
  if (lane.work == Lane::Work::kBackground || lane.work == Lane::Work::kOverdue) {
    return {.name = lane.work == Lane::Work::kBackground ? "firn-compact" : "firn-overdue",
            .threads_max = threads_max_,
            .work = lane.work,
            .replaces_waiting_threads = is_shared_};
  }
  if (!is_shared_) {
    return {lane.name, lane.order == Lane::Order::kSerial ? 1 : threads_max_, lane.work};
  }
  if (lane.work == Lane::Work::kOptional) {
    return {.name = "firn-scrubs", .work = lane.work, .replaces_waiting_threads = true};
  }
  // These wait for the disk much of the time.
  const bool is_long = lane.work == Lane::Work::kLong;
  return {.name = is_long ? "firn-flushes" : "firn-short",
          .threads_max = std::max(4U, threads_max_),
          .work = lane.work,
          .replaces_stalled_threads = !is_long,
          .replaces_waiting_threads = is_long};
}

ThreadGroup& ThreadPool::GroupWith(const ThreadGroup::Policy& policy) {
  return groups_.try_emplace(policy.name, policy, [this] { NoteShortage(); }).first->second;
}

ThreadGroup& ThreadPool::GroupOf(Lane lane) {
  MutexLock lock(mutex_);
  return GroupWith(PolicyOf(lane));
}

Result<void> ThreadPool::Start(std::span<const Lane> lanes) {
  for (const Lane lane : lanes) {
    FIRN_TRY(GroupOf(lane).Start(1));
  }
  MutexLock lock(mutex_);
  return StartTimers();
}

void ThreadPool::NoteShortage() {
  MutexLock lock(mutex_);
  shortage_due_ = nanoseconds(0);
  timers_changed_.NotifyAll();
}

void ThreadPool::AddMissingThreads() {
  shortage_due_ = kNoTime;
  for (auto& [name, group] : groups_) {
    if (group.AddMissingThreads()) {
      shortage_due_ = clock_.Now() + kStallCheckInterval;
    }
  }
}

std::size_t ThreadPool::LoadOf(Lane::Work work) const {
  std::size_t load = 0;
  for (const auto& [name, group] : groups_) {
    load += group.work() == work ? group.load() : 0;
  }
  return load;
}

// Work that someone waits for displaces background work, but leaves a CPU to the program, whose
// threads have the same priority. Overdue work displaces it too: it may only be waiting in
// HandOver.
bool ThreadPool::HasRoomForOffers(Lane::Work work, std::size_t more) const {
  const std::size_t program = work == Lane::Work::kUrgent ? 0 : 1;
  const std::size_t background = HasLowPriority(work) ? LoadOf(Lane::Work::kBackground) : 0;
  const std::size_t others = IsAwaited(work) ? program : background + LoadOf(Lane::Work::kOverdue);
  return LoadOf(Lane::Work::kLong) + others + more <= threads_max_;
}

// Concurrent offers may exceed the room, until each helper has done one step.
bool ThreadPool::OfferWork(Lane::Work work, std::function<bool()> step) {
  ThreadGroup* helpers = nullptr;
  {
    MutexLock lock(mutex_);
    if (stopping_ || !HasRoomForOffers(work, 1)) {
      return false;
    }
    helpers = &GroupWith(HelpersOf(work, threads_max_));
  }
  return helpers->Offer([this, work, step = std::move(step)] { Help(work, step); });
}

void ThreadPool::Help(Lane::Work work, const std::function<bool()>& step) {
  for (bool is_wanted = true; is_wanted && step();) {
    MutexLock lock(mutex_);
    is_wanted = HasRoomForOffers(work, 0);
  }
}

TimerId ThreadPool::Every(nanoseconds interval, std::function<void()> task) {
  MutexLock lock(mutex_);
  const TimerId id = ++last_timer_;
  const nanoseconds due = clock_.Now() + interval;
  timers_[id] = {interval, due, std::move(task)};
  timers_by_due_.emplace(due, id);
  StartTimers().value();
  timers_changed_.NotifyAll();
  return id;
}

void ThreadPool::Cancel(TimerId timer) {
  MutexLock lock(mutex_);
  if (const auto cancelled = timers_.extract(timer)) {
    timers_by_due_.erase({cancelled.mapped().due, timer});
  }
  while (running_timer_ == timer) {
    timers_changed_.Wait(mutex_);
  }
}

void ThreadPool::RunTimers() {
  posix::NameThisThread("firn-timers");
  const TimerScope scope;
  mutex_.Lock();
  while (!timers_stopping_) {
    if (shortage_due_ <= clock_.Now()) {
      AddMissingThreads();
    }
    const nanoseconds now = clock_.Now();
    const nanoseconds due = timers_by_due_.empty() ? kNoTime : timers_by_due_.begin()->first;
    if (due > now) {
      const nanoseconds until = std::min(due, shortage_due_);
      until == kNoTime ? timers_changed_.Wait(mutex_)
                       : timers_changed_.WaitFor(mutex_, until - now);
    } else {
      auto next = timers_by_due_.extract(timers_by_due_.begin());
      running_timer_ = next.value().second;
      Timer& timer = timers_.at(running_timer_);
      timer.due += timer.interval;
      if (timer.due <= now) {
        timer.due = now + timer.interval;
      }
      next.value().first = timer.due;
      timers_by_due_.insert(std::move(next));
      const std::function<void()> task = timer.task;
      mutex_.Unlock();
      task();
      mutex_.Lock();
      running_timer_ = 0;
      timers_changed_.NotifyAll();
    }
  }
  mutex_.Unlock();
}

// A strand that has a group to itself. Only the server opens such lanes, in constructors. Without
// threads it cannot run, so an exception takes the cause to main, which reports it and exits.
class ThreadLaneQueue final : public LaneQueue {
 public:
  explicit ThreadLaneQueue(const LaneOptions& options)
      : group_({.name = options.name,
                .threads_max = options.threads,
                .threads_kept = options.starts_on_demand ? 1 : options.threads},
               nullptr) {
    // With one thread from the start, no task depends on getting another.
    const Result<void> started = group_.Start(options.starts_on_demand ? 1 : options.threads);
    if (!started) {
      throw std::runtime_error(started.error().context);
    }
  }

  bool Submit(std::size_t waiting_max, std::function<void()> task) override {
    return group_.Submit(strand_, waiting_max, std::move(task));
  }
  void Drain() override { group_.Drain(strand_); }

 private:
  ThreadGroup::Strand strand_;
  ThreadGroup group_;
};

class ThreadScheduler final : public Scheduler {
 public:
  explicit ThreadScheduler(std::shared_ptr<ThreadPool> pool) : pool_(std::move(pool)) {}
  ~ThreadScheduler() override;

  Result<void> Start(std::span<const Lane> lanes) override { return pool_->Start(lanes); }
  void Submit(Lane lane, std::function<void()> task) override {
    ServedLane& served = Find(lane);
    served.group.Submit(served.strand, LaneQueue::kUnbounded, std::move(task));
  }
  std::unique_ptr<LaneQueue> OpenLane(const LaneOptions& options) override {
    return std::make_unique<ThreadLaneQueue>(options);
  }
  unsigned threads() const override { return pool_->threads(); }
  bool OfferWork(Lane::Work work, std::function<bool()> step) override {
    return pool_->OfferWork(work, std::move(step));
  }
  TimerId Every(nanoseconds interval, std::function<void()> task) override {
    return pool_->Every(interval, std::move(task));
  }
  void Cancel(TimerId timer) override { pool_->Cancel(timer); }
  void Wait(Mutex& mutex, ConditionVariable& condition, const std::function<bool()>& done) override
      FIRN_REQUIRES(mutex) {
    while (!done()) {
      condition.Wait(mutex);
    }
  }
  bool WaitFor(Mutex& mutex, ConditionVariable& condition, nanoseconds limit,
               const std::function<bool()>& done) override FIRN_REQUIRES(mutex) {
    const nanoseconds deadline = clock().Now() + limit;
    while (!done()) {
      const nanoseconds now = clock().Now();
      if (now >= deadline) {
        return false;
      }
      condition.WaitFor(mutex, deadline - now);
    }
    return true;
  }
  void Yield() override { posix::OfferCpu(); }
  void Pause(nanoseconds duration) override { std::this_thread::sleep_for(duration); }
  const Clock& clock() const override { return pool_->clock(); }

 private:
  struct ServedLane {
    Lane lane;
    ThreadGroup& group;
    ThreadGroup::Strand strand;
  };

  ServedLane& Find(Lane lane) FIRN_EXCLUDES(mutex_);
  // Returns the number of tasks that all lanes have run.
  std::uint64_t DrainEachLane() FIRN_EXCLUDES(mutex_);

  const std::shared_ptr<ThreadPool> pool_;
  Mutex mutex_;
  std::list<ServedLane> lanes_ FIRN_GUARDED_BY(mutex_);
};

// A task may submit to any lane, so all are idle only once a whole round has run no task.
ThreadScheduler::~ThreadScheduler() {
  if (!pool_->is_shared()) {
    pool_->StopTimers();  // They might submit more.
  }
  for (std::uint64_t before = 0, ended = DrainEachLane(); ended != before;) {
    before = std::exchange(ended, DrainEachLane());
  }
}

std::uint64_t ThreadScheduler::DrainEachLane() {
  std::uint64_t ended = 0;
  mutex_.Lock();
  for (const ServedLane& served : lanes_) {
    mutex_.Unlock();
    ended += served.group.Drain(served.strand);
    mutex_.Lock();
  }
  mutex_.Unlock();
  return ended;
}

ThreadScheduler::ServedLane& ThreadScheduler::Find(Lane lane) {
  MutexLock lock(mutex_);
  const auto found = std::ranges::find(lanes_, lane, &ServedLane::lane);
  if (found != lanes_.end()) {
    return *found;
  }
  lanes_.push_back({lane, pool_->GroupOf(lane), {.is_serial = lane.order == Lane::Order::kSerial}});
  return lanes_.back();
}

std::shared_ptr<Scheduler> ThreadPool::MakeScheduler() {
  return std::make_shared<ThreadScheduler>(
      std::static_pointer_cast<ThreadPool>(shared_from_this()));
}

}  // namespace

std::shared_ptr<Scheduler> MakeThreadScheduler(unsigned threads) {
  return std::make_shared<ThreadPool>(/*is_shared=*/false, threads)->MakeScheduler();
}

std::shared_ptr<SharedThreads> MakeSharedThreads(unsigned threads) {
  return std::make_shared<ThreadPool>(/*is_shared=*/true, threads);
}

}  // namespace firn
