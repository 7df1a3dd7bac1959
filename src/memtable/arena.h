// SPDX-License-Identifier: Apache-2.0
//
// The append-only memory of a memtable. An arena frees all its chunks together. Allocations are
// addressed by 32-bit references (a 14-bit chunk index and an 18-bit offset in 8-byte units),
// because pointers would take twice the space in tree nodes.
//
// Chunks grow from 4 KiB to 2 MiB, each about an eighth of the arena's size, so a small memtable
// stays small and at most an eighth is unused. An allocation that does not fit and exceeds a
// quarter of a chunk gets its own chunk, so an arena can hold at least 8 GiB. Pooled chunks are
// already resident and are used first, regardless of size.
//
// One thread allocates. Any thread may follow a reference published by a release store, and may
// read allocated_bytes().
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "memtable/chunk_pool.h"

namespace firn {

using ArenaRef = std::uint32_t;
inline constexpr ArenaRef kNoRef = 0;

class Arena {
 public:
  // Records of at least this size use small pages, prefaulted with one call per record. Faulting in
  // a huge page takes 100 microseconds to 10 milliseconds.
  static constexpr std::size_t kSmallPagedBytesMin = std::size_t{16} << 10;

  // Every allocation is aligned to `alignment` bytes, a power of two from 8 to 64. Full-size chunks
  // come from and return to `pool`, if set, which must outlive the arena.
  explicit Arena(std::size_t alignment, ChunkPool* pool = nullptr);
  ~Arena();
  Arena(const Arena&) = delete;
  Arena& operator=(const Arena&) = delete;

  struct Space {
    ArenaRef ref;
    char* bytes;  // Not initialised.
  };
  Space Allocate(std::size_t bytes) {
    bytes = (bytes + alignment_ - 1) & ~(alignment_ - 1);
    if (bytes >= kSmallPagedBytesMin) [[unlikely]] {
      return AllocateLarge(bytes);
    }
    return AllocateAligned(bytes);
  }
  // Allocates zeroed memory. Fresh pages from the OS are already zero and are left to fault in
  // lazily. `bytes` must be a multiple of the alignment.
  Space AllocateZeroed(std::size_t bytes);

  // Requires a reference from Allocate.
  template <typename T>
  T* At(ArenaRef ref) const {
    char* chunk = table_.load(std::memory_order_acquire)[ref >> kOffsetBits];
    return reinterpret_cast<T*>(chunk + (ref & kOffsetMask) * kUnitBytes);
  }

  // Total size of all chunks and the chunk table.
  std::size_t allocated_bytes() const { return allocated_bytes_.load(std::memory_order_relaxed); }
  // Unused bytes in the current chunk. Allocating thread only.
  std::size_t idle_bytes() const { return chunk_bytes_ - used_bytes_; }

 private:
  static constexpr std::size_t kUnitBytes = 8;
  static constexpr unsigned kOffsetBits = 18;
  static constexpr ArenaRef kOffsetMask = (ArenaRef{1} << kOffsetBits) - 1;
  static constexpr std::size_t kChunkBytesMax = kUnitBytes << kOffsetBits;
  static constexpr std::size_t kChunkBytesMin = 4096;
  static constexpr std::size_t kChunksMax = std::size_t{1} << (32 - kOffsetBits);

  struct Chunk {
    char* bytes;
    std::size_t size;
  };

  static ArenaRef MakeRef(std::size_t chunk_index, std::size_t offset) {
    return static_cast<ArenaRef>(chunk_index << kOffsetBits | offset / kUnitBytes);
  }

  Space AllocateAligned(std::size_t bytes) {
    if (bytes > chunk_bytes_ - used_bytes_) [[unlikely]] {
      return AllocateFromNewChunk(bytes);
    }
    const std::size_t offset = used_bytes_;
    used_bytes_ += bytes;
    return {MakeRef(chunk_index_, offset), chunk_ + offset};
  }
  Space AllocateLarge(std::size_t bytes);
  Space AllocateFromNewChunk(std::size_t bytes);
  std::size_t NextChunkBytes(std::size_t record_bytes) const;
  std::size_t AddChunk(char* chunk, std::size_t bytes);  // Returns its index.
  char* NewChunk(std::size_t bytes, std::size_t record_bytes);
  void GrowTable();

  const std::size_t alignment_;
  ChunkPool* const pool_;
  // Read by all threads. Entry i is written before any reference into chunk i is published.
  // Outgrown tables stay alive, so a reader may keep using the one it loaded.
  std::atomic<char**> table_{nullptr};

  // Owned by the allocating thread.
  char* chunk_ = nullptr;
  std::size_t chunk_index_ = 0;
  std::size_t chunk_bytes_ = 0;
  std::size_t used_bytes_ = 0;
  bool chunk_is_pooled_ = false;  // The current chunk came from the pool, and so is resident.
  std::vector<Chunk> chunks_;
  bool newest_is_zeroed_ = false;  // The newest chunk was freshly mapped.
  std::vector<std::unique_ptr<char*[]>> tables_;
  std::size_t table_size_ = 0;
  std::atomic<std::size_t> allocated_bytes_{0};
};

}  // namespace firn
