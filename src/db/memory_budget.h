// SPDX-License-Identifier: Apache-2.0
//
// Divides Options::memory_budget_bytes, and owns what it is divided among. Background merges have a
// sixteenth for what they read ahead, and 18 MiB are set aside for what is always there. Memtables
// have the first claim on what is left, up to three quarters of the budget, and leave an eighth of
// it to the cache; index and filter of open tables come next (BlockCache::AddResident), and cached
// blocks have the rest, which therefore shrinks and grows all the time. What is not divided, and is
// to stay within the quarter that options.h allows on top: an eighth that blocks of many sizes
// waste, iterators, tables being written, and freed memory that the allocator keeps. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <vector>

#include "base/mutex.h"
#include "env/scheduler.h"
#include "firn/options.h"
#include "memtable/arena.h"
#include "memtable/memtable.h"
#include "sstable/block_cache.h"

namespace firn {

// --- Live memtables.
//
// Which frozen memtables still take memory. One leaves the View when it is flushed, but an
// iterator, a pinned value or a reader in an old epoch keeps it, and so the budget has to know
// about it. Thread-safe; costs a few dozen nanoseconds for each memtable that is alive.

class LiveMemtables {
 public:
  void Add(std::weak_ptr<const Memtable> frozen) {
    MutexLock lock(mutex_);
    alive_.push_back(std::move(frozen));
  }

  // Of all that were added and not yet freed.
  std::size_t Bytes() {
    MutexLock lock(mutex_);
    std::erase_if(alive_, [](const auto& memtable) { return memtable.expired(); });
    std::size_t bytes = 0;
    for (const auto& memtable : alive_) {
      if (const std::shared_ptr<const Memtable> held = memtable.lock()) {
        bytes += held->memory_bytes();
      }
    }
    return bytes;
  }

 private:
  Mutex mutex_;
  std::vector<std::weak_ptr<const Memtable>> alive_ FIRN_GUARDED_BY(mutex_);
};

// --- Memory budget.

class MemoryBudget {
 public:
  // The scheduler lives until Stop.
  MemoryBudget(const Options& options, Scheduler& scheduler);

  // The budget has room for four memtables, whatever it is to be.
  static std::size_t BudgetOf(std::size_t budget_bytes, std::size_t memtable_bytes) {
    return std::max(budget_bytes, 4 * memtable_bytes);
  }
  std::size_t budget_bytes() const { return budget(); }
  // From now on. Evicts: not under an EpochGuard, and not with the right to commit.
  void Resize(std::size_t budget_bytes, std::size_t memtable_bytes);

  // Memtables.

  std::shared_ptr<Memtable> NewMemtable() const;
  // Its memory counts until the last reader has let go of it.
  void NoteFrozen(const std::shared_ptr<const Memtable>& frozen) { frozen_.Add(frozen); }
  // The size at which the active memtable is full.
  std::size_t memtable_bytes() const { return memtable_bytes_.load(std::memory_order_relaxed); }
  // At most a quarter of the budget, from now on.
  void SetMemtableBytes(std::size_t bytes);
  bool IsFull(const Memtable& active) const;
  // How many there may be, the active one included; two at least.
  std::size_t MemtablesMax() const;
  // Has a chunk ready for the memtable that is filling, so that its writer need not wait for one.
  void PrepareChunk() { chunks_->Prepare(); }
  // Gives back chunks that no memtable has now.
  void ReleaseSpareChunks() { chunks_->ReleaseSpareMemory(); }
  // Of chunks that no memtable has now.
  std::size_t spare_chunk_bytes() const { return chunks_->held_bytes(); }

  // The cache.

  const std::shared_ptr<BlockCache>& cache() const { return cache_; }
  // Gives the cache what memtables leave of the budget. To be called now and then, and when one was
  // frozen or flushed. Evicts: not under an EpochGuard, and not with the right to commit.
  void SizeCache();
  // The same with room for the next memtable: as much as the active one has filled by now. A full
  // one may be frozen then. To be called while it fills, by another thread than its writer, since
  // to evict as many blocks as a memtable is large may take 0.2 s; and by the writer before it is
  // frozen.
  void SizeCacheAhead(const Memtable& active);

  // Merges.

  // For what one merge reads ahead of its inputs. Two merges may run.
  std::size_t MergeReadBytes() const;
  // For the filter of the table that one merge is writing; not set aside, as it is full only for
  // moments.
  std::size_t MergeFilterBytes() const;

  // Nobody reads or writes: gives back what is kept for both.
  void ReleaseSpareMemory();
  // Starts no more background work. The cache may live on.
  void Stop() { cache_preparer_->Stop(); }

 private:
  std::size_t MemtableMemory() const;
  void SizeCacheBeside(std::size_t next_memtable_bytes);

  std::size_t budget() const { return budget_.load(std::memory_order_relaxed); }

  std::atomic<std::size_t> budget_;
  // Has memory made ready for a cache that grows, which may outlive this object.
  const std::shared_ptr<RepeatingTask> cache_preparer_;
  const std::shared_ptr<BlockCache> cache_;
  const std::shared_ptr<ChunkPool> chunks_;
  std::atomic<std::size_t> memtable_bytes_;
  LiveMemtables frozen_;
};

}  // namespace firn
