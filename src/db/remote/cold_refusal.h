// SPDX-License-Identifier: Apache-2.0
//
// Tells a write that a cluster has refused for a cold value from one that it has not answered. Both
// are kUnavailable, and an Error has no cause. So the client adds this advice, as it adds a write's
// ID to an unknown outcome.
#pragma once

#include <string_view>

#include "firn/result.h"

namespace firn::remote {

inline constexpr std::string_view kColdRefusalAdvice =
    "; writes that read no cold value still work";

// If so, nothing was written.
inline bool IsColdRefusal(const Error& error) {
  return error.code == ErrorCode::kUnavailable && error.context.contains(kColdRefusalAdvice);
}

}  // namespace firn::remote
