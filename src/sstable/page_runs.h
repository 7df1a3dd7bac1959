// SPDX-License-Identifier: Apache-2.0
//
// Memory in runs of whole pages, carved from few mappings. A process may have some 65,000 mappings
// (vm.max_map_count on Linux), and a cache of tens of gigabytes in values of some 300 KB would come
// to as many with one for each. The memory of a freed run goes back to the system at once; its
// addresses serve the next. Thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <utility>

#include "base/mutex.h"

namespace firn {

class PageRuns {
 public:
  // `bytes`: whole pages of the system. Null when it has no memory left.
  char* Allocate(std::size_t bytes) FIRN_EXCLUDES(mutex_);
  void Free(char* run, std::size_t bytes) FIRN_EXCLUDES(mutex_);

 private:
  // Mapped together, and unmapped when as much is free in one piece.
  static constexpr std::size_t kMappingBytes = std::size_t{64} << 20;

  void AddFree(char* run, std::size_t bytes) FIRN_REQUIRES(mutex_);
  void RemoveFree(char* run, std::size_t bytes) FIRN_REQUIRES(mutex_);

  Mutex mutex_;
  // Free runs, of which no two touch: by address, and by size.
  std::map<char*, std::size_t> free_ FIRN_GUARDED_BY(mutex_);
  std::set<std::pair<std::size_t, char*>> free_by_size_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
