// SPDX-License-Identifier: Apache-2.0
//
// Reads many keys from one state, at its time, with each value's sequence and expiry.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "db/engine.h"
#include "db/read/cached_reads.h"

namespace firn {

// Returns only the leading values that fit in `bytes_max`, but at least one.
Result<std::vector<TracedRead>> MultiGetTraced(const Snapshot& snapshot,
                                               std::span<const std::string_view> keys,
                                               std::size_t bytes_max, ReadMode mode);

// Runs the batch, once. Without a snapshot it reads the latest state, and takes no lock.
CachedReads::Outcome MultiGetInMemory(const Engine& engine, const Snapshot* snapshot,
                                      CachedReads& batch);

}  // namespace firn
