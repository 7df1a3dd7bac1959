// SPDX-License-Identifier: Apache-2.0
//
// A bucket is one word: four fingerprints, and above them a count of additions that wraps. A block
// replaces a pseudo-random one, because with a fixed order some blocks of a repeated scan would
// always displace each other.
#include "sstable/recent_misses.h"

#include <algorithm>
#include <bit>
#include <memory>

#include "base/hash.h"

namespace firn {

namespace {

constexpr std::size_t kWays = 4;
constexpr std::size_t kFingerprintBits = 14;
constexpr std::uint64_t kFingerprintMask = (1 << kFingerprintBits) - 1;
constexpr std::uint64_t kCountUnit = std::uint64_t{1} << (kWays * kFingerprintBits);

std::uint64_t FingerprintOf(std::uint64_t hash) { return (hash & kFingerprintMask) | 1; }

// Rounded, since each change forgets all entries.
std::size_t BucketCountFor(std::size_t window) {
  const std::size_t wanted = std::clamp<std::size_t>(window / kWays, 1, INT32_MAX);
  return wanted & ~(std::max<std::size_t>(1, std::bit_floor(wanted) / 4) - 1);
}

std::size_t TableNumberFor(std::size_t buckets) {
  return static_cast<std::size_t>(std::countr_zero(std::bit_ceil(buckets)));
}

std::size_t BucketOf(std::uint64_t hash, std::size_t buckets) {
  return (hash >> 32) * buckets >> 32;
}

}  // namespace

RecentMisses::~RecentMisses() {
  for (const std::atomic<Bucket*>& table : tables_) {
    const std::unique_ptr<Bucket[]> last(table.load());
  }
}

RecentMisses::Bucket* RecentMisses::TableFor(std::size_t buckets) {
  std::atomic<Bucket*>& shared = tables_[TableNumberFor(buckets)];
  Bucket* table = shared.load(std::memory_order_acquire);
  if (table == nullptr) [[unlikely]] {
    auto fresh = std::make_unique<Bucket[]>(std::bit_ceil(buckets));
    if (shared.compare_exchange_strong(table, fresh.get())) {
      table = fresh.release();
    }
  }
  return table;
}

// A heavy block first clears other places.
void RecentMisses::Add(std::uint64_t hash, std::size_t weight, std::size_t window) {
  const std::size_t buckets = BucketCountFor(window);
  Bucket* const table = TableFor(buckets);
  for (std::size_t left = std::max<std::size_t>(weight, 1); left-- > 0;) {
    Bucket& bucket = table[BucketOf(left == 0 ? hash : Mix64(hash, left), buckets)];
    const std::uint64_t word = bucket.load(std::memory_order_relaxed) + kCountUnit;
    const std::uint64_t shift = Mix64(hash, word) % kWays * kFingerprintBits;
    const std::uint64_t fingerprint = left == 0 ? FingerprintOf(hash) : 0;
    bucket.store((word & ~(kFingerprintMask << shift)) | fingerprint << shift,
                 std::memory_order_relaxed);
  }
}

bool RecentMisses::Contains(std::uint64_t hash, std::size_t window) const {
  const std::size_t buckets = BucketCountFor(window);
  const Bucket* const table = tables_[TableNumberFor(buckets)].load(std::memory_order_acquire);
  const std::uint64_t word =
      table != nullptr ? table[BucketOf(hash, buckets)].load(std::memory_order_relaxed) : 0;
  bool is_found = false;
  for (std::size_t way = 0; way < kWays; ++way) {
    is_found |= (word >> (way * kFingerprintBits) & kFingerprintMask) == FingerprintOf(hash);
  }
  return is_found;
}

}  // namespace firn
