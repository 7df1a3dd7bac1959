// SPDX-License-Identifier: Apache-2.0
//
// Reads many keys from a snapshot, at its time, with each value's sequence and expiry.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "db/engine.h"

namespace firn {

// Returns only the leading values that fit in `bytes_max`, but at least one.
Result<std::vector<TracedRead>> MultiGetTraced(const Snapshot& snapshot,
                                               std::span<const std::string_view> keys,
                                               std::size_t bytes_max, ReadMode mode);

}  // namespace firn
