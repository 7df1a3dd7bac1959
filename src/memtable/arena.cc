// SPDX-License-Identifier: Apache-2.0
//
// Chunks below 32 KiB come from the heap. Larger ones are mapped, so destroying a memtable returns
// them to the OS regardless of heap fragmentation. Full-size chunks may go to a pool instead. Each
// chunk is charged in full when allocated.
#include "memtable/arena.h"

#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstring>
#include <new>

#include "base/check.h"
#include "base/page.h"
#include "base/page_advice.h"
#include "base/sanitizers.h"

namespace firn {

namespace {

constexpr std::size_t kMappedBytesMin = std::size_t{32} << 10;
constexpr std::align_val_t kHeapAlignment{64};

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

// Prefaults with one call; faulting page by page would take twice as long. The call waits for any
// thread that maps memory, so resident chunks skip it.
Arena::Space Arena::AllocateLarge(std::size_t bytes) {
  const Space space = AllocateAligned(bytes);
  if (chunk_is_pooled_ && space.ref >> kOffsetBits == chunk_index_) {
    return space;
  }
  const auto address = reinterpret_cast<std::uintptr_t>(space.bytes);
  const std::uintptr_t first_page = SystemPageDown(address);
  PopulatePages(reinterpret_cast<void*>(first_page), address + bytes - first_page);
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
  const bool is_pooled = chunk != nullptr;
  if (is_pooled) {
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
  chunk_is_pooled_ = is_pooled;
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
