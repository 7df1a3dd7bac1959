// SPDX-License-Identifier: Apache-2.0
//
// Points in time, as Clock::Now returns them.
#pragma once

#include <algorithm>
#include <chrono>

namespace firn::client::http2 {

using Instant = std::chrono::nanoseconds;
inline constexpr Instant kNever = Instant::max();

// Limits the delay to ten years, so that the sum cannot overflow.
inline Instant InstantAfter(Instant now, std::chrono::milliseconds delay) {
  return now + std::clamp<std::chrono::milliseconds>(delay, {}, std::chrono::years(10));
}

}  // namespace firn::client::http2
