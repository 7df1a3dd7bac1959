// SPDX-License-Identifier: Apache-2.0
//
// The list of all families. The default-options families run Firn as it comes, beside a tuned
// RocksDB, on data of their own. The whole-machine families do too, but set a few options. To add
// one, write its rows with a Testbed and list it here.
#pragma once

#include <vector>

#include "workloads.h"

namespace firn::bench {

Family BlobFamily();
Family JsonFamily(Compression compression);
Family FlushFamily();
Family ColdKeyspaceFamily();

// The whole-machine families share one entry format and two sizes of memory.
inline constexpr EntryFormat kHashedFormat = {.key_bytes = 32, .value_bytes = 400, .hashed = true};
inline constexpr Tuning kServerMemory = {
    .memtable_bytes = 64 << 20, .memory_budget_bytes = 512 << 20, .cache_bytes = 256 << 20};
inline constexpr Tuning kSmallMemory = {
    .memtable_bytes = 8 << 20, .memory_budget_bytes = 40 << 20, .cache_bytes = 16 << 20};

Family CeilingFamily();
Family SlowedFamily(Slowdown slowdown);
Family WritersFamily();
Family ColdReadFamily();
Family TailFamily();
Family SteadyFamily();

// Returns the equal-settings families of workloads.h, followed by those above.
const std::vector<Family>& Families();

}  // namespace firn::bench
