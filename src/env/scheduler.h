// SPDX-License-Identifier: Apache-2.0
//
// The seam to threads and waiting. Background work is a task submitted to a lane, never a thread of
// its own making; a thread that has to wait does it here. ThreadScheduler runs each lane on a
// thread; SteppedScheduler (stepped_scheduler.h) runs everything on the calling thread, in an order
// that a seed decides, and executes other tasks whenever somebody waits. Thread-safe.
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
  kReplica,     // A replica's own thread: one task for as long as it lives.
  kTransfer,    // Whole stores: checkpoints for other nodes and from them, audits.
  kPrepare,     // Memory that a writer or reader comes to next: a millisecond at most.
  kSync,        // What flushes have written: waits for the disk and shows it.
  kWatch,       // Tells watchers of etcd's API what has just happened,
  kCatchUp,     // and those that are behind what they have missed.
};
inline constexpr int kLaneCount = 9;

using TimerId = std::uint64_t;

class Scheduler {
 public:
  virtual ~Scheduler() = default;

  // Has all that these lanes and timers need, so that nobody who submits to them finds that there
  // is no thread. kIo when the system refuses one: what was started stays. For other lanes it is
  // fatal then.
  virtual Result<void> Start(std::span<const Lane> lanes) {
    static_cast<void>(lanes);
    return {};
  }

  // Runs `task` once, later, after the tasks submitted to the lane before it.
  virtual void Submit(Lane lane, std::function<void()> task) = 0;

  // Runs `task` every `interval` until cancelled. Ticks that come late are not made up for. Tasks
  // of timers must be short: they share a thread.
  virtual TimerId Every(std::chrono::nanoseconds interval, std::function<void()> task) = 0;
  // After it returns the task does not run and will not run. Not from within the task itself, and
  // not with a mutex held that the task takes.
  virtual void Cancel(TimerId timer) = 0;

  // Returns with `done()` true. `mutex` is held on entry, on return and while `done` runs; whoever
  // makes `done` true notifies `condition`.
  virtual void Wait(Mutex& mutex, ConditionVariable& condition, const std::function<bool()>& done)
      FIRN_REQUIRES(mutex) = 0;
  // The same with a time limit; returns whether `done()` became true.
  virtual bool WaitFor(Mutex& mutex, ConditionVariable& condition, std::chrono::nanoseconds limit,
                       const std::function<bool()>& done) FIRN_REQUIRES(mutex) = 0;

  // Holds the calling thread back for `duration`.
  virtual void Pause(std::chrono::nanoseconds duration) = 0;

  virtual const Clock& clock() const = 0;
};

// Real threads: one for each lane and one for timers, started by Start or when first used, ended
// and joined by the destructor after the tasks already submitted have run.
std::shared_ptr<Scheduler> MakeThreadScheduler();

// --- Repeating task.
//
// Background work that runs once at a time, however often it is scheduled, and once more when it
// was scheduled while it ran. Thread-safe; once stopped, it may outlive the scheduler.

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

// --- Shared threads.
//
// One set of threads for any number of schedulers, for programs with many databases. Each scheduler
// has lanes of its own, in which tasks run one after the other; the threads take the lanes in turn.
// Merges have threads of their own at low priority, so that nobody's flush waits for them all.

class SharedThreads : public std::enable_shared_from_this<SharedThreads> {
 public:
  virtual ~SharedThreads() = default;
  // Holds the threads for as long as it lives. Thread-safe.
  virtual std::shared_ptr<Scheduler> MakeScheduler() = 0;
};

std::shared_ptr<SharedThreads> MakeSharedThreads();

}  // namespace firn
