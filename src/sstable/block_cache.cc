// SPDX-License-Identifier: Apache-2.0
//
// The cache holds one reference to every block in a slot and gives it up through the epoch, so that
// a reader who loaded the slot may still use the block or take a reference of its own. Room is made
// before a block goes in. Blocks are retired after the shard's lock was given back: destroying
// other things that wait for the epoch may need it.
#include "sstable/block_cache.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <new>
#include <utility>

#include "base/check.h"
#include "base/epoch.h"
#include "sstable/block_memory.h"

namespace firn {
namespace {

// Blocks that left their slots, of all caches, and that a reader in an old epoch may still see.
std::atomic<std::size_t> retired_block_bytes{0};

// A reader that the system has stopped inside its epoch keeps all that is evicted meanwhile. Up to
// here the cache goes on.
constexpr std::size_t kRetiredBytesMin = std::size_t{2} << 20;
constexpr std::size_t kRetiredShare = 16;

// A cache that has grown as much tells so, from this size on. Smaller ones take page after page.
constexpr std::size_t kGrowthStep = std::size_t{1} << 20;
constexpr std::size_t kGrowthToldMin = std::size_t{16} << 20;

// How many times as long as a block a piece of a filter or an index may lie unused. One of an index
// leads to some hundred blocks, and is smaller than any of them.
constexpr std::uint32_t kMetadataWorth = 256;
// Of those, how many are looked at for each block that has to leave. Blocks wait for it.
constexpr std::size_t kMetadataSteps = 16;

using EntryReference = RefPointer<const CacheEntry>;

}  // namespace

RefPointer<CachedBlock> CachedBlock::Make(std::size_t bytes) {
  auto* block = new (block_memory::Allocate(TotalBytes(bytes))) CachedBlock(bytes);
  std::memset(block->bytes() + bytes, 0, block_format::kSlackBytes);
  return RefPointer<CachedBlock>::Adopt(block);
}

Result<void> CachedBlock::Parse(std::size_t size) {
  auto parsed = Block::Parse({bytes(), size});
  if (!parsed) {
    return std::move(parsed).error();
  }
  block_ = *parsed;
  return {};
}

std::size_t CachedBlock::charge() const { return block_memory::Footprint(TotalBytes(size_)); }

void CachedBlock::Destroy() const noexcept {
  const std::size_t total = TotalBytes(size_);
  this->~CachedBlock();
  block_memory::Free(const_cast<CachedBlock*>(this), total);
}

BlockCache::BlockCache(std::size_t capacity_bytes, std::function<void()> on_growth)
    : on_growth_(std::move(on_growth)), capacity_(capacity_bytes) {}

BlockCache::~BlockCache() {
  FIRN_CHECK(used_bytes() == 0, used_bytes());
  ReleaseUnused();
}

// Neighbouring slots go to different shards.
std::size_t BlockCache::ShardOf(const Slot* slot) {
  return reinterpret_cast<std::uintptr_t>(slot) / sizeof(Slot) % kShards;
}

const CacheEntry* BlockCache::InsertEntry(Slot& slot, const CacheEntry& entry,
                                          Temperature temperature) {
  const std::size_t charge = entry.charge();
  if (!Accepts(charge) || !Reserve(charge)) {
    return &entry;
  }
  entry.used_.store(temperature != kCold, std::memory_order_relaxed);
  Shard& shard = shards_[ShardOf(&slot)];
  MutexLock lock(shard.mutex);
  if (const CacheEntry* present = slot.load(std::memory_order_relaxed)) {
    used_bytes_.fetch_sub(charge, std::memory_order_relaxed);
    return EntryReference::Share(present).Release();
  }
  entry.is_metadata_ = temperature == kMetadata;
  entry.seen_at_ = insertions_.fetch_add(1, std::memory_order_relaxed);
  if (!entry.is_metadata_) {
    block_count_.fetch_add(1, std::memory_order_relaxed);
  }
  Ring& ring = shard.RingOf(entry.is_metadata_);
  if (ring.holes.empty()) {
    ring.holes.push_back(static_cast<std::uint32_t>(ring.entries.size()));
    ring.entries.push_back(nullptr);
  }
  entry.slot_ = &slot;
  entry.ring_position_ = ring.holes.back();
  ring.holes.pop_back();
  const CacheEntry* const cached = EntryReference::Share(&entry).Release();
  ring.entries[entry.ring_position_] = cached;
  slot.store(cached, std::memory_order_release);
  return &entry;
}

bool BlockCache::TooMuchIsRetired() const {
  const std::size_t allowed = std::max(kRetiredBytesMin, capacity() / kRetiredShare);
  if (retired_block_bytes.load(std::memory_order_relaxed) <= allowed) [[likely]] {
    return false;
  }
  CollectEpochs();
  return retired_block_bytes.load(std::memory_order_relaxed) > allowed;
}

bool BlockCache::Reserve(std::size_t charge) {
  if (TooMuchIsRetired()) {
    return false;  // Evicting more would free nothing.
  }
  for (int attempt = 0; attempt < 3; ++attempt) {
    std::size_t used = used_bytes();
    while (used + charge <= Room()) {
      if (used_bytes_.compare_exchange_weak(used, used + charge, std::memory_order_relaxed)) {
        KeepMemory(used + charge);
        return true;
      }
    }
    MakeRoom(charge);
  }
  return false;  // Others took the room each time, or the capacity fell.
}

void BlockCache::MakeRoom(std::size_t charge) {
  std::vector<const CacheEntry*> victims;
  while (!HasRoom(charge)) {
    // A block that nobody uses stays while about as many come as there are.
    const std::uint32_t block_count = block_count_.load(std::memory_order_relaxed);
    const std::uint32_t age_min =
        std::min(block_count, UINT32_MAX / kMetadataWorth) * kMetadataWorth;
    if (!EvictNext(true, age_min, kMetadataSteps, victims) &&
        !EvictNext(false, 0, SIZE_MAX, victims) && !EvictNext(true, 0, SIZE_MAX, victims)) {
      break;
    }
  }
  Retire(victims);
}

// The rings of all shards are one clock, one behind the other. Two rounds find every entry: the
// first may clear its bit, unless readers keep setting it.
bool BlockCache::EvictNext(bool metadata, std::uint32_t age_min, std::size_t steps,
                           std::vector<const CacheEntry*>& victims) {
  std::atomic<std::size_t>& clock_shard = metadata ? metadata_shard_ : blocks_shard_;
  for (std::size_t i = 0; i <= 2 * kShards; ++i) {
    const std::size_t turn = clock_shard.load(std::memory_order_relaxed);
    Shard& shard = shards_[turn % kShards];
    MutexLock lock(shard.mutex);
    Ring& ring = shard.RingOf(metadata);
    const std::uint32_t now = insertions_.load(std::memory_order_relaxed);
    for (; ring.hand < ring.entries.size(); ++ring.hand) {
      if (steps-- == 0) {
        return false;
      }
      const CacheEntry* entry = ring.entries[ring.hand];
      if (entry == nullptr) {
        continue;
      }
      if (entry->used_.load(std::memory_order_relaxed)) {
        entry->used_.store(false, std::memory_order_relaxed);
        entry->seen_at_ = now;
        continue;
      }
      if (now - entry->seen_at_ < age_min) {
        return false;
      }
      Unlink(shard, *entry);
      victims.push_back(entry);
      return true;
    }
    ring.hand = 0;
    clock_shard.store(turn + 1, std::memory_order_relaxed);
  }
  return false;
}

void BlockCache::Unlink(Shard& shard, const CacheEntry& entry) {
  entry.slot_->store(nullptr, std::memory_order_release);
  Ring& ring = shard.RingOf(entry.is_metadata_);
  ring.entries[entry.ring_position_] = nullptr;
  ring.holes.push_back(entry.ring_position_);
  used_bytes_.fetch_sub(entry.charge(), std::memory_order_relaxed);
  if (!entry.is_metadata_) {
    block_count_.fetch_sub(1, std::memory_order_relaxed);
  }
}

void BlockCache::Retire(const std::vector<const CacheEntry*>& entries) {
  for (const CacheEntry* entry : entries) {
    const std::size_t bytes = entry->charge();
    retired_block_bytes.fetch_add(bytes, std::memory_order_relaxed);
    RetireInEpoch(bytes, [entry, bytes] {
      retired_block_bytes.fetch_sub(bytes, std::memory_order_relaxed);
      auto last = EntryReference::Adopt(entry);
    });
  }
}

void BlockCache::RemoveEntries(std::span<Slot> slots) {
  std::vector<const CacheEntry*> removed;
  for (std::size_t start = 0; start < kShards && start < slots.size(); ++start) {
    Shard& shard = shards_[ShardOf(&slots[start])];
    MutexLock lock(shard.mutex);
    for (std::size_t i = start; i < slots.size(); i += kShards) {
      if (const CacheEntry* entry = slots[i].load(std::memory_order_relaxed)) {
        Unlink(shard, *entry);
        removed.push_back(entry);
      }
    }
  }
  // In the order of their memory, so that whole pieces of it come free one after the other.
  std::sort(removed.begin(), removed.end(), std::less<>());
  Retire(removed);
}

void BlockCache::AddResident(std::size_t bytes) {
  resident_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  LimitKeptMemory(Room());
  MakeRoom(0);
}

void BlockCache::SetCapacity(std::size_t bytes) {
  capacity_.store(bytes, std::memory_order_relaxed);
  LimitKeptMemory(Room());
  MakeRoom(0);
}

void BlockCache::ReleaseUnused() {
  LimitKeptMemory(used_bytes());
  block_memory::Trim();
}

void BlockCache::KeepMemory(std::size_t bytes_min) {
  std::size_t kept = kept_bytes_.load(std::memory_order_relaxed);
  while (kept < bytes_min) {
    if (kept_bytes_.compare_exchange_weak(kept, bytes_min, std::memory_order_relaxed)) {
      block_memory::Keep(bytes_min - kept);
      if (bytes_min >= kGrowthToldMin && bytes_min / kGrowthStep > kept / kGrowthStep) {
        on_growth_();
      }
      return;
    }
  }
}

void BlockCache::LimitKeptMemory(std::size_t bytes_max) {
  std::size_t kept = kept_bytes_.load(std::memory_order_relaxed);
  while (kept > bytes_max) {
    if (kept_bytes_.compare_exchange_weak(kept, bytes_max, std::memory_order_relaxed)) {
      block_memory::KeepNoMore(kept - bytes_max);
      return;
    }
  }
}

}  // namespace firn
