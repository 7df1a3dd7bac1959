// SPDX-License-Identifier: Apache-2.0
//
// Schedules retries after kNoSpace. The delay starts at 100 ms and doubles up to a few seconds, so
// that a full disk is not constantly filled and cleared. A retry is due immediately when free space
// grows. If that is not observable, as with quotas, only the delay applies. Thread-safe; without a
// failure, a check costs one load.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>

#include "base/backoff.h"
#include "base/mutex.h"

namespace firn {

class Backoff {
 public:
  static constexpr std::chrono::milliseconds kShortest{100};
  static constexpr std::chrono::milliseconds kLongest{3'200};

  void NoteFailure(std::chrono::nanoseconds now, std::uint64_t free_bytes) {
    MutexLock lock(mutex_);
    delay_ = ExponentialBackoff{kShortest, kLongest}.Next(delay_);
    due_ = now + delay_;
    free_bytes_ = free_bytes;
    waiting_.store(true, std::memory_order_relaxed);
  }

  void NoteSuccess() {
    if (waiting_.load(std::memory_order_relaxed)) {
      MutexLock lock(mutex_);
      delay_ = {};
      waiting_.store(false, std::memory_order_relaxed);
    }
  }

  // Whether it failed and has not succeeded since.
  bool waiting() const { return waiting_.load(std::memory_order_relaxed); }

  bool IsDue(std::chrono::nanoseconds now) const {
    if (!waiting()) [[likely]] {
      return true;
    }
    MutexLock lock(mutex_);
    return now >= due_;
  }

  // Reports the current free space. Small changes are noise from other processes.
  void NoteFree(std::chrono::nanoseconds now, std::uint64_t free_bytes) {
    constexpr std::uint64_t kWorthATry = std::uint64_t{1} << 20;
    MutexLock lock(mutex_);
    if (free_bytes >= free_bytes_ + kWorthATry) {
      due_ = std::min(due_, now);
      delay_ = {};
    }
  }

 private:
  std::atomic<bool> waiting_{false};
  mutable Mutex mutex_;
  std::chrono::milliseconds delay_ FIRN_GUARDED_BY(mutex_){0};
  std::chrono::nanoseconds due_ FIRN_GUARDED_BY(mutex_){0};
  std::uint64_t free_bytes_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn
