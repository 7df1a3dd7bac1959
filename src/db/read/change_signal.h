// SPDX-License-Identifier: Apache-2.0
//
// Tells the consumer of a stream of changes to look again. It stays raised until a wait has seen
// that, so no news is lost between a look and the next wait. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <utility>

#include "base/mutex.h"

namespace firn {

class ChangeSignal {
 public:
  void Raise() FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    is_raised_ = listener_ == nullptr;
    is_raised_ ? raised_.NotifyAll() : std::exchange(listener_, nullptr)();
  }
  void MarkClosed() { is_closed_ = true; }
  bool is_closed() const { return is_closed_; }

  // May return early.
  void WaitFor(std::chrono::nanoseconds limit) FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    if (!is_raised_) {
      raised_.WaitFor(mutex_, limit);
    }
    is_raised_ = false;
  }
  // A wait for an event loop. Returns false if the signal is raised already. Otherwise the next
  // Raise calls `listener` under the mutex, so it must not block or use the signal.
  bool Listen(std::function<void()> listener) FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    if (std::exchange(is_raised_, false)) {
      return false;
    }
    listener_ = std::move(listener);
    return true;
  }
  // Returns once no listener is running.
  void StopListening() FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    listener_ = nullptr;
  }

 private:
  std::atomic<bool> is_closed_{false};
  Mutex mutex_;
  ConditionVariable raised_;
  bool is_raised_ FIRN_GUARDED_BY(mutex_) = false;
  std::function<void()> listener_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
