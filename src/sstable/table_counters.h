// SPDX-License-Identifier: Apache-2.0
//
// Read statistics for tables. Each database has one set, owned by its block cache.
#pragma once

#include "base/striped_counters.h"

namespace firn {

enum class TableCounter {
  kFilterPassed,          // The filter let the key through.
  kFilterUseful,          // The filter ruled the table out.
  kFilterFalsePositives,  // The key passed but was absent or not visible to the reader.
  kBlocksSearched,        // Counts point reads only.
  kCacheHits,
  kCacheMisses,
  kSeparatedReads,  // Hits and misses of separated values, by readers that fill the cache.
  kFileReads,
  kFileBytesRead,
  kCount,
};

using TableCounters = StripedCounters<TableCounter>;

}  // namespace firn
