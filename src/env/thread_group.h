// SPDX-License-Identifier: Apache-2.0
//
// The threads that serve one or more lanes of a ThreadScheduler, round robin. Each group has its
// own mutex, so a busy lane does not slow the lanes of other groups. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <optional>
#include <string_view>
#include <thread>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "env/scheduler.h"
#include "firn/result.h"

namespace firn {

// Starts `thread` with signals blocked, unless it is already running. Returns kIo on failure.
Result<void> StartThread(std::thread& thread, std::function<void()> work);

inline bool HasLowPriority(Lane::Work work) {
  return work == Lane::Work::kBackground || work == Lane::Work::kOptional;
}

class ThreadGroup {
 public:
  struct Policy {
    std::string_view name;
    std::size_t threads_max = 1;
    Lane::Work work = Lane::Work::kShort;
    std::size_t threads_kept = 1;  // The others end after a while without work.
    // A thread whose task has run for kStallTime no longer counts toward threads_max.
    bool replaces_stalled_threads = false;
    // Likewise, but only the time in a RemoteWait counts.
    bool replaces_waiting_threads = false;
  };
  static constexpr std::chrono::milliseconds kStallTime{50};

  // The tasks of one lane. The group's mutex guards it.
  struct Strand {
    bool is_serial = false;
    std::deque<std::function<void()>> tasks{};
    std::size_t active = 0;  // Tasks that run, or are ready to.
    std::uint64_t ended = 0;
  };

  // `on_shortage` asks a thread of normal priority to call AddMissingThreads. Without it, threads
  // are started only by those that submit tasks.
  ThreadGroup(const Policy& policy, std::function<void()> on_shortage)
      : policy_(policy), on_shortage_(std::move(on_shortage)) {}
  ~ThreadGroup() { Stop(); }
  ThreadGroup(const ThreadGroup&) = delete;
  ThreadGroup& operator=(const ThreadGroup&) = delete;

  // Starts threads until there are `count`.
  Result<void> Start(std::size_t count) FIRN_EXCLUDES(mutex_);
  // Runs the remaining tasks and joins the threads.
  void Stop() FIRN_EXCLUDES(mutex_);

  // Returns false if the strand already has `waiting_max` tasks that have not started.
  bool Submit(Strand& strand, std::size_t waiting_max, std::function<void()> task)
      FIRN_EXCLUDES(mutex_);
  // Returns false unless a thread can run the task at once.
  bool Offer(std::function<void()> task) FIRN_EXCLUDES(mutex_);
  // Waits until the strand is idle. Returns the number of tasks that it has run.
  std::uint64_t Drain(const Strand& strand) FIRN_EXCLUDES(mutex_);
  // Returns true if tasks still wait for threads that may stall. Call it again soon in that case.
  bool AddMissingThreads() FIRN_EXCLUDES(mutex_);
  // For RemoteWait, on one of these threads.
  void NoteRemoteWait(bool is_waiting) FIRN_EXCLUDES(mutex_);

  Lane::Work work() const { return policy_.work; }
  // The tasks that run, or are ready to.
  std::size_t load() const { return load_.load(std::memory_order_relaxed); }

 private:
  struct Thread {
    std::thread handle;
    std::optional<std::chrono::nanoseconds> busy_since;  // Only while it may be replaced.
  };
  using Threads = std::list<Thread>;
  // What to do after unlocking, so that a woken thread does not block on the mutex.
  struct Signals {
    bool wakes_thread = false;
    bool reports_shortage = false;
  };

  Result<void> AddThread() FIRN_REQUIRES(mutex_);
  // Returns false if there is no thread for one more task, and the caller cannot start one.
  bool ProvideThread(Signals& signals) FIRN_REQUIRES(mutex_);
  bool MayReplace() const FIRN_REQUIRES(mutex_) {
    return policy_.replaces_stalled_threads || waiting_ > 0;
  }
  std::size_t ThreadLimit() const FIRN_REQUIRES(mutex_);
  void MakeReady(Strand& strand, Signals& signals) FIRN_REQUIRES(mutex_);
  bool ClaimWakeUp() FIRN_REQUIRES(mutex_);
  void Send(Signals signals) FIRN_EXCLUDES(mutex_);
  void Serve(Threads::iterator self) FIRN_EXCLUDES(mutex_);
  bool AwaitWork() FIRN_REQUIRES(mutex_);
  void RunTask(Thread& self) FIRN_REQUIRES(mutex_);

  const Policy policy_;
  const std::function<void()> on_shortage_;
  const MonotonicClock clock_{};
  Mutex mutex_;
  ConditionVariable has_work_;
  ConditionVariable strand_idle_;
  std::deque<Strand*> ready_ FIRN_GUARDED_BY(mutex_);
  Strand offers_ FIRN_GUARDED_BY(mutex_);
  std::atomic<std::size_t> load_{0};  // Written under the mutex.
  Threads threads_ FIRN_GUARDED_BY(mutex_);
  Threads ended_ FIRN_GUARDED_BY(mutex_);  // The last one, which the next one joins.
  std::size_t sleeping_ FIRN_GUARDED_BY(mutex_) = 0;
  std::size_t waiting_ FIRN_GUARDED_BY(mutex_) = 0;  // In a RemoteWait.
  bool is_waking_ FIRN_GUARDED_BY(mutex_) = false;   // A notified thread has yet to wake.
  bool has_shortage_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_stopping_ FIRN_GUARDED_BY(mutex_) = false;
};

// Whether the caller is a thread of a group for Lane::Work::kOverdue.
bool IsOverdueThread();

}  // namespace firn
