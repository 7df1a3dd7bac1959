// SPDX-License-Identifier: Apache-2.0
//
// Chunks below 32 KiB come from the heap. Larger ones are mapped, so destroying a memtable returns
// them to the OS regardless of heap fragmentation. Full-size chunks may go to a pool instead. Each
// chunk is charged in full when allocated.
//
// The ASan header is optional because Clang may be installed without it.
#include "memtable/arena.h"

#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstring>
#include <new>

#include "base/check.h"
#include "base/page.h"

#if __has_include(<sanitizer/asan_interface.h>)
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(address, bytes) static_cast<void>(0)
#define ASAN_UNPOISON_MEMORY_REGION(address, bytes) static_cast<void>(0)
#endif

namespace firn {

// --- Arena.

namespace {

constexpr std::size_t kMappedBytesMin = std::size_t{32} << 10;
constexpr std::align_val_t kHeapAlignment{64};
// Headers older than Linux 5.14 do not define it.
#ifdef MADV_POPULATE_WRITE
constexpr int kPopulateForStores = MADV_POPULATE_WRITE;
#else
constexpr int kPopulateForStores = 23;
#endif

char* Map(std::size_t bytes) {
  void* place = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  FIRN_CHECK(place != MAP_FAILED, "out of memory", bytes);
  return static_cast<char*>(place);
}

}  // namespace

Arena::Arena(std::size_t alignment, ChunkPool* pool) : alignment_(alignment), pool_(pool) {
  static_assert(kChunkBytesMax == ChunkPool::kChunkBytes);
  FIRN_CHECK(std::has_single_bit(alignment) && alignment >= kUnitBytes && alignment <= 64,
             alignment);
}

Arena::~Arena() {
  for (const auto& [chunk, bytes] : chunks_) {
    if (bytes < kMappedBytesMin) {
      ::operator delete(chunk, kHeapAlignment);
    } else if (bytes != kChunkBytesMax) {
      munmap(chunk, bytes);
    } else if (pool_ != nullptr) {
      pool_->Keep(chunk);
    } else {
      ChunkPool::Unmap(chunk);
    }
  }
}

char* Arena::NewChunk(std::size_t bytes, std::size_t record_bytes) {
  if (pool_ != nullptr) {
    pool_->CountTaken(bytes);
  }
  newest_is_zeroed_ = bytes >= kMappedBytesMin;
  if (bytes < kMappedBytesMin) {
    return static_cast<char*>(::operator new(bytes, kHeapAlignment));
  }
  if (bytes != kChunkBytesMax) {
    return Map(bytes);
  }
  return ChunkPool::Map(record_bytes < kSmallPagedBytesMin ? ChunkPool::Pages::kHuge
                                                           : ChunkPool::Pages::kSmall);
}

// Prefaults with one call; faulting page by page would take twice as long.
Arena::Space Arena::AllocateLarge(std::size_t bytes) {
  const Space space = AllocateAligned(bytes);
  const auto address = reinterpret_cast<std::uintptr_t>(space.bytes);
  const std::uintptr_t first_page = SystemPageDown(address);
  // Only a hint: any page not populated here faults in on first write.
  madvise(reinterpret_cast<void*>(first_page), address + bytes - first_page, kPopulateForStores);
  return space;
}

Arena::Space Arena::AllocateZeroed(std::size_t bytes) {
  const std::size_t chunks_before = chunks_.size();
  const Space space = AllocateAligned(bytes);
  if (chunks_.size() == chunks_before || !newest_is_zeroed_) {
    std::memset(space.bytes, 0, bytes);
  }
  return space;
}

// Large records get full-size chunks from the start if the pool will keep them. Smaller chunks
// would be unmapped one by one with the memtable, each stalling any writer that is mapping memory.
// The first allocation is always the filter, so it says nothing about record sizes.
std::size_t Arena::NextChunkBytes(std::size_t record_bytes) const {
  const bool is_large = record_bytes >= kSmallPagedBytesMin && allocated_bytes() > 0;
  if (is_large && pool_ != nullptr && pool_->keeps_chunks()) {
    return kChunkBytesMax;
  }
  return std::clamp(std::bit_floor(allocated_bytes() / 8), kChunkBytesMin, kChunkBytesMax);
}

Arena::Space Arena::AllocateFromNewChunk(std::size_t bytes) {
  std::size_t chunk_bytes = NextChunkBytes(bytes);
  char* chunk = nullptr;
  if (pool_ != nullptr && bytes <= kChunkBytesMax / 4) {
    chunk = pool_->Take();
  }
  if (chunk != nullptr) {
    chunk_bytes = kChunkBytesMax;
    newest_is_zeroed_ = false;
  } else if (bytes > chunk_bytes / 4) {
    // The current chunk stays in use. The dedicated one may exceed the offset range, which is safe
    // because only its start is ever referenced.
    const std::size_t own_bytes = bytes < kMappedBytesMin ? bytes : SystemPageUp(bytes);
    const std::size_t index = AddChunk(NewChunk(own_bytes, bytes), own_bytes);
    return {MakeRef(index, 0), chunks_.back().bytes};
  } else {
    chunk = NewChunk(chunk_bytes, bytes);
  }
  chunk_index_ = AddChunk(chunk, chunk_bytes);
  chunk_ = chunk;
  chunk_bytes_ = chunk_bytes;
  used_bytes_ = bytes;
  return {MakeRef(chunk_index_, 0), chunk_};
}

std::size_t Arena::AddChunk(char* chunk, std::size_t bytes) {
  const std::size_t index = chunks_.size() + 1;  // Skip index 0, which would make kNoRef valid.
  FIRN_CHECK(index < kChunksMax, index);
  if (index >= table_size_) {
    GrowTable();
  }
  chunks_.push_back({chunk, bytes});
  tables_.back()[index] = chunk;
  allocated_bytes_.store(allocated_bytes() + bytes, std::memory_order_relaxed);
  return index;
}

void Arena::GrowTable() {
  const std::size_t size = std::max<std::size_t>(16, table_size_ * 2);
  auto table = std::make_unique<char*[]>(size);
  if (table_size_ > 0) {
    std::copy_n(tables_.back().get(), table_size_, table.get());
  }
  allocated_bytes_.store(allocated_bytes() + size * sizeof(char*), std::memory_order_relaxed);
  if (pool_ != nullptr) {
    pool_->CountTaken(size * sizeof(char*));
  }
  table_size_ = size;
  table_.store(table.get(), std::memory_order_release);
  tables_.push_back(std::move(table));
}

}  // namespace firn

