// SPDX-License-Identifier: Apache-2.0
//
// Delays between retries. Jitter keeps callers that failed together from retrying together
// (Brooker, "Exponential Backoff And Jitter", 2015).
#pragma once

#include <chrono>
#include <cstdint>

namespace firn {

class Random;

// A delay that starts at `first` and doubles up to `last`. The caller keeps either the previous
// delay or the number of retries.
struct ExponentialBackoff {
  std::chrono::milliseconds first;
  std::chrono::milliseconds last;

  // Returns the delay that follows `previous`, which is zero after a success.
  std::chrono::milliseconds Next(std::chrono::milliseconds previous) const;
  // Returns the delay before a retry that follows `retries` others.
  std::chrono::milliseconds Delay(std::int64_t retries) const;
};

// Uniformly random from zero to `delay`.
std::chrono::milliseconds FullJitter(std::chrono::milliseconds delay, Random& random);
// Uniformly random from half of `delay` to `delay`.
std::chrono::milliseconds EqualJitter(std::chrono::milliseconds delay, Random& random);

}  // namespace firn
