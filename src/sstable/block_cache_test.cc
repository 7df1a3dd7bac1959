// SPDX-License-Identifier: Apache-2.0
//
// Tests a small cache under many readers: usage stays within capacity, evicted blocks stay valid
// for their readers, and memory is released.
#include "sstable/block_cache.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <cstring>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/epoch.h"
#include "base/sanitizers.h"
#include "sstable/block_memory.h"
#include "sstable/table_cursor.h"
#include "sstable/table_testing.h"

namespace firn::block_cache_test {
namespace {

using namespace table_testing;

BlockReference MakeBlock(std::size_t value_bytes) {
  BlockBuilder builder;
  const std::string value(value_bytes, 'v');
  builder.Add({"key", {1}, Kind::kPut, value});
  std::string bytes;
  builder.Finish(bytes);
  auto block = CachedBlock::Make(bytes.size());
  bytes.copy(block->room().data(), bytes.size());
  block->Parse(bytes.size()).value();
  return block;
}

TEST(BlockCache, EvictsUnusedBlocksFirst) {
  const std::size_t charge = MakeBlock(1000)->charge();
  BlockCache cache(20 * charge);
  std::vector<BlockSlot> slots(40);
  for (std::size_t i = 0; i < 20; ++i) {
    cache.Insert(slots[i], MakeBlock(1000), BlockCache::kCold);
  }
  EXPECT_EQ(cache.used_bytes(), 20 * charge);
  for (std::size_t i = 0; i < 20; i += 2) {
    BlockCache::Pin(slots[i])->MarkUsed();
  }
  for (std::size_t i = 20; i < 30; ++i) {
    cache.Insert(slots[i], MakeBlock(1000), BlockCache::kCold);
  }
  std::size_t unused_left = 0;
  for (std::size_t i = 0; i < 20; ++i) {
    const bool cached = static_cast<bool>(BlockCache::Pin(slots[i]));
    EXPECT_TRUE(cached || i % 2 != 0) << i;
    unused_left += cached && i % 2 != 0 ? 1 : 0;
  }
  EXPECT_LT(unused_left, 10u);
  EXPECT_EQ(cache.used_bytes(), 20 * charge);
  cache.Remove(slots);
}

class FullCache {
 public:
  FullCache() : charge_(MakeBlock(1000)->charge()), cache_(40 * charge_), metadata_(20) {
    for (BlockSlot& slot : metadata_) {
      cache_.Insert(slot, MakeBlock(1000), BlockCache::kMetadata);
    }
  }
  ~FullCache() { cache_.Remove(metadata_); }

  // Inserts blocks that are read once, optionally using the metadata in between.
  void PassBlocks(std::size_t count, bool use_metadata) {
    std::vector<BlockSlot> blocks(count);
    for (std::size_t i = 0; i < count; ++i) {
      if (use_metadata && i % 100 == 0) {
        Use(metadata_[i / 100 % metadata_.size()]);
      }
      cache_.Insert(blocks[i], MakeBlock(1000), BlockCache::kWarm);
    }
    cache_.Remove(blocks);
  }
  std::size_t metadata_left() const {
    return static_cast<std::size_t>(std::count_if(
        metadata_.begin(), metadata_.end(),
        [](const BlockSlot& slot) { return static_cast<bool>(BlockCache::Pin(slot)); }));
  }

 private:
  static void Use(const BlockSlot& slot) {
    if (const BlockReference piece = BlockCache::Pin(slot)) {
      piece->MarkUsed();
    }
  }

