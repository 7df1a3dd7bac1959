// SPDX-License-Identifier: Apache-2.0
//
// The cache holds one reference to each block in a slot and drops it through epoch reclamation, so
// a reader that loaded the slot can still use or pin the block. Eviction precedes insertion. Blocks
// are retired after the shard lock is released, because other deferred destructors may need it.
#include "sstable/block_cache.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <new>
#include <utility>

#include "base/check.h"
#include "base/epoch.h"
#include "sstable/block_memory.h"
#include "sstable/dense_page.h"
#include "sstable/table_format.h"

namespace firn {
namespace {

// Evicted blocks, across all caches, that readers in old epochs may still access.
std::atomic<std::size_t> retired_block_bytes{0};

// A reader preempted inside its epoch keeps every evicted block alive. The cache stops admitting
// blocks once they exceed this limit.
constexpr std::size_t kRetiredBytesMin = std::size_t{2} << 20;
constexpr std::size_t kRetiredShare = 16;

// on_growth fires once per step above the minimum size. Smaller caches grow page by page.
constexpr std::size_t kGrowthStep = std::size_t{1} << 20;
constexpr std::size_t kGrowthCallbackBytesMin = std::size_t{16} << 20;

// Filter and index pieces may stay unused this many times longer than blocks. An index piece covers
// a hundred or more blocks and is smaller than any of them.
constexpr std::uint32_t kMetadataWorth = 256;
// Metadata entries examined per eviction. Bounded because inserts wait for it.
constexpr std::size_t kMetadataSteps = 16;

// Expanding a page displaces several others, each of which may cost a read. So it takes this many
// uses between two passes of the clock, and fewer to stay expanded.
constexpr std::uint8_t kUsesToExpand = 64;
constexpr std::uint8_t kUsesToStayExpanded = 4;

using EntryReference = RefPointer<const CacheEntry>;

// malloc hands a thread the memory that it has just freed, without a shared lock. It would map or
// retain larger blocks.
bool UsesMalloc(std::size_t bytes, CachedBlock::Use use) {
  return use == CachedBlock::Use::kOneRead && bytes < (std::size_t{64} << 10);
}

}  // namespace

RefPointer<CachedBlock> CachedBlock::Make(std::size_t bytes, Use use) {
  FIRN_CHECK(bytes <= UINT32_MAX, bytes);
  const std::size_t total = TotalBytes(bytes);
  void* const memory = UsesMalloc(total, use) ? ::operator new(total)
                       : use == Use::kSparse  ? block_memory::AllocateSparse(total)
                                              : block_memory::Allocate(total);
  auto* block = new (memory) CachedBlock(bytes, use);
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

Result<void> CachedBlock::ParsePage(std::size_t size, std::size_t raw_bytes) {
  FIRN_TRY_ASSIGN(block_, ParseDensePage({bytes(), size}, raw_bytes));
  form_ = Form::kDensePage;
  CountUses(kUsesToExpand, 1);
  return {};
}

Result<void> CachedBlock::ParsePackedPage() {
  FIRN_TRY_ASSIGN(block_, Block::ParseStamps(packed_page()));
  form_ = Form::kPackedPage;
  CountUses(kUsesToExpand, 1);
  return {};
}

std::string_view CachedBlock::packed_page() const {
  return {room().data(), size_ - table_format::kTrailerBytes};
}

void CachedBlock::MarkExpanded() { CountUses(kUsesToStayExpanded, kUsesToStayExpanded); }

std::size_t CachedBlock::ChargeFor(std::size_t bytes) {
  return block_memory::Footprint(TotalBytes(bytes));
}

void CachedBlock::Destroy() const noexcept {
  const std::size_t total = TotalBytes(size_);
  const Use use = use_;
  void* const memory = const_cast<CachedBlock*>(this);
  this->~CachedBlock();
  if (UsesMalloc(total, use)) {
    ::operator delete(memory);
  } else if (use == Use::kSparse) {
    block_memory::FreeSparse(memory, total);
  } else {
    block_memory::Free(memory, total);
  }
}

BlockCache::BlockCache(std::size_t capacity_bytes, std::function<void()> on_growth)
    : on_growth_(std::move(on_growth)), capacity_(capacity_bytes) {}

BlockCache::~BlockCache() {
  FIRN_CHECK(used_bytes() == 0, used_bytes());
  ReleaseUnused();
}

// Half the capacity, in blocks of the usual size, or of the cached ones if they are smaller.
std::size_t BlockCache::MissWindow() const {
  constexpr std::size_t kUsualBlockBytes = 8 << 10;
  const std::size_t blocks = block_count_.load(std::memory_order_relaxed);
  return std::max(blocks, capacity() / kUsualBlockBytes) / 2;
}

void BlockCache::NoteRejected(std::uint64_t block_hash, std::size_t charge) {
  if (Accepts(charge)) {
    const std::size_t window = MissWindow();
    rejected_.Add(block_hash, charge * window / (capacity() / 2 + 1), window);
  }
}

// Neighbouring slots go to different shards.
std::size_t BlockCache::ShardOf(const Slot* slot) {
  return reinterpret_cast<std::uintptr_t>(slot) / sizeof(Slot) % kShards;
}

const CacheEntry* BlockCache::InsertEntry(Slot& slot, const CacheEntry& entry,
                                          Temperature temperature, const CacheEntry* replaced) {
  const std::size_t charge = entry.charge();
  if (!Accepts(charge) || !Reserve(charge)) {
    return &entry;
  }
  entry.uses_.store(temperature != kCold ? entry.uses_to_stay_ : 0, std::memory_order_relaxed);
  entry.is_metadata_ = temperature == kMetadata;
  Shard& shard = shards_[ShardOf(&slot)];
  const CacheEntry* present = nullptr;
  {
    MutexLock lock(shard.mutex);
    present = slot.load(std::memory_order_relaxed);
    if (present != nullptr && present != replaced) {
      Unreserve(charge);
      return EntryReference::Share(present).Release();
    }
    if (present != nullptr) {
      Unlink(shard, *present);
    }
    Link(shard, slot, entry);
  }
  if (present != nullptr) {
    Retire({present});
  }
  return &entry;
}

void BlockCache::Link(Shard& shard, Slot& slot, const CacheEntry& entry) {
  entry.seen_at_ = insertions_.fetch_add(1, std::memory_order_relaxed);
  (entry.is_metadata_ ? metadata_count_ : block_count_).fetch_add(1, std::memory_order_relaxed);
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
  return false;  // Other threads took the space each time, or the capacity shrank.
}

void BlockCache::MakeRoom(std::size_t charge) {
  std::vector<const CacheEntry*> victims;
  while (!HasRoom(charge)) {
    // An unused block survives about block_count insertions.
    const std::uint32_t block_count = block_count_.load(std::memory_order_relaxed);
    const std::uint32_t age_min =
        std::min(block_count, UINT32_MAX / kMetadataWorth) * kMetadataWorth;
    if (!EvictNext(true, age_min, kMetadataSteps, victims) &&
        !EvictNext(false, 0, SIZE_MAX, victims) && !EvictNext(true, 0, SIZE_MAX, victims)) {
      break;
    }
  }
  if (!victims.empty() && !is_crowded_.load(std::memory_order_relaxed)) {
    is_crowded_.store(true, std::memory_order_relaxed);
  }
  Retire(victims);
}

void BlockCache::NoteFreed() {
  if (used_bytes() < Room() / 2) {
    is_crowded_.store(false, std::memory_order_relaxed);
  }
}

// The rings of all shards form one clock. Two sweeps suffice: the first clears each entry's uses,
// unless readers keep adding them.
bool BlockCache::EvictNext(bool metadata, std::uint32_t age_min, std::size_t steps,
                           std::vector<const CacheEntry*>& victims) {
  if ((metadata ? metadata_count_ : block_count_).load(std::memory_order_relaxed) == 0) {
    return false;
  }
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
      if (entry->uses_.load(std::memory_order_relaxed) >= entry->uses_to_stay_) {
        entry->uses_.store(0, std::memory_order_relaxed);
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
  (entry.is_metadata_ ? metadata_count_ : block_count_).fetch_sub(1, std::memory_order_relaxed);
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
  // Retire in address order, so that whole pages become free one after another.
  std::sort(removed.begin(), removed.end(), std::less<>());
  Retire(removed);
  NoteFreed();
}

void BlockCache::AddResident(std::size_t bytes) {
  resident_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  LimitKeptMemory(Room());
  MakeRoom(0);
}

void BlockCache::SetCapacity(std::size_t bytes) {
  const std::size_t before = capacity_.exchange(bytes, std::memory_order_relaxed);
  MakeRoom(0);
  NoteFreed();
  // Last, so that adjacent blocks return to the OS together, and not on a reader's thread.
  LimitKeptMemory(Room());
  if (bytes < before) {
    block_memory::Trim();
  }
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
      if (bytes_min >= kGrowthCallbackBytesMin && bytes_min / kGrowthStep > kept / kGrowthStep) {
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
      block_memory::ReduceRetained(kept - bytes_max);
      return;
    }
  }
}

}  // namespace firn
