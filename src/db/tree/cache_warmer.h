// SPDX-License-Identifier: Apache-2.0
//
// Loads new tables into the cache before they become visible, so that readers do not miss what a
// memtable or cached blocks held a moment ago. It evicts nothing, and loads one block for every few
// reads, so a database that is only written, or exceeds its cache, pays nothing. Thread-safe.
#pragma once

#include <cstdint>

#include "base/mutex.h"
#include "sstable/table.h"
#include "sstable/table_counters.h"

namespace firn {

class CacheWarmer {
 public:
  // `reads` counts those that pay for the loads.
  explicit CacheWarmer(TableCounter reads) : reads_(reads) {}

  // Blocks on disk I/O. Do not call under an EpochGuard.
  void MaybeWarm(const Table& table) FIRN_EXCLUDES(mutex_);

 private:
  bool SpendReads(BlockCache& cache, std::uint64_t reads) FIRN_EXCLUDES(mutex_);

  const TableCounter reads_;
  Mutex mutex_;
  std::uint64_t spent_reads_ FIRN_GUARDED_BY(mutex_) = 0;
};

// Readers that need only keys, or each value once, pay for no blob file.
struct CacheWarmers {
  CacheWarmer tables{TableCounter::kCacheHits};
  CacheWarmer blob_files{TableCounter::kSeparatedReads};
};

}  // namespace firn
