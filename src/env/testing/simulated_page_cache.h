// SPDX-License-Identifier: Apache-2.0
//
// Simulates the page cache above a device that serves any number of requests in one round. It holds
// no data. A test counts the rounds that readers wait, to see whether their reads overlap.
// Thread-safe.
#pragma once

#include <cstdint>
#include <vector>

#include "base/mutex.h"

namespace firn {

class SimulatedPageCache {
 public:
  static constexpr std::uint64_t kPageBytes = 4096;

  // For each page of one open file, the round in which it arrives. Starts empty.
  using Pages = std::vector<std::uint64_t>;

  struct Counts {
    std::uint64_t rounds = 0;
    std::uint64_t hints = 0;
    std::uint64_t device_bytes = 0;
  };

  // Requests the absent pages of the range, which arrive in the next round.
  void Hint(Pages& pages, std::uint64_t offset, std::uint64_t length);
  // Requests the absent pages of the range, and waits until all have arrived.
  void Read(Pages& pages, std::uint64_t offset, std::uint64_t length);
  bool Holds(const Pages& pages, std::uint64_t offset, std::uint64_t length) const;

  // Evicts all pages of all files.
  void Drop();
  // Returns the counts since the last call.
  Counts TakeCounts();

 private:
  // Returns the round in which the last page arrives.
  std::uint64_t Request(Pages& pages, std::uint64_t offset, std::uint64_t length)
      FIRN_REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::uint64_t round_ FIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t dropped_in_ FIRN_GUARDED_BY(mutex_) = 0;  // Pages up to this round are absent.
  Counts counts_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
