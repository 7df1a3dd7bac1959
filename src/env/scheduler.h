// SPDX-License-Identifier: Apache-2.0
//
// The interface for background work. Code submits tasks to lanes instead of starting threads, and
// waits through the scheduler. ThreadScheduler (thread_scheduler.h) runs one thread per lane.
// SteppedScheduler (testing/stepped_scheduler.h) runs all tasks on the calling thread in a seeded
// order, and runs other tasks during waits. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <span>

#include "base/clock.h"
#include "base/mutex.h"
#include "firn/result.h"

namespace firn {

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

}  // namespace firn
