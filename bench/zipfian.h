// SPDX-License-Identifier: Apache-2.0
//
// YCSB's zipfian distribution, with theta 0.99 (Gray et al. 1994).
#pragma once

#include <cstdint>

#include "base/random.h"

namespace firn::bench {

// Construction takes O(entries) time. Requires entries >= 1.
class Zipfian {
 public:
  explicit Zipfian(std::uint64_t entries);
  // In [0, entries); 0 is the most popular.
  std::uint64_t Rank(Random& random) const;
  // Like Rank, but scatters the popular entries over [0, entries).
  std::uint64_t Scattered(Random& random) const {
    std::uint64_t rank = Rank(random);
    return SplitMix64(rank) % entries_;
  }

 private:
  const std::uint64_t entries_;
  double zeta_ = 0;  // The sum of all weights.
  double eta_ = 0;
};

}  // namespace firn::bench
