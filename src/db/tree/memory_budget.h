// SPDX-License-Identifier: Apache-2.0
//
// Divides Options::memory_budget_bytes, and owns the cache and memtable memory. Compaction
// readahead gets a sixteenth, and fixed overhead 18 MiB. Compactions beyond two borrow up to a
// quarter. Memtables have first claim on the rest, up to three quarters of the budget, and leave an
// eighth for the cache. Range tombstones, and the indexes and filters of open tables
// (BlockCache::AddResident), come next. They lower the number of memtables, and tombstones then
// their size, by up to half. Cached blocks get the remainder, also what memtables do not use yet.
// Untracked memory must fit in the extra quarter that options.h allows: a sixth for block
// fragmentation, plus iterators, tables being written, and freed memory that the allocator retains.
// Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/mutex.h"
#include "db/tree/observer_memory.h"
#include "env/repeating_task.h"
#include "env/scheduler.h"
#include "firn/options.h"
#include "format/range_set.h"
#include "memtable/memtable.h"
#include "sstable/block_cache.h"
#include "sstable/packing_memory.h"

namespace firn {

class MemoryBudget {
 public:
  // The scheduler must stay alive until Stop. Whatever the budget is, all memtables together stay
  // within `unflushed_bytes_max`, since the disk must hold their WAL.
  MemoryBudget(const Options& options, Scheduler& scheduler,
               std::uint64_t unflushed_bytes_max = UINT64_MAX);

  // A budget smaller than four memtables is raised to four memtables.
  static std::size_t BudgetOf(std::size_t budget_bytes, std::size_t memtable_bytes) {
    return std::max(budget_bytes, 4 * memtable_bytes);
  }
  // The part of a writer's budget that is unavailable to memtables and the cache.
  static std::size_t ReservedBytes(std::size_t budget);
  std::size_t budget() const { return budget_.load(std::memory_order_relaxed); }
  // May evict, so do not call under an EpochGuard or as commit leader.
  void Resize(std::size_t budget_bytes, std::size_t memtable_bytes);

  // Memtables.

  std::shared_ptr<Memtable> NewMemtable() const;
  // Call after inserts, and when the active memtable is replaced.
  void NoteActive(const Memtable& active) {
    active_bytes_.store(active.memory_bytes(), std::memory_order_relaxed);
  }
  std::size_t active_bytes() const { return active_bytes_.load(std::memory_order_relaxed); }
  // The memtable is charged until its last reader releases it.
  void NoteFrozen(const std::shared_ptr<const Memtable>& frozen);
  // The memory of all memtables but `active`: those that await a flush, and flushed ones that a
  // reader still pins.
  std::size_t FrozenBytes(const Memtable* active = nullptr);
  // The size at which the active memtable is full, unless range tombstones need its room.
  std::size_t memtable_bytes() const { return memtable_bytes_.load(std::memory_order_relaxed); }
  // Capped at a quarter of the budget, and at half of `unflushed_bytes_max`.
  void SetMemtableBytes(std::size_t bytes);
  // memtable_bytes() minus the room that range tombstones need.
  std::size_t MemtableLimit() const;
  bool IsFull(const Memtable& active) const;
  // Includes the active memtable. At least two.
  std::size_t MemtablesMax() const;
  // What the active memtable may take while MemtablesMax() frozen ones take `frozen_bytes`.
  std::size_t PartialMemtableBytes(std::size_t frozen_bytes) const;
  // Prefaults a chunk for the active memtable, so that writers need not wait.
  void PrepareChunk() { chunks_->Prepare(); }
  // Frees the chunks that no memtable uses.
  void ReleaseSpareChunks() { chunks_->ReleaseSpareMemory(); }
  std::size_t spare_chunk_bytes() const { return chunks_->held_bytes(); }

  // Range tombstones.

