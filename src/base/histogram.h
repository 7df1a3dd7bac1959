// SPDX-License-Identifier: Apache-2.0
//
// A Prometheus-style histogram with fixed bucket bounds. Add costs two relaxed atomic additions.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>

namespace firn {

class Histogram {
 public:
  static constexpr std::size_t kBoundsMax = 20;

  // A snapshot, or the difference between two snapshots.
  struct Values {
    std::span<const std::uint64_t> bounds{};
    std::array<std::uint64_t, kBoundsMax + 1> counts{};  // Ends with the overflow bucket.
    std::uint64_t sum = 0;

    std::uint64_t count() const {
      std::uint64_t all = 0;
      for (const std::uint64_t one : counts) {
        all += one;
      }
      return all;
    }
    // Estimates a quantile by interpolating within its bucket. Returns 0 if there are no values.
    std::uint64_t Quantile(double part) const {
      const double wanted = part * static_cast<double>(count());
      double below = 0;
      std::uint64_t low = 0;
      for (std::size_t i = 0; i < bounds.size(); ++i) {
        const auto here = static_cast<double>(counts[i]);
        if (here > 0 && below + here >= wanted) {
          return low + static_cast<std::uint64_t>((wanted - below) / here *
                                                  static_cast<double>(bounds[i] - low));
        }
        below += here;
        low = bounds[i];
      }
      return count() == 0 ? 0 : low;
    }
    Values Since(const Values& earlier) const {
      Values between = *this;
      for (std::size_t i = 0; i < counts.size(); ++i) {
        between.counts[i] -= earlier.counts[i];
      }
      between.sum -= earlier.sum;
      return between;
    }
  };

  // `bounds` must be ascending, have at most kBoundsMax elements, and outlive the histogram.
  explicit Histogram(std::span<const std::uint64_t> bounds) : bounds_(bounds) {}

  void Add(std::uint64_t value) {
    const auto bucket =
        static_cast<std::size_t>(std::ranges::lower_bound(bounds_, value) - bounds_.begin());
    counts_[bucket].fetch_add(1, std::memory_order_relaxed);
    sum_.fetch_add(value, std::memory_order_relaxed);
  }

  Values Get() const {
    Values values{.bounds = bounds_, .counts = {}, .sum = sum_.load(std::memory_order_relaxed)};
    for (std::size_t i = 0; i < counts_.size(); ++i) {
      values.counts[i] = counts_[i].load(std::memory_order_relaxed);
    }
    return values;
  }

 private:
  const std::span<const std::uint64_t> bounds_;
  std::array<std::atomic<std::uint64_t>, kBoundsMax + 1> counts_{};
  std::atomic<std::uint64_t> sum_{0};
};

}  // namespace firn
