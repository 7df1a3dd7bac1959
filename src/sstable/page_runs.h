// SPDX-License-Identifier: Apache-2.0
//
// Allocates runs of whole pages from a few large mappings. A process is limited to about 65,000
// mappings (vm.max_map_count on Linux). With one per value, a cache of tens of gigabytes of 300 KB
// values would hit that limit. Freeing a run returns its memory to the OS immediately and keeps its
// addresses for reuse. Thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <utility>

#include "base/mutex.h"
#include "sstable/block_memory.h"

namespace firn {

class PageRuns {
 public:
  // `bytes` must be a multiple of the system page size. Returns null if out of memory.
  char* Allocate(std::size_t bytes) FIRN_EXCLUDES(mutex_);
  void Free(char* run, std::size_t bytes) FIRN_EXCLUDES(mutex_);

 private:
  // The size of each mapping. A free run this large is unmapped.
  static constexpr std::size_t kMappingBytes = std::size_t{64} << 20;

  void AddFree(char* run, std::size_t bytes) FIRN_REQUIRES(mutex_);
  void RemoveFree(char* run, std::size_t bytes) FIRN_REQUIRES(mutex_);

  Mutex mutex_;
  // Free runs by address and by size. Adjacent runs are always coalesced.
  std::map<char*, std::size_t> free_ FIRN_GUARDED_BY(mutex_);
  std::set<std::pair<std::size_t, char*>> free_by_size_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
