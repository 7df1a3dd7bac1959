// SPDX-License-Identifier: Apache-2.0
//
// Keeps the chunks of destroyed memtables for the active memtable and the next. The OS zeroes fresh
// memory, and a virtual machine often fetches it from the host. For a 2 MiB chunk that would stall
// a writer for 100 to 800 microseconds, every few thousand writes.
//
// The pool uses at most one future memtable's share of the memory budget. Pooled chunks are used
// before new ones are mapped, so memtables and pool together never exceed the memtables' peak plus
// two prepared chunks. Thread-safe; a memtable and its pool may outlive the engine.
//
// Small memtables bypass the pool. A full chunk for either of their two arenas (nodes and records)
// would be most of their memory, so they would count as full after a few entries.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/mutex.h"

namespace firn {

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
  // Prefaults chunks for the active or next memtable, so that the writer does not stall. Blocks.
  void Prepare();
  // Adds a chunk from Map to the pool, or returns it to the OS.
  void Keep(char* chunk);
  // For an idle database: releases all chunks and stops pooling until memory is needed again.
  void ReleaseSpareMemory();

  bool keeps_chunks() const { return held_bytes_max() > 0; }
  std::size_t held_bytes() const { return held_bytes_.load(std::memory_order_relaxed); }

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

}  // namespace firn
