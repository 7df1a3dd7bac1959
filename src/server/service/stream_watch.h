// SPDX-License-Identifier: Apache-2.0
//
// An open stream holds a snapshot or checkpoint, so this limits the number of streams and cancels
// those whose readers stall. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "base/clock.h"
#include "base/mutex.h"
#include "limits/limit.h"

namespace firn::server {

class StreamWatch {
 public:
  struct Bounds {
    Limit limit = Limit::kStreamedScans;  // What count_max is reported as.
    std::size_t count_max = 0;
    std::chrono::nanoseconds idle_max{0};
  };

  // `clock` outlives the watch.
  StreamWatch(const Clock& clock, const Bounds& bounds) : clock_(clock), bounds_(bounds) {}

  // Returns nullopt at the limit. Sweep calls `cancel` at most once, and never after Remove
  // returns. It must not block or call the watch.
  std::optional<std::uint64_t> Add(std::function<void()> cancel) FIRN_EXCLUDES(mutex_);
  // Resets the stream's idle timeout.
  void Touch(std::uint64_t stream) FIRN_EXCLUDES(mutex_);
  void Remove(std::uint64_t stream) FIRN_EXCLUDES(mutex_);
  // Cancels stalled streams. Call periodically.
  void Sweep() FIRN_EXCLUDES(mutex_);

  std::size_t size() const FIRN_EXCLUDES(mutex_);

 private:
  struct Stream {
    std::function<void()> cancel;  // Null once called.
    std::chrono::nanoseconds due{0};
  };

  const Clock& clock_;
  const Bounds bounds_;
  mutable Mutex mutex_;
  std::uint64_t last_ FIRN_GUARDED_BY(mutex_) = 0;
  std::map<std::uint64_t, Stream> streams_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
