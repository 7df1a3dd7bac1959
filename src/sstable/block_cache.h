// SPDX-License-Identifier: Apache-2.0
//
// The block cache has no hash table: each open table owns one slot per block, which points directly
// at the cached block. The cache fills slots, tracks usage and evicts with CLOCK (Corbató 1968).
//
// A hit loads the slot under an EpochGuard and raises a counter that is usually at its limit, so it
// needs no lock, reference count or shared write. Callers that need a block beyond the epoch take a
// reference. A block is freed once it is evicted, the epoch has passed and no references remain.
//
// Thread-safe. Only insertion and eviction take locks.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "base/epoch.h"
#include "base/mutex.h"
#include "base/ref_counted.h"
#include "sstable/block.h"
#include "sstable/phrase_registry.h"
#include "sstable/recent_misses.h"
#include "sstable/table_counters.h"

namespace firn {

// A cacheable item: a data block, or a piece of a filter or index.
class CacheEntry : public RefCounted {
 public:
  // The entry's memory footprint, charged against the capacity.
  virtual std::size_t charge() const = 0;

  // Concurrent calls may count as one.
  void MarkUsed(unsigned uses = 1) const {
    if (const unsigned before = uses_.load(std::memory_order_relaxed); before < uses_max_) {
      uses_.store(static_cast<std::uint8_t>(before + uses), std::memory_order_relaxed);
    }
  }
  // Whether it was used as often as it counts, and if so counts anew.
  bool TakeUses() const {
    return uses_.load(std::memory_order_relaxed) >= uses_max_ &&
           uses_.exchange(uses_to_stay_, std::memory_order_relaxed) >= uses_max_;
  }

 protected:
  // Counts up to `most` uses between two passes of the clock, and is evicted below `to_stay`.
  void CountUses(std::uint8_t most, std::uint8_t to_stay) {
    uses_max_ = most;
    uses_to_stay_ = to_stay;
  }

 private:
  friend class BlockCache;

  mutable std::atomic<std::uint8_t> uses_{0};
  std::uint8_t uses_max_ = 1;
  std::uint8_t uses_to_stay_ = 1;
  mutable bool is_metadata_ = false;  // The shard's mutex guards this and the fields below.
  mutable std::uint32_t ring_position_ = 0;
  mutable std::uint32_t seen_at_ = 0;  // Time of insertion, or when the hand last saw it used.
  mutable std::atomic<const CacheEntry*>* slot_ = nullptr;
};

// Points to a T while it is cached.
template <typename T>
class CacheSlot {
 public:
  // The result is valid while the caller holds its epoch guard.
  const T* load(std::memory_order order) const { return static_cast<const T*>(entry_.load(order)); }
  // For prefetching without a guard. The pointer may dangle.
  const void* address() const { return entry_.load(std::memory_order_relaxed); }

 private:
  friend class BlockCache;
  std::atomic<const CacheEntry*> entry_{nullptr};
};

class CachedBlock;
using BlockReference = RefPointer<const CachedBlock>;
using BlockSlot = CacheSlot<CachedBlock>;

// A block and its bytes in a single allocation. It need not be in the cache.
class CachedBlock final : public CacheEntry {
 public:
  // Decides where the memory comes from.
  enum class Use : std::uint8_t {
    kCache,
    kOneRead,  // Freed soon, and best taken from memory that is in the CPU's cache.
    kSparse,   // Most of it is never written.
  };

  // Allocates a block of `bytes`. Fill room(), then call Parse.
  static RefPointer<CachedBlock> Make(std::size_t bytes, Use use = Use::kCache);
  static std::size_t ChargeFor(std::size_t bytes);
  Use use() const { return use_; }
  std::span<char> room() { return {bytes(), size_}; }
  std::span<const char> room() const {
    return {reinterpret_cast<const char*>(this) + sizeof(*this), size_};
  }
  // Parses the first `size` bytes of room().
  Result<void> Parse(std::size_t size);
  // The same for a dense page (dense_page.h), which room() must hold with its trailer.
  Result<void> ParsePage(std::size_t size, std::size_t raw_bytes);
  // The same for a packed page (packed_page.h).
  Result<void> ParsePackedPage();
  // Says that it takes the memory of several pages, so it must be used more often to stay.
  void MarkExpanded();

