// SPDX-License-Identifier: Apache-2.0
//
// The interface for background work. Code submits tasks to lanes instead of starting threads, and
// waits through the scheduler. ThreadScheduler (thread_scheduler.h) runs them on a pool of threads.
// SteppedScheduler (testing/stepped_scheduler.h) runs all tasks on the calling thread in a seeded
// order, and runs other tasks during waits. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>

#include "base/clock.h"
#include "base/mutex.h"
#include "firn/result.h"

namespace firn {

// A queue of tasks. Each part defines the lanes that it needs.
struct Lane {
  // Decides the priority of the lane, and which lanes may share threads.
  enum class Work : std::uint8_t {
    kShort,       // Tasks that end soon, or mostly sleep.
    kLong,        // Long tasks that someone waits for.
    kUrgent,      // Like kLong, while the program is held back by it and needs no CPU.
    kBackground,  // Long tasks at low priority.
    kOverdue,     // Like kBackground, at normal priority: on a busy machine it has fallen behind.
    kOptional,    // Like kBackground, but never takes a thread from those.
  };

  enum class Order : std::uint8_t { kSerial, kSideBySide };

  // Identifies the lane and names its thread. A literal of at most 15 bytes, the kernel's limit.
  std::string_view name;
  Work work = Work::kShort;
  Order order = Order::kSerial;

  friend bool operator==(const Lane&, const Lane&) = default;
};

// Describes an OwnedLane (owned_lane.h).
struct LaneOptions {
  std::string_view name;          // Like Lane::name, but several lanes may have the same.
  std::size_t threads = 1;        // The number of tasks that may run at once.
  bool starts_on_demand = false;  // Otherwise all threads start with the lane.
};

// The scheduler's side of an OwnedLane.
class LaneQueue {
 public:
  static constexpr std::size_t kUnbounded = SIZE_MAX;

  virtual ~LaneQueue() = default;
  virtual bool Submit(std::size_t waiting_max, std::function<void()> task) = 0;
  virtual void Drain() = 0;
};

// For work whose priority changes while it runs.
using CurrentWork = std::function<Lane::Work()>;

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

  // Runs `task` once, later. On a serial lane, that is after the tasks submitted before it.
  virtual void Submit(Lane lane, std::function<void()> task) = 0;
  // For OwnedLane. Throws std::runtime_error if it cannot start its threads.
  virtual std::unique_ptr<LaneQueue> OpenLane(const LaneOptions& options) = 0;

  // The number of threads that long work may keep busy.
  virtual unsigned threads() const = 0;
  // Asks an idle thread to call `step` until that returns false or other work needs the thread.
  // Returns false if none is idle. The caller must be able to do all steps itself, and `step` may
  // be called after the caller is gone. `work` is the caller's, kLong for the program's threads.
  virtual bool OfferWork(Lane::Work work, std::function<bool()> step) = 0;
  // Marks a point in a long task at which other tasks or threads may run. Hold no mutex.
  virtual void Yield() {}

  // Runs `task` every `interval` until cancelled. Missed ticks are skipped. Timer tasks share one
  // thread, so they only schedule work (periodic_task.h): they never wait, or use a file or a
  // socket.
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
