// SPDX-License-Identifier: Apache-2.0
#include "db/tree/memory_budget.h"

#include <algorithm>

#include "base/page.h"
#include "db/tree/lanes.h"
#include "sstable/block_memory.h"

namespace firn {
namespace {

constexpr std::size_t kCompactionShare = 32;
constexpr std::size_t kCompactionsMax = 2;
constexpr std::size_t kPackingShare = 16;
// Fixed overhead: table write buffers, mapped parts of the log, and the heaps of half a dozen
// threads. Budgets below 36 MiB reserve half for it, which is an underestimate.
constexpr std::size_t kFixedBytes = std::size_t{18} << 20;
// Without a writer, the overhead is at most this part of the budget.
constexpr std::size_t kReadOnlyShare = 8;
// The cache shrinks this far ahead of the active memtable.
constexpr std::size_t kHeadroomBytesMax = std::size_t{6} << 20;
// A memtable uses 9 KiB for its first entry, so smaller limits apply to its data size.
constexpr std::size_t kMemtableMemoryMin = std::size_t{16} << 10;

// Reads need some cache to be of any use, however tight the budget.
std::size_t CacheMin(std::size_t budget) { return budget / 8; }

}  // namespace

MemoryBudget::MemoryBudget(const Options& options, Scheduler& scheduler,
                           std::uint64_t unflushed_bytes_max)
    : is_read_only_(options.read_only),
      has_small_blocks_(options.block_bytes < 2 * SystemPageBytes()),
      unflushed_bytes_max_(unflushed_bytes_max),
      budget_(BudgetOf(options.memory_budget_bytes, options.memtable_bytes)),
      cache_preparer_(
          std::make_shared<RepeatingTask>(scheduler, kPrepareLane, block_memory::Prepare)),
      cache_(std::make_shared<BlockCache>(budget() - options.memtable_bytes,
                                          [preparer = cache_preparer_] { preparer->Schedule(); })),
      chunks_(std::make_shared<ChunkPool>(options.memtable_bytes)),
      memtable_bytes_(options.memtable_bytes) {
  observer_memory_->budget_bytes = budget();
  packing_->set_bytes_max(budget() / kPackingShare);
}

std::size_t MemoryBudget::ReservedBytes(std::size_t budget) {
  return std::min(kFixedBytes, budget / 2) + kCompactionsMax * (budget / kCompactionShare);
}

std::shared_ptr<Memtable> MemoryBudget::NewMemtable() const {
  return std::make_shared<Memtable>(chunks_, memtable_bytes());
}

void MemoryBudget::SetMemtableBytes(std::size_t bytes) {
  const std::size_t clamped = std::clamp<std::size_t>(
      bytes, 1, std::min<std::uint64_t>(budget() / 4, unflushed_bytes_max_ / 2));
  memtable_bytes_.store(clamped, std::memory_order_relaxed);
  chunks_->SetMemtableBytes(clamped);
}

void MemoryBudget::Resize(std::size_t budget_bytes, std::size_t memtable_bytes) {
  budget_.store(BudgetOf(budget_bytes, memtable_bytes), std::memory_order_relaxed);
  observer_memory_->budget_bytes = budget();
  packing_->set_bytes_max(budget() / kPackingShare);
  SetMemtableBytes(memtable_bytes);
  SizeCache();
}

std::size_t MemoryBudget::MemtableLimit() const {
  const std::size_t bytes = memtable_bytes();
  return bytes - BytesCededToRanges(std::max(bytes, kMemtableMemoryMin));
}

bool MemoryBudget::IsFull(const Memtable& active) const {
  const std::size_t limit = MemtableLimit();
  if (active.empty()) {
    return false;
  }
  if (limit >= kMemtableMemoryMin) {
    return active.Fills(limit);
  }
  // The filter may still be sized for a higher limit.
  return active.data_bytes() >= limit ||
         active.memory_bytes() - active.filter_bytes() >= kMemtableMemoryMin;
}

// The memory use of a full memtable.
std::size_t MemoryBudget::MemtableMemory() const {
  return std::max(memtable_bytes(), kMemtableMemoryMin);
}

std::size_t MemoryBudget::MemtablesShare() const {
  const std::size_t all = budget();
  return std::min(all / 4 * 3, all - ReservedBytes(all) - CacheMin(all));
}

// There are never fewer than two memtables, so those two make room by filling early. A reader
// cannot flush them, and would gain nothing.
std::size_t MemoryBudget::BytesCededToRanges(std::size_t limit) const {
  const std::size_t ranges = range_tombstone_bytes();
  if (ranges == 0 || is_read_only_) [[likely]] {
    return 0;
  }
  const std::size_t spare = std::max(MemtablesShare(), 2 * limit) - 2 * limit;
  const std::size_t lacking = ranges - std::min(ranges, spare);
  return std::min({lacking / 2, limit / 2, limit - kMemtableMemoryMin});
}

std::size_t MemoryBudget::BytesForMemtables() const {
  const std::size_t share = MemtablesShare();
  const std::size_t resident =
      std::min(cache_->resident_bytes() + range_tombstone_bytes() + LentBytes(), share / 2);
  return std::min<std::uint64_t>(share - resident, unflushed_bytes_max_);
}

std::size_t MemoryBudget::MemtablesMax() const {
  return std::max<std::size_t>(2, BytesForMemtables() / MemtableMemory());
}

// A memtable grows by whole chunks, so one is held back.
std::size_t MemoryBudget::PartialMemtableBytes(std::size_t frozen_bytes) const {
  const std::size_t taken =
      std::max(frozen_bytes, MemtablesMax() * MemtableMemory()) + ChunkPool::kChunkBytes;
  return std::max(BytesForMemtables(), taken) - taken;
}

void MemoryBudget::NoteRangeTombstones(const RangeSet& tombstones) {
  tombstones.ChargeTo(range_bytes_);
  if (BytesCededToRanges(MemtableMemory()) > 0) {  // The pool would keep what the memtables cede.
    ReleaseSpareChunks();
  }
}

void MemoryBudget::NoteFrozen(const std::shared_ptr<const Memtable>& frozen) {
  MutexLock lock(mutex_);
  frozen_.push_back(frozen);
  active_bytes_.store(0, std::memory_order_relaxed);
  active_bytes_max_.store(0, std::memory_order_relaxed);
}

std::size_t MemoryBudget::FrozenBytes(const Memtable* active) {
  MutexLock lock(mutex_);
  return FrozenBytesLocked(active);
}

std::size_t MemoryBudget::FrozenBytesLocked(const Memtable* active) {
  std::erase_if(frozen_, [](const auto& memtable) { return memtable.expired(); });
  std::size_t bytes = 0;
  for (const auto& memtable : frozen_) {
    if (const std::shared_ptr<const Memtable> held = memtable.lock();
        held && held.get() != active) {
      bytes += held->memory_bytes();
    }
  }
  return bytes;
}

// While writes go on, a flush does not lower the claim below one memtable. Memory that moved to the
// cache and back would be zeroed twice.
std::size_t MemoryBudget::ClaimForMemtables(std::size_t incoming_bytes) {
  const std::size_t headroom = std::min(MemtableMemory() / 4, kHeadroomBytesMax);
  MutexLock lock(mutex_);
  const std::size_t frozen = FrozenBytesLocked(nullptr);
  const std::size_t needed = frozen + active_bytes_.load(std::memory_order_relaxed) +
                             std::max(chunks_->held_bytes(), incoming_bytes + headroom);
  claimed_bytes_ = std::max(needed, std::min(claimed_bytes_, MemtableMemory()));
  if (has_small_blocks_ && !is_read_only_) {  // Evicting some of them would free few whole pages.
    claimed_bytes_ = std::max(claimed_bytes_, MemtableMemory());
  }
  active_bytes_max_.store(claimed_bytes_ - frozen, std::memory_order_relaxed);
  return claimed_bytes_;
}

void MemoryBudget::SizeCache(std::size_t incoming_bytes) {
  const std::size_t reserved =
      std::min(ReservedBytes(budget()), is_read_only_ ? budget() / kReadOnlyShare : SIZE_MAX);
  const std::size_t taken =
      ClaimForMemtables(incoming_bytes) + range_tombstone_bytes() + LentBytes() + reserved;
  cache_->SetCapacity(std::max(CacheMin(budget()), budget() - std::min(budget(), taken)));
}

std::size_t MemoryBudget::CompactionBufferBytes() const { return budget() / kCompactionShare; }

bool MemoryBudget::CanLend(std::size_t bytes) {
  const std::size_t lent = LentBytes() + bytes;
  const std::size_t needed = MemtableMemory() + std::max(MemtableMemory(), FrozenBytes()) +
                             range_tombstone_bytes() + ReservedBytes(budget()) +
                             std::max(CacheMin(budget()), cache_->resident_bytes());
  return lent <= budget() / 4 && needed + lent <= budget();
}

void MemoryBudget::ReleaseSpareMemory() {
  cache_->ReleaseUnused();
  chunks_->ReleaseSpareMemory();
  {
    MutexLock lock(mutex_);
    claimed_bytes_ = 0;
  }
  SizeCache();
}

}  // namespace firn
