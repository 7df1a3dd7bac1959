// SPDX-License-Identifier: Apache-2.0
#include "sstable/page_runs.h"

#include <sys/mman.h>

#include <algorithm>
#include <iterator>

#include "base/mutex.h"
#include "base/page.h"
#include "base/page_advice.h"

namespace firn {

namespace {

char* HugePageDown(char* place) {
  return place - reinterpret_cast<std::uintptr_t>(place) % PageRuns::kHugePageBytes;
}
char* HugePageUp(char* place) { return HugePageDown(place - 1) + PageRuns::kHugePageBytes; }

std::size_t RegionRoom() { return PageRuns::kRegionBytes - SystemPageUp(PageRuns::kHeaderBytes); }

}  // namespace

std::span<char> PageRuns::Allocate(std::size_t bytes, Pages pages) {
  MutexLock lock(mutex_);
  if (free_by_size_.empty() || free_by_size_.rbegin()->first < bytes) {
    char* const region = MapAligned(kRegionBytes);
    PreferSmallPages(region, kRegionBytes);
    AddFree(region + kRegionBytes - RegionRoom(), RegionRoom());
  }
  const auto [size, run] = *free_by_size_.lower_bound({bytes, nullptr});
  RemoveFree(run, size);
  char* end = run + SystemPageUp(bytes);
  if (pages == Pages::kHuge) {
    end = std::min(HugePageUp(end), run + size);
    for (char* page = HugePageUp(run); page < HugePageDown(end); page += kHugePageBytes) {
      PreferHugePages(page, kHugePageBytes);
      huge_pages_.insert(page);
    }
  }
  if (end < run + size) {
    AddFree(end, static_cast<std::size_t>(run + size - end));
  }
  return {run, end};
}

// Otherwise the kernel might rebuild a huge page, including the released memory.
void PageRuns::AdviseSmallPages(std::span<char> pages) {
  MutexLock lock(mutex_);
  auto page = huge_pages_.lower_bound(HugePageDown(pages.data()));
  while (page != huge_pages_.end() && *page < pages.data() + pages.size()) {
    PreferSmallPages(*page, kHugePageBytes);
    page = huge_pages_.erase(page);
  }
}

void PageRuns::Free(std::span<char> pages) {
  char* run = pages.data();
  std::size_t bytes = pages.size();
  AdviseSmallPages(pages);
  ReleasePages(run, bytes);
  MutexLock lock(mutex_);
  const auto after = free_.lower_bound(run);
  if (after != free_.end() && after->first == run + bytes) {
    const auto [neighbour, size] = *after;
    RemoveFree(neighbour, size);
    bytes += size;
  }
  const auto behind = free_.lower_bound(run);
  if (behind != free_.begin()) {
    const auto [neighbour, size] = *std::prev(behind);
    if (neighbour + size == run) {
      RemoveFree(neighbour, size);
      run = neighbour;
      bytes += size;
    }
  }
  // munmap fails if splitting a mapping would exceed the mapping limit. Keep the run in that case.
  if (bytes < RegionRoom() || ::munmap(run + bytes - kRegionBytes, kRegionBytes) != 0) {
    AddFree(run, bytes);
  }
}

void PageRuns::AddFree(char* run, std::size_t bytes) {
  free_.emplace(run, bytes);
  free_by_size_.emplace(bytes, run);
}

void PageRuns::RemoveFree(char* run, std::size_t bytes) {
  free_.erase(run);
  free_by_size_.erase({bytes, run});
}

}  // namespace firn
