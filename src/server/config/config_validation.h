// SPDX-License-Identifier: Apache-2.0
//
// Rejects settings that are out of range or contradict each other.
#pragma once

#include <cstddef>
#include <string>

#include "firn/result.h"
#include "server/config/config.h"

namespace firn::server {

// A batch plus this overhead must fit in a quarter of the memory budget.
inline constexpr std::size_t kBatchMargin = std::size_t{512} << 10;

inline constexpr std::size_t kMemoryMin = std::size_t{8} << 20;

// Replaces each "{setting}" with the way that the user writes it.
std::string SpellSettings(const Config& config, const std::string& message);

// Returns kInvalidArgument with the names of the settings to change.
Result<void> CheckConfig(const Config& config);

// Whether the node listens on a Unix socket and has no peer URLs, so that it must be the only
// member.
bool IsLocalServer(const Config& config);

}  // namespace firn::server
