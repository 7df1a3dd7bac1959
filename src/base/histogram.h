// SPDX-License-Identifier: Apache-2.0
//
// A Prometheus-style histogram with fixed bucket bounds. Each thread adds to its own stripe.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/striped_counters.h"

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
    counters_.Add(static_cast<Counter>(std::ranges::lower_bound(bounds_, value) - bounds_.begin()));
    counters_.Add(Counter::kSum, value);
  }

  Values Get() const {
    Values values{.bounds = bounds_, .counts = {}, .sum = counters_.Sum(Counter::kSum)};
    for (std::size_t i = 0; i <= bounds_.size(); ++i) {
      values.counts[i] = counters_.Sum(static_cast<Counter>(i));
    }
    return values;
  }

 private:
  // The lower values are the buckets.
  enum class Counter : std::uint8_t { kSum = kBoundsMax + 1, kCount };

  StripedCounters<Counter> counters_;
  const std::span<const std::uint64_t> bounds_;
};

}  // namespace firn
