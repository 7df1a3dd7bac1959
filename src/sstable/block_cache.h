// SPDX-License-Identifier: Apache-2.0
//
// Decides which blocks stay in memory. It has no table to look blocks up in: every open table owns
// an array of slots, one for each of its blocks, and a slot points straight at the cached block.
// The cache fills slots, counts bytes, and empties slots again by CLOCK (Corbató 1968).
//
// A cached lookup loads the slot under an EpochGuard and sets a bit that is mostly set already: it
// takes no lock, counts no reference and writes no shared line. Whoever needs a block beyond its
// epoch takes a reference. A block leaves memory when it left its slot, the epoch passed and no
// reference is left.
//
// Thread-safe. Locks are taken to insert and to evict only.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "base/counters.h"
#include "base/epoch.h"
#include "base/mutex.h"
#include "base/read_context.h"
#include "sstable/block.h"

namespace firn {

// --- Table counters.
//
// What reading tables costs, counted where the work happens. One set for each database, held by its
// block cache.

enum class TableCounter {
  kFilterPassed,          // The filter let the key through.
  kFilterUseful,          // It ruled the table out.
  kFilterFalsePositives,  // It did not, and the key was not there, or not for the reader.
  kBlocksSearched,        // By point reads.
  kCacheHits,
  kCacheMisses,
  kFileReads,
  kFileBytesRead,
  kCount,
};

using TableCounters = StripedCounters<TableCounter>;

// --- Block cache.

// What the cache holds and evicts: a block of a table, or a piece of a filter or of an index.
class CacheEntry : public RefCounted {
 public:
  // What the cache is charged: the memory that the entry takes.
  virtual std::size_t charge() const = 0;

  void MarkUsed() const {
    if (!used_.load(std::memory_order_relaxed)) {
      used_.store(true, std::memory_order_relaxed);
    }
  }

 private:
  friend class BlockCache;

  mutable std::atomic<bool> used_{false};
  mutable bool is_metadata_ = false;  // This and what follows belong to the cache's shard.
  mutable std::uint32_t ring_position_ = 0;
  mutable std::uint32_t seen_at_ = 0;  // When it came, or when a hand last found it used.
  mutable std::atomic<const CacheEntry*>* slot_ = nullptr;
};

// Where the cache puts a T for those who look for it.
template <typename T>
class CacheSlot {
 public:
  // Holds as long as the caller's epoch guard.
  const T* load(std::memory_order order) const { return static_cast<const T*>(entry_.load(order)); }
  // To ask for its memory without a guard: what was there may be gone.
  const void* address() const { return entry_.load(std::memory_order_relaxed); }

 private:
  friend class BlockCache;
  std::atomic<const CacheEntry*> entry_{nullptr};
};

class CachedBlock;
using BlockReference = RefPointer<const CachedBlock>;
using BlockSlot = CacheSlot<CachedBlock>;

// A block with the memory it lies in, in one allocation; inside the cache or not.
class CachedBlock final : public CacheEntry {
 public:
  // Room for a block of `bytes`; fill room(), then Parse.
  static RefPointer<CachedBlock> Make(std::size_t bytes);
  std::span<char> room() { return {bytes(), size_}; }
  std::span<const char> room() const { return {reinterpret_cast<const char*>(this + 1), size_}; }
  // Reads the block that room() holds now in its first `size` bytes.
  Result<void> Parse(std::size_t size);

  const Block& block() const { return block_; }
  // Of this with its bytes, from its address on.
  std::size_t memory_bytes() const { return TotalBytes(size_); }
  std::size_t charge() const override;

  // Asks for the memory of a lookup while `block`, if there is one, has not arrived: what is
  // searched, and the pages that most blocks reach into, in one of which the value lies.
  [[gnu::always_inline]] static void Prefetch(const void* block) {
    if (block != nullptr) {
      Block::PrefetchHeads(static_cast<const char*>(block));
      PrefetchPages(block, 2 * kPageBytes);
    }
  }

 private:
  explicit CachedBlock(std::size_t size) : size_(size) {}
  ~CachedBlock() override = default;
  void Destroy() const noexcept override;
  static std::size_t TotalBytes(std::size_t size) {
    return sizeof(CachedBlock) + size + block_format::kSlackBytes;
  }
  char* bytes() { return reinterpret_cast<char*>(this + 1); }

  std::size_t size_;
  Block block_;
};

class BlockCache {
 public:
  // `on_growth` is called now and then while the cache takes more memory than it ever had, by the
  // threads that insert: somebody may call block_memory::Prepare, so that they need not wait for
  // it.
  explicit BlockCache(std::size_t capacity_bytes, std::function<void()> on_growth = [] {});
  // No slot may point into the cache any more: all tables are gone.
  ~BlockCache();
  BlockCache(const BlockCache&) = delete;
  BlockCache& operator=(const BlockCache&) = delete;

