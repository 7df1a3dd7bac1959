// SPDX-License-Identifier: Apache-2.0
//
// Decides when memory moves between the OS (PageRuns) and the heap (FreeExtents). System calls and
// faults of huge pages happen outside the heap's lock.
#include "sstable/block_memory.h"

#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <new>
#include <span>

#include "base/check.h"
#include "base/fork.h"
#include "base/mutex.h"
#include "base/page.h"
#include "base/page_advice.h"
#include "base/sanitizers.h"
#include "sstable/free_extents.h"
#include "sstable/page_runs.h"

namespace firn::block_memory {

namespace {

constexpr std::align_val_t kAlignment{FreeExtents::kLineBytes};
// Larger allocations get their own mapping.
constexpr std::size_t kExtentBytesMax = std::size_t{8} << 20;
// A heap this large grows by huge pages, since a partly used one then wastes relatively little.
constexpr std::size_t kBytesBeforeHugePages = 8 * PageRuns::kHugePageBytes;
constexpr std::size_t kFreeShareMax = 6;
constexpr std::size_t kFreeBytesMin = std::size_t{1} << 20;
constexpr std::size_t kToleratedBytesMax = std::size_t{2} << 20;
// Releasing less of a large extent would cost a system call for each freed block.
constexpr std::size_t kReleaseBytesMin = std::size_t{256} << 10;
// Prepare leaves smaller gaps between blocks alone.
constexpr std::size_t kPrepareBytesMin = std::size_t{16} << 10;

struct Heap {
  Mutex mutex;
  FreeExtents extents FIRN_GUARDED_BY(mutex);
  std::atomic<std::size_t> live_bytes{0};
  std::atomic<std::size_t> held_bytes{0};  // Live, or in `extents`.
  std::atomic<std::size_t> kept_bytes{0};  // Retained even while unused.
  PageRuns runs;
};

// Blocks may be freed after main returns.
constinit OncePerProcess<Heap> the_heap;

// `more` is additional memory to count as held.
std::size_t ExcessBytes(const Heap& heap, std::size_t more = 0) {
  const std::size_t due = std::max(heap.live_bytes.load(std::memory_order_relaxed),
                                   heap.kept_bytes.load(std::memory_order_relaxed));
  const std::size_t held = heap.held_bytes.load(std::memory_order_relaxed) + more;
  return held - std::min(held, due + due / kFreeShareMax + kFreeBytesMin);
}

void ReleaseExcess(Heap& heap, FreeExtents::From from) {
  while (const std::size_t excess = ExcessBytes(heap)) {
    std::span<char> pages;
    {
      MutexLock lock(heap.mutex);
      pages = heap.extents.TakePages(std::max(excess, kReleaseBytesMin), from);
      heap.held_bytes.fetch_sub(pages.size(), std::memory_order_relaxed);
    }
    if (pages.empty()) {
      return;
    }
    heap.runs.Free(pages);
  }
}

// Returns null if no extent fits, even with the new pages in `run`.
char* TakeExtent(Heap& heap, std::size_t bytes, std::span<char> run = {}) {
  MutexLock lock(heap.mutex);
  if (!run.empty()) {
    heap.held_bytes.fetch_add(run.size(), std::memory_order_relaxed);
    heap.extents.Add(run);
  }
  return heap.extents.Take(bytes);
}

char* GrowAndTake(Heap& heap, std::size_t bytes) {
  const bool is_large = heap.held_bytes.load(std::memory_order_relaxed) >= kBytesBeforeHugePages &&
                        ExcessBytes(heap, bytes + PageRuns::kHugePageBytes) == 0;
  const std::span<char> run =
      heap.runs.Allocate(bytes, is_large ? PageRuns::Pages::kHuge : PageRuns::Pages::kSmall);
  run.front() = run.back() = 0;  // The extent's tags go there.
  char* const memory = TakeExtent(heap, bytes, run);
  // What is free now was too small for this block. The largest extents may fit the next one.
  ReleaseExcess(heap, FreeExtents::From::kSmallest);
  return memory;
}

}  // namespace

std::size_t Footprint(std::size_t bytes) {
  return bytes <= kExtentBytesMax ? FreeExtents::ClassBytes(bytes) : SystemPageUp(bytes);
}

void* Allocate(std::size_t bytes) {
  if (kIsSanitized || bytes > kExtentBytesMax) {
    return AllocateSparse(bytes);
  }
  const std::size_t footprint = Footprint(bytes);
  Heap& heap = the_heap.Get();
  heap.live_bytes.fetch_add(footprint, std::memory_order_relaxed);
  char* const memory = TakeExtent(heap, footprint);
  return memory != nullptr ? memory : GrowAndTake(heap, footprint);
}

void Free(void* memory, std::size_t bytes) {
  if (kIsSanitized || bytes > kExtentBytesMax) {
    return FreeSparse(memory, bytes);
  }
  const std::size_t footprint = Footprint(bytes);
  Heap& heap = the_heap.Get();
  {
    MutexLock lock(heap.mutex);
    heap.extents.Add({static_cast<char*>(memory), footprint});
    heap.live_bytes.fetch_sub(footprint, std::memory_order_relaxed);
  }
  // With the same limit as for growth, a buffer would be released after each use.
  const std::size_t kept = heap.kept_bytes.load(std::memory_order_relaxed);
  if (ExcessBytes(heap) > std::min(kept / kFreeShareMax, kToleratedBytesMax)) {
    Trim();
  }
}

void* AllocateSparse(std::size_t bytes) {
  Heap& heap = the_heap.Get();
  heap.live_bytes.fetch_add(Footprint(bytes), std::memory_order_relaxed);
  heap.held_bytes.fetch_add(Footprint(bytes), std::memory_order_relaxed);
  if (kIsSanitized) {
    return ::operator new(bytes, kAlignment);
  }
  Trim();
  void* const memory =
      mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  FIRN_CHECK(memory != MAP_FAILED, "out of memory", bytes);
  if (bytes <= kExtentBytesMax) {
    PreferSmallPages(memory, bytes);
  }
  return memory;
}

void FreeSparse(void* memory, std::size_t bytes) {
  Heap& heap = the_heap.Get();
  heap.held_bytes.fetch_sub(Footprint(bytes), std::memory_order_relaxed);
  heap.live_bytes.fetch_sub(Footprint(bytes), std::memory_order_relaxed);
  if (kIsSanitized) {
    ::operator delete(memory, kAlignment);
  } else {
    munmap(memory, bytes);
  }
}

void Keep(std::size_t bytes) {
  the_heap.Get().kept_bytes.fetch_add(bytes, std::memory_order_relaxed);
}

void ReduceRetained(std::size_t bytes) {
  the_heap.Get().kept_bytes.fetch_sub(bytes, std::memory_order_relaxed);
}

void Prepare() {
  Heap& heap = the_heap.Get();
  const auto is_wanted = [&heap] {
    MutexLock lock(heap.mutex);
    return !kIsSanitized && !heap.extents.Fits(PageRuns::kHugePageBytes) &&
           ExcessBytes(heap, PageRuns::kHugePageBytes) == 0;
  };
  for (std::size_t prepared = 0; prepared < PageRuns::kHugePageBytes && is_wanted();) {
    const std::span<char> run = heap.runs.Allocate(kPrepareBytesMin, PageRuns::Pages::kHuge);
    for (std::size_t at = 0; at < run.size(); at += SystemPageBytes()) {
      run[at] = 0;
    }
    prepared += run.size();
    MutexLock lock(heap.mutex);
    heap.held_bytes.fetch_add(run.size(), std::memory_order_relaxed);
    heap.extents.Add(run);
  }
}

void Trim() { ReleaseExcess(the_heap.Get(), FreeExtents::From::kLargest); }

Usage CurrentUsage() {
  const Heap& heap = the_heap.Get();
  const std::size_t live = heap.live_bytes.load(std::memory_order_relaxed);
  const std::size_t held = heap.held_bytes.load(std::memory_order_relaxed);
  return {.live_bytes = live, .free_bytes = held > live ? held - live : 0};
}

}  // namespace firn::block_memory
