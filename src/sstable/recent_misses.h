// SPDX-License-Identifier: Apache-2.0
//
// Remembers blocks that a full cache has rejected, so that it can admit those that are read again
// soon (decision 43). A block replaces a pseudo-random one in its bucket, because with a fixed
// order some blocks of a repeated scan would always displace each other. Thread-safe and
// lock-free; a race loses an entry.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/hash.h"

namespace firn {

class RecentMisses {
 public:
  explicit RecentMisses(std::size_t window_max)
      : buckets_(std::clamp(window_max / kWays, kBucketsMin, kBucketsMax)) {}

  // `hash` identifies a block. It is remembered for `window` other misses on average.
  void Add(std::uint64_t hash, std::size_t window) {
    std::atomic<std::uint64_t>& bucket = buckets_[BucketOf(hash, window)];
    const std::uint64_t word = bucket.load(std::memory_order_relaxed) + kCountUnit;
    const std::uint64_t shift = Mix64(hash, word) % kWays * kFingerprintBits;
    bucket.store((word & ~(kFingerprintMask << shift)) | FingerprintOf(hash) << shift,
                 std::memory_order_relaxed);
  }
  bool Contains(std::uint64_t hash, std::size_t window) const {
    const std::uint64_t word = buckets_[BucketOf(hash, window)].load(std::memory_order_relaxed);
    bool is_found = false;
    for (unsigned way = 0; way < kWays; ++way) {
      is_found |= (word >> (way * kFingerprintBits) & kFingerprintMask) == FingerprintOf(hash);
    }
    return is_found;
  }

 private:
  // A bucket is one word: the fingerprints, and above them a count of additions that wraps.
  static constexpr unsigned kWays = 4;
  static constexpr unsigned kFingerprintBits = 14;
  static constexpr std::uint64_t kFingerprintMask = (1 << kFingerprintBits) - 1;
  static constexpr std::uint64_t kCountUnit = std::uint64_t{1} << (kWays * kFingerprintBits);
  static constexpr std::size_t kBucketsMin = 256;
  static constexpr std::size_t kBucketsMax = std::size_t{1} << 20;

  static std::uint64_t FingerprintOf(std::uint64_t hash) { return (hash & kFingerprintMask) | 1; }
  // The number of buckets in use is rounded, since each change forgets all entries.
  std::size_t BucketOf(std::uint64_t hash, std::size_t window) const {
    const std::size_t wanted = std::clamp<std::size_t>(window / kWays, 1, buckets_.size());
    const std::size_t step = std::max<std::size_t>(1, std::bit_floor(wanted) / 4);
    return (hash >> 32) * (wanted & ~(step - 1)) >> 32;
  }

  std::vector<std::atomic<std::uint64_t>> buckets_;
};

}  // namespace firn
