// SPDX-License-Identifier: Apache-2.0
#include "memtable/arena.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/page.h"
#include "base/platform_testing.h"
#include "base/random.h"
#include "base/sanitizers.h"

namespace firn::arena_test {
namespace {

TEST(Arena, PreservesAllocationsOfAllSizes) {
  Random random(1);
  Arena arena(8);
  std::vector<std::pair<Arena::Space, std::size_t>> spaces;
  for (int i = 0; i < 3000; ++i) {
    const std::size_t bytes = random.OneIn(100) ? 1 + random.Below(600'000) : 1 + random.Below(500);
    const Arena::Space space = arena.Allocate(bytes);
    std::memset(space.bytes, i % 251, bytes);
    spaces.emplace_back(space, bytes);
  }
  for (std::size_t i = 0; i < spaces.size(); ++i) {
    const auto& [space, bytes] = spaces[i];
    ASSERT_NE(space.ref, kNoRef);
    ASSERT_EQ(arena.At<char>(space.ref), space.bytes) << i;
    ASSERT_EQ(reinterpret_cast<std::uintptr_t>(space.bytes) % 8, 0u) << i;
    for (std::size_t at : {std::size_t{0}, bytes / 2, bytes - 1}) {
      ASSERT_EQ(static_cast<std::uint8_t>(space.bytes[at]), i % 251) << i << " @" << at;
    }
  }
}

TEST(Arena, RespectsTheRequestedAlignment) {
  Arena arena(64);
  for (std::size_t bytes : {1u, 63u, 64u, 65u, 2000u, 100'000u, 1u, 3'000'000u, 832u}) {
    const Arena::Space space = arena.Allocate(bytes);
    EXPECT_EQ(reinterpret_cast<std::uintptr_t>(space.bytes) % 64, 0u) << bytes;
  }
}

TEST(Arena, AllocatesLazilyAndStartsSmall) {
  Arena arena(8);
  EXPECT_EQ(arena.allocated_bytes(), 0u);
  arena.Allocate(100);
  EXPECT_LE(arena.allocated_bytes(), 8192u);
}

TEST(Arena, OverheadStaysWithinAQuarterOnceGrown) {
  Arena arena(8);
  std::size_t asked = 0;
  while (asked < std::size_t{24} << 20) {
    arena.Allocate(136);
    asked += 136;
    if (asked > 64 << 10) {
      ASSERT_LE(arena.allocated_bytes(), asked + asked / 4);
    }
  }
}

TEST(Arena, ALargeAllocationGetsItsOwnChunkAndKeepsTheCurrentOne) {
  Arena arena(8);
  const Arena::Space before = arena.Allocate(16);
  const std::size_t small = arena.allocated_bytes();
  const Arena::Space large = arena.Allocate(std::size_t{64} << 20);
  large.bytes[(std::size_t{64} << 20) - 1] = 'z';
  EXPECT_LE(arena.allocated_bytes(), small + (std::size_t{64} << 20) + 4096);
  const Arena::Space after = arena.Allocate(16);
  EXPECT_EQ(after.bytes, before.bytes + 16);
}

constexpr std::size_t kMebi = std::size_t{1} << 20;

void Fill(Arena& arena, std::size_t bytes) {
  for (std::size_t filled = 0; filled < bytes; filled += 4096) {
    std::memset(arena.Allocate(4096).bytes, 0x5A, 4096);
  }
}

TEST(ChunkPool, HandsTheChunksOfOneMemtableToTheNext) {
  ChunkPool pool(64 * kMebi);
  {
    Arena arena(8, &pool);
    Fill(arena, 60 * kMebi);
  }
  pool.BeginMemtable();
  {
    Arena arena(8, &pool);  // Reuses the first arena's chunks.
    Fill(arena, 60 * kMebi);
    pool.BeginMemtable();
  }
  const std::size_t held = pool.held_bytes();
  EXPECT_GE(held, 40 * kMebi);
  Arena arena(8, &pool);
  Fill(arena, 1);
  EXPECT_EQ(pool.held_bytes(), held - ChunkPool::kChunkBytes);
  EXPECT_GE(arena.allocated_bytes(), ChunkPool::kChunkBytes);
  Fill(arena, 30 * kMebi);
  EXPECT_LE(arena.allocated_bytes(), 33 * kMebi);
  pool.ReleaseSpareMemory();
  EXPECT_EQ(pool.held_bytes(), 0u);
  Fill(arena, 10 * kMebi);
}

TEST(ChunkPool, NeedsAtMostTwoMemtablesOfMemory) {
  ChunkPool pool(64 * kMebi);
  auto frozen = std::make_unique<Arena>(8, &pool);
  Fill(*frozen, 60 * kMebi);
  for (int round = 0; round < 5; ++round) {
    pool.BeginMemtable();
    auto active = std::make_unique<Arena>(8, &pool);
    Fill(*active, 30 * kMebi);
    frozen.reset();  // Flushed while the next one was half full.
    const std::size_t held = pool.held_bytes();
    EXPECT_GE(held, 40 * kMebi) << "enough for this one and half of the next";
    EXPECT_LE(active->allocated_bytes() + held, 128 * kMebi);
    Fill(*active, 30 * kMebi);
    frozen = std::move(active);
  }
}

TEST(ChunkPool, HoldsAtMostOneMemtable) {
  ChunkPool pool(64 * kMebi);
  std::vector<std::unique_ptr<Arena>> full(3);
  for (auto& arena : full) {
    pool.BeginMemtable();
    arena = std::make_unique<Arena>(8, &pool);
    Fill(*arena, 60 * kMebi);
  }
  pool.BeginMemtable();
  Arena next(8, &pool);
  Fill(next, 20 * kMebi);
  full.clear();
  EXPECT_EQ(pool.held_bytes(), 64 * kMebi);
}

TEST(ChunkPool, IsBypassedBySmallMemtables) {
  ChunkPool pool(ChunkPool::kMemtableBytesMin - 1);
  pool.Prepare();
  EXPECT_EQ(pool.held_bytes(), 0u);
  {
    Arena arena(8, &pool);
    Fill(arena, 30 * kMebi);  // A memtable that outgrew its limit.
    pool.BeginMemtable();
  }
  EXPECT_EQ(pool.held_bytes(), 0u);
}

TEST(ChunkPool, StopsPoolingUntilMemoryIsNeededAgain) {
  ChunkPool pool(64 * kMebi);
  auto frozen = std::make_unique<Arena>(8, &pool);
  Fill(*frozen, 60 * kMebi);
  pool.BeginMemtable();
  pool.Prepare();
  pool.ReleaseSpareMemory();
  EXPECT_EQ(pool.held_bytes(), 0u);
  frozen.reset();  // Its last reader has finished.
  EXPECT_EQ(pool.held_bytes(), 0u);
  frozen = std::make_unique<Arena>(8, &pool);
  Fill(*frozen, 60 * kMebi);
  pool.BeginMemtable();
  frozen.reset();
  EXPECT_GT(pool.held_bytes(), 40 * kMebi);
}

TEST(ChunkPool, ReleasesChunksWhenMemtablesShrink) {
  ChunkPool pool(64 * kMebi);
  pool.Prepare();
  pool.SetMemtableBytes(32 * kMebi);
  EXPECT_EQ(pool.held_bytes(), ChunkPool::kChunkBytes);
  pool.SetMemtableBytes(4 * kMebi);
  EXPECT_EQ(pool.held_bytes(), 0u);
  EXPECT_EQ(pool.Take(), nullptr);
}

TEST(ChunkPool, PreparesTwoChunksForTheActiveOrNextMemtable) {
  ChunkPool pool(64 * kMebi);
  Arena arena(8, &pool);
  Fill(arena, 10 * kMebi);
  EXPECT_EQ(pool.held_bytes(), 0u);
  pool.Prepare();
  pool.Prepare();
  EXPECT_EQ(pool.held_bytes(), 2 * ChunkPool::kChunkBytes);
  Fill(arena, 5 * kMebi);
  EXPECT_EQ(pool.held_bytes(), 0u);
  Fill(arena, 49 * kMebi);
  pool.Prepare();
  EXPECT_EQ(pool.held_bytes(), 2 * ChunkPool::kChunkBytes);
}

long FaultsSoFar() {
  rusage usage = {};
  getrusage(RUSAGE_THREAD, &usage);
  return usage.ru_minflt;
}

TEST(ChunkPool, WritingToAPreparedChunkCausesNoPageFaults) {
  ChunkPool pool(64 * kMebi);
  std::thread([&pool] { pool.Prepare(); }).join();
  char* const chunk = pool.Take();
  ASSERT_NE(chunk, nullptr);
  const long before = FaultsSoFar();
  std::memset(chunk, 1, ChunkPool::kChunkBytes);
  // Sanitizers also fault in shadow memory.
  EXPECT_LE(FaultsSoFar() - before, kIsSanitized ? 100 : 8);
  ChunkPool::Unmap(chunk);
}

// A writer allocates each new memtable's filter this way.
TEST(Arena, AllocateZeroedDoesNotTouchFreshPages) {
  constexpr std::size_t kBytes = 512 << 10;
  ChunkPool pool(64 * kMebi);
  Arena arena(8, &pool);
  const long before = FaultsSoFar();
  const char* const bytes = arena.AllocateZeroed(kBytes).bytes;
  EXPECT_LE(FaultsSoFar() - before, kIsSanitized ? 100 : 8);
  for (std::size_t at = 0; at < kBytes; ++at) {
    ASSERT_EQ(bytes[at], 0) << at;
  }
}

TEST(Arena, ZeroesReusedMemory) {
  ChunkPool pool(64 * kMebi);
  {
    Arena arena(8, &pool);
    Fill(arena, 30 * kMebi);
  }
  Arena arena(8, &pool);
  for (int i = 0; i < 8; ++i) {  // Covers both a new chunk and a partly used one.
    const char* const bytes = arena.AllocateZeroed(256 << 10).bytes;
    ASSERT_EQ(std::count(bytes, bytes + (256 << 10), 0), 256 << 10) << i;
    Fill(arena, 4096);
  }
  EXPECT_GT(pool.held_bytes(), 0u);
}

// Each chunk that another thread unmaps would stall a writer that is mapping memory.
TEST(ChunkPool, KeepsAllChunksOfLargeRecords) {
  ChunkPool pool(64 * kMebi);
  std::size_t bytes = 0;
  {
    Arena arena(8, &pool);
    arena.AllocateZeroed(512 << 10);
    const std::size_t before = arena.allocated_bytes();
    while (arena.allocated_bytes() < 30 * kMebi) {
      arena.Allocate(100'000);
    }
    bytes = arena.allocated_bytes() - before;
  }
  EXPECT_GE(pool.held_bytes(), bytes - 4096) << "all but the table of chunks";
}

// Otherwise, one in twenty 100 KB records would stall on a huge page fault.
TEST(Arena, PrefaultsOnlyThePagesOfALargeRecord) {
  FIRN_SKIP_IF_PORTABLE("does not prefault");
  FIRN_SKIP_IF_EMULATED("ignores MADV_POPULATE_WRITE");
  constexpr std::size_t kRecord = 100'000;
  constexpr long kPages = kRecord / kPageBytes;
  Arena arena(8);
  while (arena.allocated_bytes() < 16 * kMebi) {
    arena.Allocate(kRecord);
  }
  for (std::size_t record = 0; record < 40; ++record) {
    const long before = FaultsSoFar();
    char* const bytes = arena.Allocate(kRecord).bytes;
    const long made = FaultsSoFar();
    EXPECT_GE(made - before, kPages - 1);
    EXPECT_LE(made - before, 2 * kPages);
    std::memset(bytes, 1, kRecord);
    EXPECT_LE(FaultsSoFar() - made, kIsSanitized ? 100 : 0);
  }
}

// Any thread may destroy a memtable.
TEST(ChunkPool, IsThreadSafe) {
  ChunkPool pool(20 * kMebi);
  std::vector<std::thread> threads;
  threads.reserve(3);
  for (int i = 0; i < 3; ++i) {
    threads.emplace_back([&pool] {
      for (int round = 0; round < 200; ++round) {
        pool.Prepare();
        char* chunk = pool.Take();
        if (chunk == nullptr) {
          chunk = ChunkPool::Map(ChunkPool::Pages::kHuge);
        }
        chunk[round] = 1;
        pool.BeginMemtable();
        pool.Keep(chunk);
        EXPECT_LE(pool.held_bytes(), 20 * kMebi);
      }
    });
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
}

}  // namespace
}  // namespace firn::arena_test
