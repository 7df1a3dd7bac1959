// SPDX-License-Identifier: Apache-2.0
//
// Reads how long something is kept, as people write it.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::cli {

// Accepts whole seconds up to 100 years: "90", "90s", "1h30m", "7d". Returns kInvalidArgument,
// which names `flag`, for anything else.
Result<std::chrono::seconds> ParseLifetime(const std::string& flag, std::string_view text);

}  // namespace firn::cli
