// SPDX-License-Identifier: Apache-2.0
//
// Limits and counts the working memory of the threads that encode packed pages for one database.
// The count is the recent peak, because a page takes far less time than resizing the cache.
// Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>

#include "base/mutex.h"

namespace firn {

class PackingMemory {
 public:
  // What EncodePackedPage needs at most.
  static constexpr std::size_t kEncoderBytes = std::size_t{3} << 19;

  // The memory of one encoder. Its holder must wait for nothing.
  class Reservation {
   public:
    // Waits until it fits in the limit, or is the only one. Does nothing if `memory` is null.
    explicit Reservation(PackingMemory* memory);
    ~Reservation();
    Reservation(const Reservation&) = delete;
    Reservation& operator=(const Reservation&) = delete;

   private:
    PackingMemory* const memory_;
  };

  void set_bytes_max(std::size_t bytes) { bytes_max_ = bytes; }
  std::size_t peak_bytes() const { return peak_bytes_.load(std::memory_order_relaxed); }
  // Lowers the peak to the current use. Call when a compaction ends.
  void ResetPeak() FIRN_EXCLUDES(mutex_);

 private:
  std::atomic<std::size_t> bytes_max_{0};
  std::atomic<std::size_t> peak_bytes_{0};  // Changes under the mutex.
  Mutex mutex_;
  ConditionVariable released_;
  std::size_t used_bytes_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn
