// SPDX-License-Identifier: Apache-2.0
//
// The streams of changes that wait for an engine's next write. Thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <utility>

#include "base/mutex.h"

namespace firn {

class WriteWatchers {
 public:
  // `wake` runs once, on a writer's thread, and must not block. Check for a write after this call.
  void Add(const void* watcher, std::function<void()> wake) FIRN_EXCLUDES(mutex_) {
    {
      const MutexLock lock(mutex_);
      wakes_[watcher] = std::move(wake);
    }
    has_any_.exchange(true);
  }
  // Its `wake` may still be running.
  void Remove(const void* watcher) FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    wakes_.erase(watcher);
  }

  // Call after a write has become visible, or the engine has closed. Both sides exchange the flag,
  // so either this sees the watcher, or the watcher sees the write.
  void WakeAll() FIRN_EXCLUDES(mutex_) {
    if (!has_any_.exchange(false)) {
      return;
    }
    Wakes wakes;
    {
      const MutexLock lock(mutex_);
      wakes.swap(wakes_);
    }
    for (const auto& [watcher, wake] : wakes) {
      wake();
    }
  }

 private:
  using Wakes = std::map<const void*, std::function<void()>>;

  std::atomic<bool> has_any_{false};
  Mutex mutex_;
  Wakes wakes_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
