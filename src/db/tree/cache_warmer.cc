// SPDX-License-Identifier: Apache-2.0
#include "db/tree/cache_warmer.h"

#include <algorithm>

#include "base/page.h"

namespace firn {

void CacheWarmer::MaybeWarm(const Table& table) {
  constexpr std::uint64_t kHitsPerBlock = 2;
  constexpr std::uint64_t kHitsMin = 1000;
  const TableProperties& properties = table.properties();
  if (table.cache().HasRoom(properties.key_bytes + properties.value_bytes) &&
      SpendHits(table.cache(), std::max(kHitsMin, kHitsPerBlock * properties.block_count))) {
    table.Preload();
  }
}

// Past reads pay for filling the cache about once, however many there were.
bool CacheWarmer::SpendHits(BlockCache& cache, std::uint64_t hits) {
  MutexLock lock(mutex_);
  const std::uint64_t total = cache.counters().Sum(TableCounter::kCacheHits);
  const std::uint64_t available =
      std::min<std::uint64_t>(total - std::min(total, spent_hits_), cache.capacity() / kPageBytes);
  if (available < hits) {
    return false;
  }
  spent_hits_ = total - available + hits;
  return true;
}

}  // namespace firn