  // Evicts what is too much. Not under an EpochGuard.
  void SetCapacity(std::size_t bytes);
  // What open tables hold besides blocks comes out of the capacity, all but a half of it. The
  // caller adds and subtracts what was added. Adding evicts: not under an EpochGuard.
  void AddResident(std::size_t bytes);
  void RemoveResident(std::size_t bytes) {
    resident_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
  }
  std::size_t resident_bytes() const { return resident_bytes_.load(std::memory_order_relaxed); }
  std::size_t capacity() const { return capacity_.load(std::memory_order_relaxed); }
  // Never above the capacity, except while it is being lowered. Blocks that left the cache and are
  // still looked at are not in it: see EpochRetiredBytes.
  std::size_t used_bytes() const { return used_bytes_.load(std::memory_order_relaxed); }

  // Blocks of tables that end leave their memory to those that come. This gives it back: there will
  // be none for now.
  void ReleaseUnused();

  // Whether blocks of that charge are cached at all: not above an eighth of what there is for
  // blocks.
  bool Accepts(std::size_t charge) const { return charge <= Room() / 8; }

  // A warm block survives the next round of the clock; one of many read in a row does not unless it
  // is used again. Pieces of filters and indexes lead to many blocks: they stay until they have not
  // been used for many times as long as the blocks that are evicted.
  enum Temperature : std::uint8_t { kCold, kWarm, kMetadata };

  // Puts a loaded entry into its slot. Returns the entry to use: the one that was there if another
  // thread was faster. An entry for which no room can be made is not cached. Not under an
  // EpochGuard.
  template <typename T>
  RefPointer<const T> Insert(CacheSlot<T>& slot, RefPointer<const T> entry,
                             Temperature temperature) {
    const CacheEntry* const cached = InsertEntry(slot.entry_, *entry, temperature);
    return cached == entry.get() ? std::move(entry)
                                 : RefPointer<const T>::Adopt(static_cast<const T*>(cached));
  }

  // A reference to the entry in the slot, if there is one.
  template <typename T>
  static RefPointer<const T> Pin(const CacheSlot<T>& slot) {
    const EpochGuard guard;
    return RefPointer<const T>::Share(slot.load(std::memory_order_acquire));
  }

  // Empties the slots of a table that ends. Not under an EpochGuard.
  template <typename Slots>
  void Remove(Slots&& slots) {
    const std::span all(slots);
    static_assert(sizeof(all[0]) == sizeof(Slot));
    RemoveEntries({reinterpret_cast<Slot*>(all.data()), all.size()});
  }

  TableCounters& counters() { return counters_; }

 private:
  using Slot = std::atomic<const CacheEntry*>;
  static constexpr std::size_t kShards = 8;

  // Entries of a clock, with holes where some were taken out.
  struct Ring {
    std::vector<const CacheEntry*> entries;
    std::vector<std::uint32_t> holes;
    std::size_t hand = 0;
  };
  struct alignas(64) Shard {
    Mutex mutex;
    Ring blocks FIRN_GUARDED_BY(mutex);
    Ring metadata FIRN_GUARDED_BY(mutex);

    Ring& RingOf(bool is_metadata) FIRN_REQUIRES(mutex) { return is_metadata ? metadata : blocks; }
  };

  // `entry` itself, or another that was in the slot, with a reference for the caller.
  const CacheEntry* InsertEntry(Slot& slot, const CacheEntry& entry, Temperature temperature);
  void RemoveEntries(std::span<Slot> slots);
  static std::size_t ShardOf(const Slot* slot);
  static void Retire(const std::vector<const CacheEntry*>& entries);
  bool Reserve(std::size_t charge);
  void KeepMemory(std::size_t bytes_min);
  void LimitKeptMemory(std::size_t bytes_max);
  bool TooMuchIsRetired() const;
  // For blocks.
  std::size_t Room() const {
    const std::size_t all = capacity();
    return all - std::min(resident_bytes(), all / 2);
  }
  bool HasRoom(std::size_t charge) const { return used_bytes() + charge <= Room(); }
  void MakeRoom(std::size_t charge);
  // Evicts one entry that was not used for a round, if it finds one among the next `steps` that was
  // seen last `age_min` ago or before. Returns whether it did.
  bool EvictNext(bool metadata, std::uint32_t age_min, std::size_t steps,
                 std::vector<const CacheEntry*>& victims);
  void Unlink(Shard& shard, const CacheEntry& entry) FIRN_REQUIRES(shard.mutex);

  const std::function<void()> on_growth_;
  std::atomic<std::size_t> capacity_;
  std::atomic<std::size_t> used_bytes_{0};
  std::atomic<std::size_t> resident_bytes_{0};
  std::atomic<std::size_t> kept_bytes_{0};  // What block_memory keeps for it: the most it used.
  // In whose rings the hands are.
  std::atomic<std::size_t> blocks_shard_{0};
  std::atomic<std::size_t> metadata_shard_{0};
  std::atomic<std::uint32_t> insertions_{0};  // The time by which entries age.
  std::atomic<std::uint32_t> block_count_{0};
  TableCounters counters_;
  std::array<Shard, kShards> shards_;
};

}  // namespace firn
