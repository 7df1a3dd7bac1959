// SPDX-License-Identifier: Apache-2.0
//
// One T for each thread, on cache lines of its own. Threads beyond kOwnStripes share the last one,
// so T must be thread-safe. The T of an exited thread is reused.
#pragma once

#include <vector>

#include "base/striped_counters.h"

namespace firn {

template <typename T>
class Striped {
 public:
  T& OfThisThread() { return stripes_[internal::ThreadStripe()].value; }

  template <typename Visit>
  void ForEach(const Visit& visit) const {
    for (const Stripe& stripe : stripes_) {
      visit(stripe.value);
    }
  }
  template <typename Visit>
  void ForEach(const Visit& visit) {
    for (Stripe& stripe : stripes_) {
      visit(stripe.value);
    }
  }

 private:
  struct alignas(64) Stripe {
    T value{};
  };

  std::vector<Stripe> stripes_ = std::vector<Stripe>(internal::kSharedStripe + 1);
};

}  // namespace firn
