// SPDX-License-Identifier: Apache-2.0
//
// Derives the size limit of each level from the options.
#pragma once

#include <cstdint>

#include "db/version/levels.h"
#include "firn/options.h"

namespace firn {

// Lowers the sizes of memtables and tables to their share of a local limit, which may be 0.
Options WithinLocalLimit(Options options, std::uint64_t local_bytes_max);
// Takes the options as the program has set them.
LevelLimits LimitsOf(const Options& options, std::uint64_t local_bytes_max = 0);

}  // namespace firn
