// SPDX-License-Identifier: Apache-2.0
//
// Chunks are aligned to 2 MiB and request a huge page. A point read touches a random node and
// record, and with small pages each also costs a page table walk. Chunks mapped for a large record
// use small pages, and keep them when reused from the pool.
#include "memtable/chunk_pool.h"

#include <sys/mman.h>

#include <algorithm>
#include <new>

#include "base/page.h"
#include "base/page_advice.h"
#include "base/sanitizers.h"

namespace firn {

ChunkPool::~ChunkPool() { Release(); }

void ChunkPool::SetMemtableBytes(std::size_t bytes) {
  memtable_bytes_.store(bytes, std::memory_order_relaxed);
  if (held_bytes() > held_bytes_max()) {
    Release();
  }
}

void ChunkPool::CountTaken(std::size_t bytes) {
  taken_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  NoteDemand();
}

void ChunkPool::ReleaseSpareMemory() {
  is_wanted_.store(false, std::memory_order_relaxed);
  Release();
}

void ChunkPool::Release() {
  MutexLock lock(mutex_);
  for (char* chunk : chunks_) {
    Unmap(chunk);
  }
  chunks_.clear();
  held_bytes_.store(0, std::memory_order_relaxed);
}

char* ChunkPool::Take() {
  if (held_bytes() == 0) {
    return nullptr;
  }
  MutexLock lock(mutex_);
  if (chunks_.empty()) {
    return nullptr;
  }
  char* const chunk = chunks_.back();
  chunks_.pop_back();
  held_bytes_.store(chunks_.size() * kChunkBytes, std::memory_order_relaxed);
  CountTaken(kChunkBytes);
  ASAN_UNPOISON_MEMORY_REGION(chunk, kChunkBytes);
  return chunk;
}

void ChunkPool::Prepare() {
  NoteDemand();
  // A memtable grows faster than its log and has two arenas, so it may take two chunks between two
  // calls. A few writes do not justify that much memory.
  const bool is_growing = taken_bytes_.load(std::memory_order_relaxed) >= 4 * kChunkBytes;
  const std::size_t wanted = std::min((is_growing ? 2 : 1) * kChunkBytes, held_bytes_max());
  for (std::size_t held = held_bytes(); held < wanted; held += kChunkBytes) {
    char* const chunk = Map(Pages::kHuge);
    // Touch the pages directly. MADV_POPULATE_WRITE would block all other threads that map memory
    // until the kernel has allocated the huge page.
    for (std::size_t at = 0; at < kChunkBytes; at += SystemPageBytes()) {
      chunk[at] = 0;
    }
    Keep(chunk);
  }
}

void ChunkPool::Keep(char* chunk) {
  {
    MutexLock lock(mutex_);
    const std::size_t held = (chunks_.size() + 1) * kChunkBytes;
    if (held <= held_bytes_max() && is_wanted_.load(std::memory_order_relaxed)) {
      ASAN_POISON_MEMORY_REGION(chunk, kChunkBytes);
      chunks_.push_back(chunk);
      held_bytes_.store(held, std::memory_order_relaxed);
      return;
    }
  }
  Unmap(chunk);
}

char* ChunkPool::Map(Pages pages) {
  char* const chunk = MapAligned(kChunkBytes);
  if (pages == Pages::kHuge) {
    PreferHugePages(chunk, kChunkBytes);
  } else {
    PreferSmallPages(chunk, kChunkBytes);
  }
  return chunk;
}

void ChunkPool::Unmap(char* chunk) {
  ASAN_UNPOISON_MEMORY_REGION(chunk, kChunkBytes);  // The addresses may be reused.
  munmap(chunk, kChunkBytes);
}

}  // namespace firn
