// SPDX-License-Identifier: Apache-2.0
#include "base/backoff.h"

#include <algorithm>

#include "base/random.h"

namespace firn {

std::chrono::milliseconds ExponentialBackoff::Next(std::chrono::milliseconds previous) const {
  return previous > last / 2 ? last : std::min(std::max(2 * previous, first), last);
}

std::chrono::milliseconds ExponentialBackoff::Delay(std::int64_t retries) const {
  std::chrono::milliseconds delay = Next({});
  for (; retries > 0 && delay.count() > 0 && delay < last; --retries) {
    delay = Next(delay);
  }
  return delay;
}

std::chrono::milliseconds FullJitter(std::chrono::milliseconds delay, Random& random) {
  const auto bound = static_cast<std::uint64_t>(std::max<std::int64_t>(delay.count(), 0));
  return std::chrono::milliseconds(random.Below(bound + 1));
}

std::chrono::milliseconds EqualJitter(std::chrono::milliseconds delay, Random& random) {
  return delay / 2 + FullJitter(delay / 2, random);
}

}  // namespace firn