  const std::size_t charge_;
  BlockCache cache_;
  std::vector<BlockSlot> metadata_;
};

TEST(BlockCache, KeepsOccasionallyUsedMetadata) {
  FullCache cache;
  cache.PassBlocks(40'000, true);
  EXPECT_EQ(cache.metadata_left(), 20u);
}

TEST(BlockCache, EvictsUnusedMetadata) {
  FullCache cache;
  cache.PassBlocks(1000, false);
  EXPECT_EQ(cache.metadata_left(), 20u);
  cache.PassBlocks(40'000, false);
  EXPECT_EQ(cache.metadata_left(), 0u);
}

TEST(BlockCache, ShrinksAndGrowsWhileInUse) {
  const std::size_t charge = MakeBlock(1000)->charge();
  BlockCache cache(100 * charge);
  std::vector<BlockSlot> slots(100);
  for (BlockSlot& slot : slots) {
    cache.Insert(slot, MakeBlock(1000), BlockCache::kWarm);
  }
  cache.SetCapacity(30 * charge);
  EXPECT_EQ(cache.used_bytes(), 30 * charge);
  cache.SetCapacity(0);
  EXPECT_EQ(cache.used_bytes(), 0u);
  cache.Insert(slots[0], MakeBlock(1000), BlockCache::kWarm);
  EXPECT_FALSE(BlockCache::Pin(slots[0]));
  cache.SetCapacity(100 * charge);
  cache.Insert(slots[0], MakeBlock(1000), BlockCache::kWarm);
  EXPECT_TRUE(BlockCache::Pin(slots[0]));
  cache.Remove(slots);
}

TEST(BlockCache, DoesNotCacheOversizedBlocks) {
  const std::size_t charge = MakeBlock(8000)->charge();
  BlockCache cache(8 * charge - 1);
  std::vector<BlockSlot> slots(1);
  const BlockReference block = cache.Insert(slots[0], MakeBlock(8000), BlockCache::kWarm);
  EXPECT_TRUE(block);
  EXPECT_FALSE(BlockCache::Pin(slots[0]));
  EXPECT_EQ(cache.used_bytes(), 0u);
}

TEST(BlockCache, ADuplicateInsertReturnsTheExistingBlock) {
  BlockCache cache(1 << 20);
  std::vector<BlockSlot> slots(1);
  const BlockReference first = cache.Insert(slots[0], MakeBlock(10), BlockCache::kCold);
  const std::size_t used = cache.used_bytes();
  const BlockReference second = cache.Insert(slots[0], MakeBlock(10), BlockCache::kCold);
  EXPECT_EQ(first.get(), second.get());
  EXPECT_EQ(cache.used_bytes(), used);
  cache.Remove(slots);
}

TEST(BlockCache, FreesRemovedBlocksOnceUnreferenced) {
  CollectEpochs();
  const std::size_t before = block_memory::CurrentUsage().live_bytes;
  {
    BlockCache cache(1 << 20);
    std::vector<BlockSlot> slots(50);
    for (BlockSlot& slot : slots) {
      cache.Insert(slot, MakeBlock(1000), BlockCache::kCold);
    }
    EXPECT_GE(block_memory::CurrentUsage().live_bytes, before + cache.used_bytes());
    cache.Remove(slots);
  }
  CollectEpochs();
  EXPECT_EQ(block_memory::CurrentUsage().live_bytes, before);
}

// Sanitizer builds use malloc and retain nothing.
TEST(BlockCache, RetainsFreedMemoryForNewBlocks) {
  CollectEpochs();
  constexpr std::size_t kLittle = std::size_t{8} << 20;
  BlockCache cache(std::size_t{64} << 20);
  std::vector<BlockSlot> slots(8000);
  auto fill = [&] {
    for (BlockSlot& slot : slots) {
      cache.Insert(slot, MakeBlock(4000), BlockCache::kCold);
    }
  };
  auto empty = [&] {
    cache.Remove(slots);
    CollectEpochs();
  };
  fill();
  const std::size_t used = cache.used_bytes();
  const auto full = block_memory::CurrentUsage();
  empty();
  const auto emptied = block_memory::CurrentUsage();
  if (!kIsSanitized) {
    EXPECT_GE(emptied.free_bytes + kLittle, used);
  }
  fill();
  const auto refilled = block_memory::CurrentUsage();
  EXPECT_LE(refilled.live_bytes + refilled.free_bytes, full.live_bytes + full.free_bytes + kLittle);

  empty();
  cache.ReleaseUnused();
  EXPECT_LE(block_memory::CurrentUsage().free_bytes, kLittle);
  fill();
  cache.SetCapacity(0);
  CollectEpochs();
  EXPECT_LE(block_memory::CurrentUsage().free_bytes, kLittle);
}

TEST(BlockCache, ReportsGrowthBeyondItsPreviousPeak) {
  constexpr std::size_t kBlocks = 24;
  int callbacks = 0;
  BlockCache cache(std::size_t{64} << 20, [&callbacks] { ++callbacks; });
  std::vector<BlockSlot> slots(kBlocks);
  const auto fill = [&] {
    for (BlockSlot& slot : slots) {
      cache.Insert(slot, MakeBlock(1 << 20), BlockCache::kWarm);
    }
  };
  fill();
  EXPECT_GT(callbacks, 4);
  EXPECT_LT(callbacks, 12);  // No callbacks while the cache was small.
  callbacks = 0;
  cache.Remove(slots);
  fill();
  EXPECT_EQ(callbacks, 0);
  cache.Remove(slots);
}

// Such reads decompress only a part of each block.
TEST(BlockCache, RejectedBlocksYieldEveryVersion) {
  Random random(5);
  for (const std::size_t value_bytes : {3u, 40u, 300u, 3000u}) {
    Entries entries = RandomEntries(random, {.count = 400, .versions_max = 3});
    for (OwnedEntry& entry : entries) {
      if (entry.kind == Kind::kPut) {
        entry.value.assign(random.Below(value_bytes), static_cast<char>(random.Next()));
      }
    }
    MemoryFileSystem files;
    WriteTable(files, entries,
               {.block_bytes = 8192, .bloom_bits_per_key = 0, .compression = Compression::kLz4});
    const auto table = Table::Open(files, "/t.sst", std::make_shared<BlockCache>(0)).value();
    for (int i = 0; i < 1000; ++i) {
      const OwnedEntry& entry = entries[random.Below(entries.size())];
      const std::string key = entry.key + (random.OneIn(5) ? "x" : "");
      ASSERT_EQ(Reading().Find(*table, key, entry.sequence).value(),
                Expected(entries, key, entry.sequence));
    }
  }
}

TEST(BlockMemory, FootprintIsCloseToTheRequestedSize) {
  for (std::size_t bytes = 1; bytes < 600'000; bytes += 1 + bytes / 50) {
    const std::size_t footprint = block_memory::Footprint(bytes);
    EXPECT_GE(footprint, bytes);
    EXPECT_LE(footprint, std::max({bytes + 64, bytes + bytes / 16 + 1, std::size_t{64}}) +
                             (bytes > 262'144 ? 4096 : 0));
  }
}

// Sizes drift from one end of the range to the other while the total stays the same.
TEST(BlockMemory, ReleasesMemoryWhenSizesChange) {
  Random random(8);
  struct Allocation {
    char* memory = nullptr;
    std::size_t bytes = 0;
  };
  std::vector<Allocation> live(4000);
  std::size_t live_bytes_max = 0;
  for (const std::size_t size : {9000u, 5000u, 17'000u, 1200u, 33'000u, 9000u}) {
    for (std::size_t i = 0; i < 3 * live.size(); ++i) {
      Allocation& allocation = live[random.Below(live.size())];
      if (allocation.memory != nullptr) {
        ASSERT_EQ(allocation.memory[allocation.bytes - 1], allocation.memory[0]);
        block_memory::Free(allocation.memory, allocation.bytes);
      }
      allocation.bytes = size - random.Below(size / 4);
      allocation.memory = static_cast<char*>(block_memory::Allocate(allocation.bytes));
      ASSERT_EQ(reinterpret_cast<std::uintptr_t>(allocation.memory) % 64, 0u);
      allocation.memory[0] = allocation.memory[allocation.bytes - 1] = static_cast<char>(i);
    }
    const auto usage = block_memory::CurrentUsage();
    live_bytes_max = std::max(live_bytes_max, usage.live_bytes);
    EXPECT_LE(usage.free_bytes, usage.live_bytes / 5 + (std::size_t{6} << 20)) << size;
  }
  EXPECT_GT(live_bytes_max, 4000u * 9000);
  for (const Allocation& allocation : live) {
    if (allocation.memory != nullptr) {
      block_memory::Free(allocation.memory, allocation.bytes);
    }
  }
  const auto usage = block_memory::CurrentUsage();
  EXPECT_LE(usage.free_bytes, usage.live_bytes / 8 + (std::size_t{8} << 20));
}

// Nothing is freed while the second size grows, so allocation itself must trim the first.
TEST(BlockMemory, TrimsOneSizeClassWhileAnotherGrows) {
  constexpr std::size_t kKept = std::size_t{32} << 20;
  constexpr std::size_t kFirst = 8000;
  constexpr std::size_t kSecond = 5000;
  block_memory::Keep(kKept);
  std::vector<void*> first(kKept / kFirst);
  for (void*& memory : first) {
    memory = block_memory::Allocate(kFirst);
    std::memset(memory, 1, kFirst);
  }
  for (std::size_t i = 0; i < first.size(); ++i) {
    if (i % 10 != 0) {  // No chunk becomes empty.
      block_memory::Free(std::exchange(first[i], nullptr), kFirst);
    }
  }
  std::vector<void*> second(kKept / kSecond * 4 / 5);
  for (void*& memory : second) {
    memory = block_memory::Allocate(kSecond);
    std::memset(memory, 2, kSecond);
    const auto usage = block_memory::CurrentUsage();
    ASSERT_LE(usage.live_bytes + usage.free_bytes,
              std::max(usage.live_bytes, kKept) / 8 * 9 + (std::size_t{4} << 20));
  }
  block_memory::ReduceRetained(kKept);
  for (void* memory : first) {
    if (memory != nullptr) {
      block_memory::Free(memory, kFirst);
    }
  }
  for (void* memory : second) {
    block_memory::Free(memory, kSecond);
  }
}

// A full cache replaces blocks of 5 to 250 KB at random.
TEST(BlockMemory, ReusesFreedMemoryForOtherSizes) {
  constexpr std::size_t kCapacity = std::size_t{20} << 20;
  const auto page_faults = [] {
    rusage usage{};
    ::getrusage(RUSAGE_THREAD, &usage);
    return static_cast<std::size_t>(usage.ru_minflt);
  };
  Random random(3);
  std::vector<std::span<char>> live;
  std::size_t live_bytes = 0;
  const auto evict_to = [&](std::size_t bytes_max) {
    for (; live_bytes > bytes_max; live.pop_back()) {
      std::swap(live[random.Below(live.size())], live.back());
      live_bytes -= live.back().size();
      block_memory::Free(live.back().data(), live.back().size());
    }
  };
  const auto churn = [&] {
    for (std::size_t total = 0; total < 10 * kCapacity; total += live.back().size()) {
      const std::size_t bytes = 5000 + random.Below(250'000u >> random.Below(6));
      evict_to(kCapacity - bytes);
      live.emplace_back(static_cast<char*>(block_memory::Allocate(bytes)), bytes);
      std::memset(live.back().data(), 1, bytes);
      live_bytes += bytes;
    }
  };
  block_memory::Keep(kCapacity);
  churn();
  const std::size_t before = page_faults();
  churn();
  if (!kIsSanitized) {
    EXPECT_LT(page_faults() - before, 10 * kCapacity / kPageBytes / 20);
  }
  block_memory::ReduceRetained(kCapacity);
  evict_to(0);
}

void ExpectThatPreparedMemoryIsTakenFirst() {
  constexpr std::size_t kKept = std::size_t{64} << 20;
  constexpr std::size_t kChunkBytes = std::size_t{2} << 20;
  constexpr std::size_t kBlockBytes = 8000;
  const auto held_bytes = [] {
    const auto usage = block_memory::CurrentUsage();
    return usage.live_bytes + usage.free_bytes;
  };
  block_memory::Keep(kKept);
  std::vector<void*> blocks;
  std::size_t before = 0;
  do {  // The first chunks fault in page by page, later ones all at once.
    before = held_bytes();
    blocks.push_back(block_memory::Allocate(kBlockBytes));
  } while (held_bytes() < before + kChunkBytes / 2);
  before = held_bytes();
  block_memory::Prepare();
  EXPECT_EQ(held_bytes(), before + kChunkBytes);
  block_memory::Prepare();
  EXPECT_EQ(held_bytes(), before + kChunkBytes);
  for (std::size_t i = 0; i < kChunkBytes / kBlockBytes; ++i) {
    blocks.push_back(block_memory::Allocate(kBlockBytes));
  }
  EXPECT_EQ(held_bytes(), before + kChunkBytes);
  block_memory::ReduceRetained(kKept);
  for (void* block : blocks) {
    block_memory::Free(block, kBlockBytes);
  }
}

// Runs in a new process, because pages that earlier tests have released come back in other sizes.
TEST(BlockMemory, WhatWasPreparedIsTakenFirst) {
  if (kIsSanitized) {
    GTEST_SKIP() << "blocks come from malloc";
  }
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto run = [] {
    ExpectThatPreparedMemoryIsTakenFirst();
    std::_Exit(HasFailure() ? 1 : 0);
  };
  EXPECT_EXIT(run(), testing::ExitedWithCode(0), "");
}

// Runs point reads, cursors, evictions and table closes concurrently. Run under TSan and ASan.
TEST(BlockCacheConcurrency, ReadersAlwaysSeeWhatWasWritten) {
  Random random(31);
  const Entries entries = RandomEntries(random, {.count = 3000, .versions_max = 2});
  MemoryFileSystem files;
  WriteTable(files, entries, {.block_bytes = 512});
  const auto cache = std::make_shared<BlockCache>(24 << 10);
  std::atomic<bool> stop{false};
  auto read = [&](std::uint64_t seed) {
    Random mine(seed);
    for (int round = 0; round < 4; ++round) {
      const auto table = Table::Open(files, "/t.sst", cache).value();
      for (int i = 0; i < 1500; ++i) {
        const OwnedEntry& entry = entries[mine.Below(entries.size())];
        EXPECT_EQ(Reading().Find(*table, entry.key, entry.sequence).value(), entry);
        EXPECT_LE(cache->used_bytes(), std::size_t{24} << 10);
      }
      Table::Cursor cursor(table, kSequenceMax);
      cursor.Seek(entries[mine.Below(entries.size())].key);
      for (int i = 0; i < 300 && cursor.valid(); ++i) {
        EXPECT_EQ(cursor.state().value, Expected(entries, cursor.key(), kSequenceMax.value)->value);
        mine.OneIn(3) ? cursor.Prev() : cursor.Next();
      }
    }
  };
  // A shared table makes the threads contend for the same slots.
  const auto shared = Table::Open(files, "/t.sst", cache).value();
  auto read_shared = [&](std::uint64_t seed) {
    Random mine(seed);
    while (!stop.load()) {
      const OwnedEntry& entry = entries[mine.Below(entries.size())];
      EXPECT_EQ(Reading().Find(*shared, entry.key, entry.sequence).value(), entry);
    }
  };
  std::vector<std::thread> background;
  background.emplace_back(read_shared, 1);
  background.emplace_back(read_shared, 2);
  background.emplace_back([&] {
    for (Random mine(3); !stop.load(); std::this_thread::yield()) {
      cache->SetCapacity(mine.OneIn(2) ? std::size_t{24} << 10 : mine.Below(24 << 10));
    }
  });
  std::vector<std::thread> readers;
  readers.emplace_back(read, 4);
  readers.emplace_back(read, 5);
  for (std::thread& reader : readers) {
    reader.join();
  }
  stop.store(true);
  for (std::thread& thread : background) {
    thread.join();
  }
}

}  // namespace
}  // namespace firn::block_cache_test