  // If true, block() lacks the values.
  bool is_page() const { return form_ != Form::kBlock; }
  // If true, it lacks the keys too.
  bool is_packed_page() const { return form_ == Form::kPackedPage; }
  std::string_view packed_page() const;
  const Block& block() const { return block_; }
  // The size of this object plus its trailing bytes.
  std::size_t memory_bytes() const { return TotalBytes(size_); }
  std::size_t charge() const override { return ChargeFor(size_); }

  // Prefetches for a lookup without reading `block`, which may be null. Covers the heads and the
  // pages that a typical block spans, one of which holds the value.
  [[gnu::always_inline]] static void Prefetch(const void* block) {
    if (block != nullptr) {
      Block::PrefetchHeads(static_cast<const char*>(block));
      PrefetchPages(block, 2 * kPageBytes);
    }
  }

 private:
  enum class Form : std::uint8_t { kBlock, kDensePage, kPackedPage };

  CachedBlock(std::size_t size, Use use) : size_(static_cast<std::uint32_t>(size)), use_(use) {}
  ~CachedBlock() override = default;
  void Destroy() const noexcept override;
  static std::size_t TotalBytes(std::size_t size) {
    return sizeof(CachedBlock) + size + block_format::kSlackBytes;
  }
  char* bytes() { return reinterpret_cast<char*>(this) + sizeof(*this); }

  std::uint32_t size_;
  Use use_;
  Form form_ = Form::kBlock;
  Block block_;
};

class BlockCache {
 public:
  // Inserting threads call `on_growth` periodically while usage grows past its previous peak. It
  // can schedule block_memory::Prepare, so that they do not stall on fresh memory.
  explicit BlockCache(std::size_t capacity_bytes, std::function<void()> on_growth = [] {});
  // All tables must be destroyed first, so that no slot points into the cache.
  ~BlockCache();
  BlockCache(const BlockCache&) = delete;
  BlockCache& operator=(const BlockCache&) = delete;

  // Evicts down to the new capacity. Do not call under an EpochGuard.
  void SetCapacity(std::size_t bytes);
  // Charges the resident memory of open tables against up to half of the capacity. The caller must
  // remove what it added. Adding may evict, so do not call it under an EpochGuard.
  void AddResident(std::size_t bytes);
  void RemoveResident(std::size_t bytes) {
    resident_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
  }
  std::size_t resident_bytes() const { return resident_bytes_.load(std::memory_order_relaxed); }
  std::size_t capacity() const { return capacity_.load(std::memory_order_relaxed); }
  // Exceeds the capacity only while that is being lowered. Excludes evicted blocks that readers
  // still use; see EpochRetiredBytes.
  std::size_t used_bytes() const { return used_bytes_.load(std::memory_order_relaxed); }

  // Releases the memory kept from closed tables for reuse. Call when no new blocks are expected.
  void ReleaseUnused();

  // Whether this much fits without an eviction.
  bool HasRoom(std::size_t charge) const { return used_bytes() + charge <= Room(); }
  // Like HasRoom, but false from an eviction until the cache is half empty. Room that appears in
  // between is soon needed, so dense pages are then cached as they are stored.
  bool HasSpareRoom(std::size_t charge) const {
    return !is_crowded_.load(std::memory_order_relaxed) && HasRoom(charge);
  }
  // Blocks larger than an eighth of the space for blocks are never cached.
  bool Accepts(std::size_t charge) const { return charge <= Room() / 8; }

  // Whether to cache a data block that a read has missed. A full cache admits only one that it has
  // recently rejected, so reads without locality and long scans evict little.
  bool Admits(std::uint64_t block_hash, std::size_t charge) const {
    return Accepts(charge) && (HasRoom(charge) || rejected_.Contains(block_hash, MissWindow()));
  }
  void NoteRejected(std::uint64_t block_hash, std::size_t charge);

  // Evicts for an entry that is so large that it must count while it is loaded. Returns false if no
  // room can be made; otherwise call Unreserve before Insert. Do not call under an EpochGuard.
  bool Reserve(std::size_t charge);
  void Unreserve(std::size_t charge) { used_bytes_.fetch_sub(charge, std::memory_order_relaxed); }

