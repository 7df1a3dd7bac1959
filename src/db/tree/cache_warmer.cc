// SPDX-License-Identifier: Apache-2.0
#include "db/tree/cache_warmer.h"

#include <algorithm>

#include "base/page.h"

namespace firn {

void CacheWarmer::MaybeWarm(const Table& table) {
  constexpr std::uint64_t kReadsPerBlock = 2;
  constexpr std::uint64_t kReadsMin = 1000;
  const TableProperties& properties = table.properties();
  if (table.cache().HasRoom(table.PreloadBytes()) &&
      SpendReads(table.cache(), std::max(kReadsMin, kReadsPerBlock * properties.block_count))) {
    table.Preload();
  }
}

// Past reads pay for filling the cache about once, however many there were.
bool CacheWarmer::SpendReads(BlockCache& cache, std::uint64_t reads) {
  MutexLock lock(mutex_);
  const std::uint64_t total = cache.counters().Sum(reads_);
  const std::uint64_t available =
      std::min<std::uint64_t>(total - std::min(total, spent_reads_), cache.capacity() / kPageBytes);
  if (available < reads) {
    return false;
  }
  spent_reads_ = total - available + reads;
  return true;
}

}  // namespace firn
