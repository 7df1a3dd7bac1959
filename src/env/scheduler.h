// SPDX-License-Identifier: Apache-2.0
//
// Background work: the Scheduler interface, RepeatingTask and a shared thread pool. Code submits
// tasks to lanes instead of starting threads, and waits through the scheduler. ThreadScheduler runs
// one thread per lane. SteppedScheduler (testing/stepped_scheduler.h) runs all tasks on the calling
// thread in a seeded order, and runs other tasks during waits. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "firn/result.h"

namespace firn {

// --- Scheduler.

enum class Lane : std::uint8_t {
  kFlush,       // Flushes and level 0: writers wait for it.
  kCompaction,  // Deeper levels: runs at low priority.
  kRaftLog,     // Writes and syncs of a replica's log: acknowledgements wait for it.
  kReplica,     // A replica's main loop: one task for its whole lifetime.
  kTransfer,    // Whole-store work: checkpoint transfers and consistency checks.
  kPrepare,     // Prepares memory ahead of writers and readers: 1 ms per task at most.
  kSync,        // Syncs flushed tables and publishes them.
  kWatch,       // Delivers new events to etcd watchers.
  kCatchUp,     // Delivers missed events to lagging watchers.
  kLogSync,     // Periodic syncs of a replica's log at process durability.
  kScrub,       // Rereads stored files in short steps: runs at low priority.
};
inline constexpr int kLaneCount = 11;

using TimerId = std::uint64_t;

class Scheduler {
 public:
  virtual ~Scheduler() = default;

  // Starts the threads for these lanes and for timers, so that later submissions cannot fail.
  // Returns kIo if one cannot start; those already started keep running. Other lanes start on first
  // use, where a failure is fatal.
  virtual Result<void> Start(std::span<const Lane> lanes) {
    static_cast<void>(lanes);
    return {};
  }

  // Runs `task` once, later, after the tasks submitted to the lane before it.
  virtual void Submit(Lane lane, std::function<void()> task) = 0;

  // Runs `task` every `interval` until cancelled. Missed ticks are skipped. Timer tasks share one
  // thread and must be short.
  virtual TimerId Every(std::chrono::nanoseconds interval, std::function<void()> task) = 0;
  // Cancels the timer and waits for any running tick. Do not call from the task itself, or while
  // holding a mutex that the task takes.
  virtual void Cancel(TimerId timer) = 0;

  // Blocks until `done()` is true. `mutex` is held on entry, on return and while `done` runs. The
  // code that makes `done` true must notify `condition`.
  virtual void Wait(Mutex& mutex, ConditionVariable& condition, const std::function<bool()>& done)
      FIRN_REQUIRES(mutex) = 0;
  // Like Wait, but returns false on timeout.
  virtual bool WaitFor(Mutex& mutex, ConditionVariable& condition, std::chrono::nanoseconds limit,
                       const std::function<bool()>& done) FIRN_REQUIRES(mutex) = 0;

  // Sleeps for `duration`.
  virtual void Pause(std::chrono::nanoseconds duration) = 0;

  virtual const Clock& clock() const = 0;
};

// Uses one thread per lane and one for timers, started by Start or on first use. The destructor
// drains the submitted tasks and joins the threads.
std::shared_ptr<Scheduler> MakeThreadScheduler();

// --- Repeating task.
//
// A background task that never runs concurrently with itself. Schedule calls are coalesced; one
// during a run triggers another run. Thread-safe. Once stopped, it may outlive the scheduler.

class RepeatingTask {
 public:
  // Whether a task scheduled during its run reruns immediately or goes to the back of the lane.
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
  const Lane lane_;
  const Again again_;
  const std::function<void()> run_;
  mutable Mutex mutex_;
  ConditionVariable ended_;
  bool is_wanted_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_scheduled_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_stopped_ FIRN_GUARDED_BY(mutex_) = false;
};

// --- Shared threads.
//
// A thread pool shared by many schedulers, for applications with many databases. Each scheduler has
// its own serial lanes, which the threads serve round robin. Compactions use separate low-priority
// threads, so that they cannot delay flushes.

class SharedThreads : public std::enable_shared_from_this<SharedThreads> {
 public:
  virtual ~SharedThreads() = default;
  // The scheduler keeps the pool alive. Thread-safe.
  virtual std::shared_ptr<Scheduler> MakeScheduler() = 0;
};

std::shared_ptr<SharedThreads> MakeSharedThreads();

}  // namespace firn
