// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>

namespace firn {

// Uncompressed bytes of keys and values, in memtables and tables.
struct StoreSize {
  std::uint64_t total = 0;
  std::uint64_t in_use = 0;  // Excludes trimmed history. An estimate.
  // Trimmed history that only awaits a flush or compaction. 0 while a snapshot keeps any of it. An
  // estimate, which is too high between a compaction and the next measurement.
  std::uint64_t reclaimable = 0;
};

}  // namespace firn
