// SPDX-License-Identifier: Apache-2.0
//
// Append-only memory of one memtable, in chunks that end together. What lies in it
// is named by 32-bit references (14 bits of chunk, 18 bits of offset in units of 8 bytes), half the
// size of pointers, since the nodes of the tree hold little else.
//
// Chunks grow with the arena, from 4 KiB to 2 MiB, each about an eighth of what is there, so that a
// small memtable stays small and no more than that eighth is ever idle. What is larger than a
// quarter of a chunk and does not fit gets a chunk of its own. An arena can thus hold at least 8
// GiB. Chunks that a pool kept are taken first, whatever the size that is due: they are there.
//
// One thread allocates. Any thread may follow a reference that was published to it by a release
// store, and may read allocated_bytes().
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
// Keeps the chunks of memtables that ended for the one that fills now and the next. Memory that
// comes from the system is zeroed first, and on a virtual machine often fetched from the host: for
// a chunk of 2 MiB 100 to 800 microseconds that a writer would wait for, every few thousand writes.
//
// Of the memory budget it takes at most a memtable that is to come: chunks are taken from here
// before any are made, so memtables and pool together never hold more than the memtables would at
// their most, and the one chunk that was prepared. Thread-safe; a memtable and its pool may outlive
// the engine.
//
// Small memtables take nothing from here. Each has two arenas, for nodes and for records, and a
// whole chunk for either would be most of its memory: it would count as full with few entries.

class ChunkPool {
 public:
  static constexpr std::size_t kChunkBytes = std::size_t{2} << 20;
  // Smaller memtables are not served.
  static constexpr std::size_t kMemtableBytesMin = 8 * kChunkBytes;

  // `memtable_bytes` is how large memtables become.
  explicit ChunkPool(std::size_t memtable_bytes) : memtable_bytes_(memtable_bytes) {}
  ~ChunkPool();
  ChunkPool(const ChunkPool&) = delete;
  ChunkPool& operator=(const ChunkPool&) = delete;

  void SetMemtableBytes(std::size_t bytes);
  // A memtable begins to fill; the one before is full.
  void BeginMemtable() { taken_bytes_.store(0, std::memory_order_relaxed); }

  // A chunk that was kept, aligned to its size, its bytes anything; null when there is none.
  char* Take();
  // The memtable that fills took so much that did not come from here.
  void CountTaken(std::size_t bytes);
  // Has a chunk for the memtable that fills or the next, so that their writer need not wait for the
  // system. Blocks.
  void Prepare();
  // Keeps a chunk that Map made, or gives it back to the system.
  void Keep(char* chunk);
  // Nobody writes: gives all of them back, and what memtables leave, until memory is wanted again.
  void ReleaseSpareMemory();

  bool keeps_chunks() const { return held_bytes_max() > 0; }
  std::size_t held_bytes() const { return held_bytes_.load(std::memory_order_relaxed); }
  // Of that, what the memtable that fills will not take.
  std::size_t surplus_bytes() const;

  enum class Pages : std::uint8_t { kHuge, kSmall };
  // A fresh one, its memory not there yet: the first store to a page waits for the page. Aborts
  // when the system has none left.
  static char* Map(Pages pages);
  static void Unmap(char* chunk);

 private:
  void NoteDemand() { is_wanted_.store(true, std::memory_order_relaxed); }
  void Release();
  // What may be kept, none for memtables that are too small.
  std::size_t held_bytes_max() const {
    const std::size_t bytes = memtable_bytes_.load(std::memory_order_relaxed);
    return bytes < kMemtableBytesMin ? 0 : bytes;
  }

  Mutex mutex_;
  std::vector<char*> chunks_ FIRN_GUARDED_BY(mutex_);
  std::atomic<std::size_t> memtable_bytes_;
  std::atomic<std::size_t> taken_bytes_{0};  // By the memtable that fills.
  std::atomic<std::size_t> held_bytes_{0};
  std::atomic<bool> is_wanted_{true};
};

// --- Arena.

using ArenaRef = std::uint32_t;
inline constexpr ArenaRef kNoRef = 0;

class Arena {
 public:
  // Records of this size and more are given small pages, all of a record's by one call: the system
  // makes up a huge one at the first store, which takes 100 microseconds to 10 milliseconds.
  static constexpr std::size_t kSmallPagedBytesMin = std::size_t{16} << 10;

  // Every allocation is aligned to `alignment` bytes: a power of two from 8 to 64.
  // Full chunks come from the pool and go back to it, if there is one; it outlives the arena.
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
  // All zeros. Pages that are new from the system are that already, and are left to be made when
  // they are stored to. Requires a multiple of the alignment.
  Space AllocateZeroed(std::size_t bytes);

  // Requires a reference that Allocate gave.
  template <typename T>
  T* At(ArenaRef ref) const {
    char* chunk = table_.load(std::memory_order_acquire)[ref >> kOffsetBits];
    return reinterpret_cast<T*>(chunk + (ref & kOffsetMask) * kUnitBytes);
  }

  // All chunks, full or not, and the table of chunks.
  std::size_t allocated_bytes() const { return allocated_bytes_.load(std::memory_order_relaxed); }
  // Of these, what the current chunk has left. By the allocating thread.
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
  // Read by every thread. Entry i is written before the first reference into chunk i is published,
  // and a table that was outgrown stays, so that a reader may use whichever it has loaded.
  std::atomic<char**> table_{nullptr};

  // The allocating thread's own.
  char* chunk_ = nullptr;
  std::size_t chunk_index_ = 0;
  std::size_t chunk_bytes_ = 0;
  std::size_t used_bytes_ = 0;
  std::vector<Chunk> chunks_;
  bool newest_is_zeroed_ = false;  // Of the chunks: it came from the system, in pages.
  std::vector<std::unique_ptr<char*[]>> tables_;
  std::size_t table_size_ = 0;
  std::atomic<std::size_t> allocated_bytes_{0};
};

}  // namespace firn