// --- Chunk pool.
//
// Chunks are aligned to 2 MiB and request a huge page. A point read touches a random node and
// record, and with small pages each also costs a page table walk. Chunks mapped for a large record
// use small pages, and keep them when reused from the pool.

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

std::size_t ChunkPool::surplus_bytes() const {
  const std::size_t memtable_bytes = memtable_bytes_.load(std::memory_order_relaxed);
  const std::size_t taken = taken_bytes_.load(std::memory_order_relaxed);
  const std::size_t wanted = memtable_bytes - std::min(taken, memtable_bytes);
  const std::size_t held = held_bytes();
  return held - std::min(held, wanted);
}

void ChunkPool::Prepare() {
  NoteDemand();
  if (held_bytes() > 0 || held_bytes_max() == 0) {
    return;
  }
  char* const chunk = Map(Pages::kHuge);
  // Touch the pages directly. MADV_POPULATE_WRITE would block all other threads that map memory
  // until the kernel has allocated the huge page.
  for (std::size_t at = 0; at < kChunkBytes; at += SystemPageBytes()) {
    chunk[at] = 0;
  }
  Keep(chunk);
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
  // Only a hint: if huge pages are disabled, the chunk uses small ones.
  madvise(chunk, kChunkBytes, pages == Pages::kHuge ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
  return chunk;
}

void ChunkPool::Unmap(char* chunk) {
  ASAN_UNPOISON_MEMORY_REGION(chunk, kChunkBytes);  // The addresses may be reused.
  munmap(chunk, kChunkBytes);
}

}  // namespace firn
