// SPDX-License-Identifier: Apache-2.0
#include "sstable/page_runs.h"

#include <sys/mman.h>

#include <bitset>
#include <iterator>
#include <new>

#include "base/mutex.h"
#include "sstable/block_memory.h"

namespace firn {

char* PageRuns::Allocate(std::size_t bytes) {
  MutexLock lock(mutex_);
  const auto best = free_by_size_.lower_bound({bytes, nullptr});
  if (best != free_by_size_.end()) {
    const auto [size, run] = *best;
    RemoveFree(run, size);
    if (size > bytes) {
      AddFree(run + bytes, size - bytes);
    }
    return run;
  }
  void* const memory = ::mmap(nullptr, kMappingBytes, PROT_READ | PROT_WRITE,
                              MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (memory == MAP_FAILED) {
    return nullptr;
  }
  // A single live run would keep a whole huge page resident.
  ::madvise(memory, kMappingBytes, MADV_NOHUGEPAGE);
  auto* const run = static_cast<char*>(memory);
  AddFree(run + bytes, kMappingBytes - bytes);
  return run;
}

void PageRuns::Free(char* run, std::size_t bytes) {
  ::madvise(run, bytes, MADV_DONTNEED);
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
  if (bytes < kMappingBytes || ::munmap(run, bytes) != 0) {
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
