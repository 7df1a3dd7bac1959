// SPDX-License-Identifier: Apache-2.0
//
// The phrase tables of a cache's open files. Files with the same phrase id share one table, which
// is charged to the cache while any of them is open. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <unordered_map>

#include "base/mutex.h"

namespace firn {

class BlockCache;
class PhraseTable;
struct PhraseList;

class PhraseRegistry {
 public:
  // Returns a table of the cache's registry that has these phrases. May evict, so do not call under
  // an EpochGuard.
  static std::shared_ptr<const PhraseTable> Share(const PhraseList& phrases,
                                                  const std::shared_ptr<BlockCache>& cache);

  // Part of BlockCache::resident_bytes.
  std::size_t memory_bytes() const { return memory_bytes_.load(std::memory_order_relaxed); }

 private:
  struct Charged;

  Mutex mutex_;
  std::unordered_map<std::uint64_t, std::weak_ptr<Charged>> tables_ FIRN_GUARDED_BY(mutex_);
  std::atomic<std::size_t> memory_bytes_{0};
};

}  // namespace firn
