// SPDX-License-Identifier: Apache-2.0
//
// Each thread adds to its own cache lines, so Add is an uncontended load and store. Sum totals the
// stripes and may miss a concurrent Add. The stripe of an exited thread keeps its counts and is
// reused. Threads beyond kOwnStripes share one stripe and use atomic additions.
//
//   enum class Event { kHit, kMiss, kCount };
//   StripedCounters<Event> events;
//   events.Add(Event::kHit);
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>

namespace firn {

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

}  // namespace firn
