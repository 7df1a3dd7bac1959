// SPDX-License-Identifier: Apache-2.0
//
// Rejects settings that are out of range or contradict each other.
#pragma once

#include <cstddef>

#include "firn/result.h"
#include "server/config.h"

namespace firn::server {

// A batch plus this overhead must fit in a quarter of the memory budget.
inline constexpr std::size_t kBatchMargin = std::size_t{512} << 10;

// Returns kInvalidArgument with the names of the settings to change.
Result<void> CheckConfig(const Config& config);

}  // namespace firn::server
