// SPDX-License-Identifier: Apache-2.0
//
// Remembers blocks that a full cache has rejected, so that it can admit those that are read again
// soon (decision 43). Thread-safe and lock-free; a race loses an entry.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace firn {

class RecentMisses {
 public:
  RecentMisses() = default;
  ~RecentMisses();
  RecentMisses(const RecentMisses&) = delete;
  RecentMisses& operator=(const RecentMisses&) = delete;

  // `hash` identifies a block. On average it is remembered until the weights of later blocks add up
  // to `window`. A much different window starts anew.
  void Add(std::uint64_t hash, std::size_t weight, std::size_t window);
  bool Contains(std::uint64_t hash, std::size_t window) const;

 private:
  using Bucket = std::atomic<std::uint64_t>;

  Bucket* TableFor(std::size_t buckets);

  // Table n has 2^n buckets, and is allocated at its first use.
  std::array<std::atomic<Bucket*>, 32> tables_{};
};

}  // namespace firn
