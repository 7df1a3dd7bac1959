// SPDX-License-Identifier: Apache-2.0
//
// Lets threads sleep until a condition changes that no mutex guards. A waiter calls Read, checks
// its condition, and passes the count to Wait. The other side changes the condition, and then calls
// NotifyAll, which wakes all waiters with one system call, or with none if no thread sleeps.
//
// Use it instead of std::atomic::wait, which yields before it sleeps. On a busy core, each yield
// costs a time slice of several milliseconds. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include "base/mutex.h"

namespace firn {

class EventCount {
 public:
  std::uint32_t Read() const { return count_.load(); }

  // Sleeps until the count differs from `seen`. With a timeout, it may also return earlier.
  void Wait(std::uint32_t seen, std::optional<std::chrono::nanoseconds> timeout = std::nullopt);

  void NotifyAll() {
    Advance();
    WakeAll();
  }
  // The halves of NotifyAll, for a caller that must advance the count under a mutex.
  void Advance() { count_.fetch_add(1); }
  void WakeAll() {
    if (sleepers_.load() > 0) {
      WakeSleepers();
    }
  }

 private:
  void Sleep(std::uint32_t seen, std::optional<std::chrono::nanoseconds> timeout);
  void WakeSleepers();

  std::atomic<std::uint32_t> count_{0};
  std::atomic<std::uint32_t> sleepers_{0};
  // For the portable form, which has no futex.
  [[maybe_unused]] Mutex mutex_;
  [[maybe_unused]] ConditionVariable changed_;
};

}  // namespace firn
