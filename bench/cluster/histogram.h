// SPDX-License-Identifier: Apache-2.0
//
// A latency histogram with 128 buckets per power of two, in 58 KiB. Quantiles are at most 1/128 too
// high. Add takes a few nanoseconds. Not thread-safe: use one per thread and merge them.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace firn::bench {

class Histogram {
 public:
  // Negative latencies count as 0.
  void Add(std::chrono::nanoseconds latency);
  void Merge(const Histogram& other);

  std::uint64_t count() const { return count_; }
  // Returns 0 if empty.
  std::chrono::nanoseconds max() const { return std::chrono::nanoseconds(max_); }
  // Returns the quantile `part` (0 to 1), rounded up to the end of its bucket, or 0 if empty.
  std::chrono::nanoseconds Quantile(double part) const;

 private:
  static constexpr unsigned kBucketBits = 7;
  static constexpr std::size_t kBuckets = (64 - kBucketBits + 1) << kBucketBits;

  static std::size_t BucketOf(std::uint64_t value);
  static std::uint64_t LastOf(std::size_t bucket);

  std::array<std::uint64_t, kBuckets> counts_{};
  std::uint64_t count_ = 0;
  std::int64_t max_ = 0;
};

}  // namespace firn::bench
