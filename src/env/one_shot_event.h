// SPDX-License-Identifier: Apache-2.0
//
// A flag that is set once, and for which many threads can wait. On Linux one system call wakes them
// all, and they take no lock afterwards, as they would after a condition variable. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include "base/mutex.h"

namespace firn {

class OneShotEvent {
 public:
  // The event must outlive this call, which may return later than the waiters.
  void Set();
  bool is_set() const { return state_.load(std::memory_order_acquire) != 0; }
  // Returns is_set(). It may return early, for example after a signal.
  bool Wait(std::optional<std::chrono::nanoseconds> timeout);

 private:
  std::atomic<std::uint32_t> state_{0};
  // Only the portable form uses these two.
  Mutex mutex_;
  ConditionVariable changed_;
};

}  // namespace firn
