// SPDX-License-Identifier: Apache-2.0
//
// Thread-safe metrics for hot paths: striped counters and histograms.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

namespace firn {

// --- Striped counters.
//
// Each thread adds to its own cache lines, so Add is an uncontended load and store. Sum totals the
// stripes and may miss a concurrent Add. The stripe of an exited thread keeps its counts and is
// reused. Threads beyond kOwnStripes share one stripe and use atomic additions.
//
//   enum class Event { kHit, kMiss, kCount };
//   StripedCounters<Event> events;
//   events.Add(Event::kHit);

namespace internal {

inline constexpr std::size_t kOwnStripes = 127;
inline constexpr std::size_t kSharedStripe = kOwnStripes;
inline constexpr std::size_t kNoStripe = kOwnStripes + 1;  // The thread has not counted yet.

// Gives the calling thread a stripe number for its lifetime; kSharedStripe when all are taken.
std::size_t ClaimStripe();
extern constinit thread_local std::size_t this_thread_stripe;

inline std::size_t ThreadStripe() {
  const std::size_t stripe = this_thread_stripe;
  return stripe != kNoStripe ? stripe : ClaimStripe();
}

}  // namespace internal

// `Name` is an enumeration that starts at zero and ends with kCount.
template <typename Name>
class StripedCounters {
 public:
  StripedCounters() = default;
  ~StripedCounters() {
    for (auto& stripe : stripes_) {
      std::unique_ptr<Stripe> owned(stripe.load(std::memory_order_acquire));
    }
  }
  StripedCounters(const StripedCounters&) = delete;
  StripedCounters& operator=(const StripedCounters&) = delete;

  void Add(Name name, std::uint64_t amount = 1) {
    Stripe* stripe = stripes_[internal::this_thread_stripe].load(std::memory_order_acquire);
    if (stripe == nullptr) [[unlikely]] {
      AddFirst(name, amount);
      return;
    }
    auto& counter = stripe->counts[static_cast<std::size_t>(name)];
    counter.store(counter.load(std::memory_order_relaxed) + amount, std::memory_order_relaxed);
  }

  std::uint64_t Sum(Name name) const {
    std::uint64_t sum =
        shared_.counts[static_cast<std::size_t>(name)].load(std::memory_order_relaxed);
    for (const auto& slot : stripes_) {
      if (const Stripe* stripe = slot.load(std::memory_order_acquire)) {
        sum += stripe->counts[static_cast<std::size_t>(name)].load(std::memory_order_relaxed);
      }
    }
    return sum;
  }

 private:
  struct alignas(64) Stripe {
    std::array<std::atomic<std::uint64_t>, static_cast<std::size_t>(Name::kCount)> counts{};
  };

  // Slow path for a thread that has no stripe here yet, or uses the shared one.
  [[gnu::noinline]] void AddFirst(Name name, std::uint64_t amount) {
    const std::size_t number = internal::ThreadStripe();
    if (number == internal::kSharedStripe) {
      shared_.counts[static_cast<std::size_t>(name)].fetch_add(amount, std::memory_order_relaxed);
      return;
    }
    // Only this thread owns the number, so the store cannot race.
    if (stripes_[number].load(std::memory_order_relaxed) == nullptr) {
      stripes_[number].store(std::make_unique<Stripe>().release(), std::memory_order_release);
    }
    Add(name, amount);
  }

  Stripe shared_;
  // Indexed by stripe number. The entries for kSharedStripe and kNoStripe stay null.
  std::array<std::atomic<Stripe*>, internal::kNoStripe + 1> stripes_{};
};

// --- Histogram.
//
// A Prometheus-style histogram with fixed bucket bounds. Add costs two relaxed atomic additions.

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
