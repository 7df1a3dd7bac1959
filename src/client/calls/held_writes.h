// SPDX-License-Identifier: Apache-2.0
//
// Limits the writes of one client that wait for holds at the cluster. Each has a request id and a
// stream there, so thousands would leave none for other writes, or for the holder's own commit. The
// rest wait here, in order. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <utility>

#include "base/mutex.h"

namespace firn::client {

class HeldWrites {
 public:
  static constexpr std::size_t kPlacesMax = 256;

  // Is offered a place, outside the lock. Returns whether it has taken that place.
  using Callback = std::function<bool()>;

  bool TryTake() FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    const bool is_free = taken_ < kPlacesMax;
    taken_ += is_free ? 1 : 0;
    return is_free;
  }

  void Take(Callback callback) FIRN_EXCLUDES(mutex_) {
    {
      const MutexLock lock(mutex_);
      waiting_.push_back(std::move(callback));
      if (taken_ == kPlacesMax) {
        return;
      }
      ++taken_;
    }
    Return();
  }

  // A write with a place has been told to go on waiting, or has succeeded. So the cluster works.
  void NoteProgress(std::chrono::nanoseconds now) { progress_at_ = now; }
  std::chrono::nanoseconds progress_at() const { return progress_at_; }

  void Return() FIRN_EXCLUDES(mutex_) {
    for (Callback next = NextWaiter(); next && !next(); next = NextWaiter()) {
    }
  }

 private:
  // Frees the place if no write waits for it.
  Callback NextWaiter() FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    if (waiting_.empty()) {
      --taken_;
      return nullptr;
    }
    Callback next = std::move(waiting_.front());
    waiting_.pop_front();
    return next;
  }

  std::atomic<std::chrono::nanoseconds> progress_at_{std::chrono::nanoseconds::min()};
  Mutex mutex_;
  std::size_t taken_ FIRN_GUARDED_BY(mutex_) = 0;
  std::deque<Callback> waiting_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::client
