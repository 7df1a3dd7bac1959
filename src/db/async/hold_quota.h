// SPDX-License-Identifier: Apache-2.0
//
// Keeps the number of a loop's holds in directories small, because every write compares its keys
// with each of them. The limit gives way while no hold ends, since the bodies that have holds may
// be waiting for one that needs another. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "db/async/workers.h"

namespace firn::async {

class HoldQuota {
 public:
  // Counts one hold during its life.
  class Share {
   public:
    // Blocks, so only a worker may create one.
    explicit Share(std::shared_ptr<HoldQuota> quota) : quota_(std::move(quota)) { quota_->Take(); }
    ~Share() { quota_->Return(); }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

   private:
    const std::shared_ptr<HoldQuota> quota_;
  };

 private:
  static constexpr std::size_t kHoldsMax = 64;
  static constexpr std::chrono::milliseconds kPatience{50};

  void Take() FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    for (bool is_moving = true; holds_ >= kHoldsMax && is_moving && !Workers::IsJobCancelled();) {
      const std::uint64_t ended = ended_;
      has_room_.WaitFor(mutex_, kPatience);
      is_moving = ended_ != ended;
    }
    ++holds_;
  }

  void Return() FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    ++ended_;
    if (--holds_ < kHoldsMax) {
      has_room_.NotifyOne();
    }
  }

  Mutex mutex_;
  ConditionVariable has_room_;
  std::size_t holds_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t ended_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn::async
