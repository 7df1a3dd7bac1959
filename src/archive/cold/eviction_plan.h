// SPDX-License-Identifier: Apache-2.0
//
// Decides which tables leave the disk. The rule is that the disk holds what is read (I-A31). The
// cases are in testdata/eviction.golden.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace firn {

// The size of a table's chunks that gets and seeks have lately read at least once, twice and three
// times. The chunks that were read twice are the *hot set*.
struct RecentReads {
  std::uint64_t once_bytes = 0;
  std::uint64_t twice_bytes = 0;
  std::uint64_t thrice_bytes = 0;
};

struct EvictionFacts {
  struct Table {
    std::uint64_t bytes = 0;
    std::uint64_t tail_bytes = 0;  // They stay on the disk.
    int depth = 0;                 // Its level. Blob files and dead tables lie below all levels.
    std::uint64_t last_read = 0;   // Orders the tables by their last read of any kind.
    RecentReads reads{};
    bool is_new = false;  // It is too young for `reads` to show how often it is read.
    bool is_cold = false;
    bool is_evictable = false;
  };

  std::uint64_t limit = 0;
  std::uint64_t local_bytes = 0;  // All files but the cache.
  std::uint64_t cache_bytes = 0;
  bool is_store_failing = false;
  std::vector<Table> tables{};
};

struct Eviction {
  enum class Reason : std::uint8_t {
    kLimit,  // The files exceed the eviction threshold.
    kCache,  // The table is hardly read, and the cache needs its space for the hot set.
  };

  std::size_t table = 0;  // An index into EvictionFacts::tables.
  Reason reason = Reason::kLimit;
};

// What all files but the cache may take. The rest of the limit is room for the files that are being
// written, which db/version/disk_shares.h sizes.
constexpr std::uint64_t EvictionThreshold(std::uint64_t limit) { return limit / 4 * 3; }

std::vector<Eviction> PlanEvictions(const EvictionFacts& facts);

}  // namespace firn
