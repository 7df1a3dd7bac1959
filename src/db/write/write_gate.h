// SPDX-License-Identifier: Apache-2.0
//
// Lets one thread hold all other writers back, so that its transaction cannot conflict. The holder
// runs the program's code, which may wait for one of those writers. So a hold has a time limit,
// after which the first thread that waits for it opens the gate (docs/invariants.md I-E28).
//
// Holders take turns in order of arrival, and the writers that waited for one commit before the
// next. While the gate is open, a write costs the commit leader one load. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <thread>

#include "base/fork.h"
#include "base/mutex.h"
#include "env/scheduler.h"

namespace firn {

class WriteGate {
 public:
  // Keeps the gate closed for its lifetime, or until it times out.
  class Hold {
   public:
    // Waits for its turn. Does nothing if this thread holds the gate already.
    Hold(WriteGate& gate, std::chrono::nanoseconds limit);
    ~Hold();
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;

    bool has_timed_out() const;

   private:
    const ProcessMark mark_;  // A forked child leaves the gate alone.
    WriteGate& gate_;
    std::uint64_t turn_ = 0;  // 0 within another hold.
  };

  explicit WriteGate(Scheduler& scheduler) : scheduler_(scheduler) {}

  // For the commit leader. Exact for requests that join the queue after a Hold is constructed.
  bool is_closed() const { return is_closed_.load(std::memory_order_relaxed); }
  // Waits until the gate is open, unless this thread holds it. No hold begins during `commit`.
  void Pass(const std::function<void()>& commit) FIRN_EXCLUDES(mutex_);
  // Ends the current hold, if any.
  void ForceOpen() FIRN_EXCLUDES(mutex_);

 private:
  bool IsHeldByThisThread() const FIRN_REQUIRES(mutex_);
  void AwaitOpen() FIRN_REQUIRES(mutex_);
  void EndTurn() FIRN_REQUIRES(mutex_);

  Scheduler& scheduler_;
  std::atomic<bool> is_closed_{false};  // Changes under the mutex.
  Mutex mutex_;
  ConditionVariable changed_;
  std::uint64_t turn_ FIRN_GUARDED_BY(mutex_) = 1;  // The current hold, or else the next.
  std::uint64_t last_turn_ FIRN_GUARDED_BY(mutex_) = 0;
  int passing_writers_ FIRN_GUARDED_BY(mutex_) = 0;
  // Valid while the gate is closed.
  std::thread::id holder_ FIRN_GUARDED_BY(mutex_);
  std::chrono::nanoseconds deadline_ FIRN_GUARDED_BY(mutex_){0};
};

}  // namespace firn