  // Above this RangeSet::memory_bytes(), compactions must retire range tombstones, even under load
  // and however little space that frees.
  std::size_t RangeTombstoneBytesMax() const { return budget() / 16; }
  // Whether they take so much that range deletes are throttled.
  bool IsRangeDebt(const RangeSet& tombstones) const {
    return tombstones.memory_bytes() > 2 * RangeTombstoneBytesMax();
  }
  // They are charged until their last reader releases them. Call for each new version, in order.
  void NoteRangeTombstones(const RangeSet& tombstones);
  std::size_t range_tombstone_bytes() const {
    return range_bytes_->load(std::memory_order_relaxed);
  }

  // The cache.

  const std::shared_ptr<BlockCache>& cache() const { return cache_; }
  // Resizes the cache to the budget that memtables leave, with some room for them to grow. Call
  // periodically, while the active memtable fills, and after each flush. May evict, so do not call
  // under an EpochGuard or as commit leader.
  void SizeCache(std::size_t incoming_bytes = 0);
  // Call before a write. Like SizeCache if background threads have not kept up, and otherwise free.
  void MakeRoomForWrite(std::size_t bytes) {
    if (active_bytes_.load(std::memory_order_relaxed) + bytes >
        active_bytes_max_.load(std::memory_order_relaxed)) [[unlikely]] {
      SizeCache(bytes);
    }
  }

  // Compactions.

  // Readahead budget of one compaction; that of two is reserved. Its output filter may use as much
  // again, which is not reserved because it peaks only briefly.
  std::size_t CompactionBufferBytes() const;
  // Further compactions, and slices of one, borrow all their memory from the cache. Only one thread
  // at a time may borrow. It should call SizeCache before it uses the memory.
  bool CanLend(std::size_t bytes);
  void Lend(std::size_t bytes) { lent_bytes_ += bytes; }
  void TakeBack(std::size_t bytes) { lent_bytes_ -= bytes; }

  // The encoders of packed pages borrow up to a sixteenth of the budget, or enough for one of them.
  const std::shared_ptr<PackingMemory>& packing() const { return packing_; }

  // The archive's backlog borrows memory like a compaction.
  const std::shared_ptr<ObserverMemory>& observer_memory() const { return observer_memory_; }

  // Frees spare cache and memtable memory. Call when idle.
  void ReleaseSpareMemory();
  // Starts no more background work. The cache may live on.
  void Stop() { cache_preparer_->Stop(); }

 private:
  std::size_t LentBytes() const {
    return lent_bytes_ + observer_memory_->used_bytes + packing_->peak_bytes();
  }
  std::size_t MemtableMemory() const;
  std::size_t MemtablesShare() const;
  std::size_t BytesForMemtables() const;
  std::size_t BytesCededToRanges(std::size_t limit) const;
  std::size_t FrozenBytesLocked(const Memtable* active) FIRN_REQUIRES(mutex_);
  // Returns what the cache must leave to memtables, and sets active_bytes_max_ to match.
  std::size_t ClaimForMemtables(std::size_t incoming_bytes);

  const bool is_read_only_;
  const bool has_small_blocks_;
  const std::uint64_t unflushed_bytes_max_;
  std::atomic<std::size_t> budget_;
  // Prefaults memory for a growing cache, which may outlive this object.
  const std::shared_ptr<RepeatingTask> cache_preparer_;
  const std::shared_ptr<BlockCache> cache_;
  const std::shared_ptr<ChunkPool> chunks_;
  std::atomic<std::size_t> memtable_bytes_;
  std::atomic<std::size_t> lent_bytes_{0};
  const std::shared_ptr<ObserverMemory> observer_memory_ = std::make_shared<ObserverMemory>();
  const std::shared_ptr<PackingMemory> packing_ = std::make_shared<PackingMemory>();
  const RangeMemoryCounter range_bytes_ = std::make_shared<std::atomic<std::size_t>>(0);
  std::atomic<std::size_t> active_bytes_{0};
  std::atomic<std::size_t> active_bytes_max_{0};  // What the cache has left room for.
  Mutex mutex_;
  std::size_t claimed_bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  // A flushed memtable leaves the View, but an iterator, pinned value or reader may keep it alive.
  std::vector<std::weak_ptr<const Memtable>> frozen_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
