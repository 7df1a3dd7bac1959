// SPDX-License-Identifier: Apache-2.0
//
// The writers that wait for memory, in order of arrival. Only the first waits for a flush, and the
// next one gets its turn once that writer has committed. Small writes may overtake the queue,
// within an allowance for each turn. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <thread>

#include "base/mutex.h"
#include "env/scheduler.h"

namespace firn {

class StallQueue {
 public:
  // One writer's place in the queue.
  class Turn {
   public:
    // Waits until all earlier turns are destroyed. The write needs `bytes` of a memtable.
    // `arrival` is the result of NextArrival when it first stalled. A write that joins late, or
    // again, thus precedes all that stalled after it, except one whose turn has begun.
    Turn(StallQueue& queue, std::size_t bytes, std::uint64_t arrival);
    ~Turn();
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;

   private:
    StallQueue& queue_;
    const std::size_t bytes_;
    const std::uint64_t arrival_;
    const std::thread::id thread_ = std::this_thread::get_id();
    ConditionVariable became_first_;
  };

  explicit StallQueue(Scheduler& scheduler) : scheduler_(scheduler) {}

  std::uint64_t NextArrival() { return arrivals_++; }
  // The memory that all queued writes need.
  std::size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  // Counts `bytes` toward the `allowance` of the current turn. Returns false if they exceed it.
  bool TryOvertake(std::size_t bytes, std::size_t allowance) FIRN_EXCLUDES(mutex_);
  // Spends the allowance of the current turn.
  void StopOvertaking() FIRN_EXCLUDES(mutex_);

 private:
  Scheduler& scheduler_;
  std::atomic<std::size_t> bytes_{0};
  std::atomic<std::uint64_t> arrivals_{0};
  Mutex mutex_;
  std::deque<Turn*> turns_ FIRN_GUARDED_BY(mutex_);
  std::size_t overtaken_bytes_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn
