// SPDX-License-Identifier: Apache-2.0
//
// The address space of block memory: runs of whole pages in a few large regions. A process is
// limited to about 65,000 mappings (vm.max_map_count on Linux), so runs cannot have one each.
// Freeing pages returns their memory to the OS immediately and keeps their addresses for reuse.
// Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "base/mutex.h"

namespace firn {

class PageRuns {
 public:
  // Regions are aligned to their size. Each starts with a zeroed header, for the caller's use.
  static constexpr std::size_t kRegionBytes = std::size_t{32} << 20;
  static constexpr std::size_t kHeaderBytes = std::size_t{64} << 10;
  static constexpr std::size_t kHugePageBytes = std::size_t{2} << 20;

  enum class Pages : std::uint8_t { kSmall, kHuge };
  // Returns at least `bytes`, which must fit in a region. With kHuge, the run extends to the end of
  // a huge page if that is free. Aborts if out of memory.
  std::span<char> Allocate(std::size_t bytes, Pages pages) FIRN_EXCLUDES(mutex_);
  // Accepts any allocated system pages, also of several adjacent runs.
  void Free(std::span<char> pages) FIRN_EXCLUDES(mutex_);

 private:
  void AdviseSmallPages(std::span<char> pages) FIRN_EXCLUDES(mutex_);
  void AddFree(char* run, std::size_t bytes) FIRN_REQUIRES(mutex_);
  void RemoveFree(char* run, std::size_t bytes) FIRN_REQUIRES(mutex_);

  Mutex mutex_;
  // Free runs by address and by size. Adjacent runs are always coalesced.
  std::map<char*, std::size_t> free_ FIRN_GUARDED_BY(mutex_);
  std::set<std::pair<std::size_t, char*>> free_by_size_ FIRN_GUARDED_BY(mutex_);
  std::set<char*> huge_pages_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
