// SPDX-License-Identifier: Apache-2.0
//
// Memtable memory: an append-only arena, and a pool that recycles its chunks. An arena frees all
// its chunks together. Allocations are addressed by 32-bit references (a 14-bit chunk index and an
// 18-bit offset in 8-byte units), because pointers would take twice the space in tree nodes.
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

#include "base/mutex.h"

namespace firn {

// --- Chunk pool.
//
// Keeps the chunks of destroyed memtables for the active memtable and the next. The OS zeroes fresh
// memory, and a virtual machine often fetches it from the host. For a 2 MiB chunk that would stall
// a writer for 100 to 800 microseconds, every few thousand writes.
//
// The pool uses at most one future memtable's share of the memory budget. Pooled chunks are used
// before new ones are mapped, so memtables and pool together never exceed the memtables' peak plus
// one prepared chunk. Thread-safe; a memtable and its pool may outlive the engine.
//
// Small memtables bypass the pool. A full chunk for either of their two arenas (nodes and records)
// would be most of their memory, so they would count as full after a few entries.

class ChunkPool {
 public:
  static constexpr std::size_t kChunkBytes = std::size_t{2} << 20;
  // Smaller memtables bypass the pool.
  static constexpr std::size_t kMemtableBytesMin = 8 * kChunkBytes;

  // `memtable_bytes` is the size of a full memtable.
  explicit ChunkPool(std::size_t memtable_bytes) : memtable_bytes_(memtable_bytes) {}
  ~ChunkPool();
  ChunkPool(const ChunkPool&) = delete;
  ChunkPool& operator=(const ChunkPool&) = delete;

  void SetMemtableBytes(std::size_t bytes);
  // Called when a new memtable becomes active.
  void BeginMemtable() { taken_bytes_.store(0, std::memory_order_relaxed); }

  // Returns a pooled chunk, uninitialized and aligned to its size, or null if there is none.
  char* Take();
  // Accounts for memory that the active memtable allocated outside the pool.
  void CountTaken(std::size_t bytes);
  // Prefaults a chunk for the active or next memtable, so that the writer does not stall. Blocks.
  void Prepare();
  // Adds a chunk from Map to the pool, or returns it to the OS.
  void Keep(char* chunk);
  // For an idle database: releases all chunks and stops pooling until memory is needed again.
  void ReleaseSpareMemory();

  bool keeps_chunks() const { return held_bytes_max() > 0; }
  std::size_t held_bytes() const { return held_bytes_.load(std::memory_order_relaxed); }
  // The part of held_bytes() that the active memtable will not need.
  std::size_t surplus_bytes() const;

  enum class Pages : std::uint8_t { kHuge, kSmall };
  // Maps a new chunk, whose pages fault in on first write. Aborts if out of memory.
  static char* Map(Pages pages);
  static void Unmap(char* chunk);

 private:
  void NoteDemand() { is_wanted_.store(true, std::memory_order_relaxed); }
  void Release();
  // The pool's capacity; 0 for small memtables.
  std::size_t held_bytes_max() const {
    const std::size_t bytes = memtable_bytes_.load(std::memory_order_relaxed);
    return bytes < kMemtableBytesMin ? 0 : bytes;
  }

  Mutex mutex_;
  std::vector<char*> chunks_ FIRN_GUARDED_BY(mutex_);
  std::atomic<std::size_t> memtable_bytes_;
  std::atomic<std::size_t> taken_bytes_{0};  // Allocated by the active memtable.
  std::atomic<std::size_t> held_bytes_{0};
  std::atomic<bool> is_wanted_{true};
};

// --- Arena.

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
  std::vector<Chunk> chunks_;
  bool newest_is_zeroed_ = false;  // The newest chunk was freshly mapped.
  std::vector<std::unique_ptr<char*[]>> tables_;
  std::size_t table_size_ = 0;
  std::atomic<std::size_t> allocated_bytes_{0};
};

}  // namespace firn
