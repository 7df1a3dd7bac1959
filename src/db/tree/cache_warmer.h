// SPDX-License-Identifier: Apache-2.0
//
// Loads new tables into the cache before they become visible, so that readers do not miss what a
// memtable or cached blocks held a moment ago. It evicts nothing, and loads one block for every few
// cache hits, so a database that is only written, or exceeds its cache, pays nothing. Thread-safe.
#pragma once

#include <cstdint>

#include "base/mutex.h"
#include "sstable/table.h"

namespace firn {

class CacheWarmer {
 public:
  // Blocks on disk I/O. Do not call under an EpochGuard.
  void MaybeWarm(const Table& table) FIRN_EXCLUDES(mutex_);

 private:
  bool SpendHits(BlockCache& cache, std::uint64_t hits) FIRN_EXCLUDES(mutex_);

  Mutex mutex_;
  std::uint64_t spent_hits_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn
