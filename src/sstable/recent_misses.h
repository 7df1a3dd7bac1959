// SPDX-License-Identifier: Apache-2.0
//
// Remembers blocks that a full cache has rejected, so that it can admit those that are read again
// soon (decision 43). Each block has one place, and stays until another takes it. Thread-safe and
// lock-free.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace firn {

class RecentMisses {
 public:
  explicit RecentMisses(std::size_t window_max)
      : fingerprints_(std::bit_floor(std::clamp(window_max, kPlacesMin, kPlacesMax))) {}

  // `hash` identifies a block. It is remembered for about `window` other misses.
  void Add(std::uint64_t hash, std::size_t window) {
    fingerprints_[PlaceOf(hash, window)].store(FingerprintOf(hash), std::memory_order_relaxed);
  }
  bool Contains(std::uint64_t hash, std::size_t window) const {
    return fingerprints_[PlaceOf(hash, window)].load(std::memory_order_relaxed) ==
           FingerprintOf(hash);
  }

 private:
  static constexpr std::size_t kPlacesMin = 1024;
  static constexpr std::size_t kPlacesMax = std::size_t{4} << 20;

  static std::uint16_t FingerprintOf(std::uint64_t hash) {
    return static_cast<std::uint16_t>(hash >> 48 | 1);
  }
  std::size_t PlaceOf(std::uint64_t hash, std::size_t window) const {
    return hash & (std::min(std::bit_floor(window | 1), fingerprints_.size()) - 1);
  }

  std::vector<std::atomic<std::uint16_t>> fingerprints_;
};

}  // namespace firn