  // A warm block survives the next clock sweep. A cold one, from a sequential read, survives only
  // if used again. Filter and index pieces serve many blocks, so they may stay unused many times
  // longer than blocks before they are evicted.
  enum Temperature : std::uint8_t { kCold, kWarm, kMetadata };

  // Puts a loaded entry into its slot and returns it, or returns the existing entry if another
  // thread won the race. Skips caching if no room can be made. Do not call under an EpochGuard.
  // The entry may take the place of `replaced`.
  template <typename T>
  RefPointer<const T> Insert(CacheSlot<T>& slot, RefPointer<const T> entry, Temperature temperature,
                             const CacheEntry* replaced = nullptr) {
    const CacheEntry* const cached = InsertEntry(slot.entry_, *entry, temperature, replaced);
    return cached == entry.get() ? std::move(entry)
                                 : RefPointer<const T>::Adopt(static_cast<const T*>(cached));
  }

  // A reference to the entry in the slot, if there is one.
  template <typename T>
  static RefPointer<const T> Pin(const CacheSlot<T>& slot) {
    const EpochGuard guard;
    return RefPointer<const T>::Share(slot.load(std::memory_order_acquire));
  }

  // Clears the slots of a table that is being closed. Do not call under an EpochGuard.
  template <typename Slots>
  void Remove(Slots&& slots) {
    const std::span all(slots);
    static_assert(sizeof(all[0]) == sizeof(Slot));
    RemoveEntries({reinterpret_cast<Slot*>(all.data()), all.size()});
  }

  TableCounters& counters() { return counters_; }
  PhraseRegistry& phrases() { return phrases_; }

 private:
  using Slot = std::atomic<const CacheEntry*>;
  static constexpr std::size_t kShards = 8;

  // A CLOCK ring. Removed entries leave holes.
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

  // Returns `entry`, or the slot's existing entry with a new reference for the caller.
  const CacheEntry* InsertEntry(Slot& slot, const CacheEntry& entry, Temperature temperature,
                                const CacheEntry* replaced);
  void Link(Shard& shard, Slot& slot, const CacheEntry& entry) FIRN_REQUIRES(shard.mutex);
  void NoteFreed();
  void RemoveEntries(std::span<Slot> slots);
  static std::size_t ShardOf(const Slot* slot);
  static void Retire(const std::vector<const CacheEntry*>& entries);
  void KeepMemory(std::size_t bytes_min);
  void LimitKeptMemory(std::size_t bytes_max);
  bool TooMuchIsRetired() const;
  // The capacity left for blocks.
  std::size_t Room() const {
    const std::size_t all = capacity();
    return all - std::min(resident_bytes(), all / 2);
  }
  std::size_t MissWindow() const;
  void MakeRoom(std::size_t charge);
  // Examines up to `steps` entries for one unused since the last sweep, and evicts it if it has
  // been idle for at least `age_min`. Returns whether it evicted one.
  bool EvictNext(bool metadata, std::uint32_t age_min, std::size_t steps,
                 std::vector<const CacheEntry*>& victims);
  void Unlink(Shard& shard, const CacheEntry& entry) FIRN_REQUIRES(shard.mutex);

  const std::function<void()> on_growth_;
  std::atomic<std::size_t> capacity_;
  std::atomic<std::size_t> used_bytes_{0};
  std::atomic<std::size_t> resident_bytes_{0};
  std::atomic<std::size_t> kept_bytes_{0};  // Peak usage, which block_memory retains.
  // The shard that each clock hand is in.
  std::atomic<std::size_t> blocks_shard_{0};
  std::atomic<std::size_t> metadata_shard_{0};
  std::atomic<std::uint32_t> insertions_{0};  // Logical clock for entry ages.
  std::atomic<std::uint32_t> block_count_{0};
  std::atomic<std::uint32_t> metadata_count_{0};
  std::atomic<bool> is_crowded_{false};
  RecentMisses rejected_;
  PhraseRegistry phrases_;
  TableCounters counters_;
  std::array<Shard, kShards> shards_;
};

}  // namespace firn
