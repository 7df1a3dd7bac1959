// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <string>

#include "db/engine_core.h"
#include "engine/engine_testing.h"
#include "memtable/arena.h"

namespace firn::prepared_memory_test {
namespace {

// A small database prefaults nothing. Sustained writes trigger prefaulting for each part of the
// log.
TEST(PreparedMemory, IsRequestedUnderSustainedWrites) {
  TestEngine engine;
  Options options;
  options.memtable_bytes = 16 << 20;
  engine.Open(options).value();
  auto write = [&](std::uint64_t bytes) {
    for (std::uint64_t i = 0; i < bytes >> 10; ++i) {
      engine.Put(std::to_string(i), std::string(1 << 10, 'v')).value();
    }
  };
  auto prepared_bytes = [&engine] {
    engine.scheduler().RunUntilIdle();
    return engine.engine().core().state.memory->spare_chunk_bytes();
  };
  write(LogFile::kPartBytes / 8);
  EXPECT_EQ(prepared_bytes(), 0u);
  write(LogFile::kPartBytes / 2);
  EXPECT_EQ(prepared_bytes(), ChunkPool::kChunkBytes);
  while (engine.engine().core().state.memory->spare_chunk_bytes() > 0) {
    write(LogFile::kPartBytes / 8);
  }
  write(LogFile::kPartBytes);
  EXPECT_EQ(prepared_bytes(), ChunkPool::kChunkBytes) << "and the next";
  engine.Close().value();
}

TEST(PreparedMemory, IsSkippedForLargeRecords) {
  TestEngine engine;
  Options options;
  options.memtable_bytes = 16 << 20;
  engine.Open(options).value();
  engine.scheduler().RunUntilIdle();
  const std::string value(Arena::kSmallPagedBytesMin, 'v');
  for (int i = 0; i < 60; ++i) {
    engine.Put(std::to_string(i), value).value();
  }
  engine.scheduler().RunUntilIdle();
  EXPECT_EQ(engine.engine().core().state.memory->spare_chunk_bytes(), 0u);
  engine.Close().value();
}

// Otherwise the writer would have to evict blocks.
TEST(PreparedMemory, CacheShrinksAheadOfTheMemtable) {
  TestEngine engine;
  Options options;
  options.memtable_bytes = 32 << 20;
  engine.Open(options).value();
  const BlockCache& cache = *engine.engine().core().state.memory->cache();
  engine.scheduler().RunUntilIdle();
  const std::size_t before = cache.capacity();
  for (int i = 0; i < 24 << 10; ++i) {
    const std::size_t capacity = cache.capacity();
    engine.Put(std::to_string(i), std::string(1 << 10, 'v')).value();
    ASSERT_EQ(cache.capacity(), capacity);
    engine.scheduler().RunUntilIdle();
  }
  EXPECT_EQ(engine.engine().GetStatistics().flushes, 0u);
  EXPECT_LE(cache.capacity(), before - (24 << 20));
  engine.Close().value();
}

// Prefaulting stops even if an iterator outlives the database and keeps filling the cache.
TEST(PreparedMemory, IsRequestedByGrowingCacheUntilClose) {
  TestEngine engine;
  Options options;
  options.memtable_bytes = 64 << 20;
  options.wal = false;
  engine.Open(options).value();
  constexpr int kEntries = 48;
  for (int i = 0; i < kEntries; ++i) {
    engine.Put(std::to_string(100 + i), std::string(1 << 20, 'v')).value();
  }
  engine.engine().Flush().value();
  engine.scheduler().RunUntilIdle();
  for (int i = 0; i < kEntries / 4; ++i) {
    engine.Get(std::to_string(100 + i)).value();
  }
  EXPECT_EQ(engine.scheduler().pending(), 0u);
  for (int i = kEntries / 4; i < kEntries / 2; ++i) {
    engine.Get(std::to_string(100 + i)).value();
  }
  EXPECT_EQ(engine.scheduler().pending(), 1u);
  Iterator rest = engine.engine().NewIterator({});
  const auto cache = engine.engine().core().state.memory->cache();
  engine.Close().value();
  const std::size_t used_bytes = cache->used_bytes();
  for (rest.SeekToFirst(); rest.valid(); rest.Next()) {
  }
  EXPECT_GT(cache->used_bytes(), used_bytes);
  EXPECT_EQ(engine.scheduler().pending(), 0u);
}

}  // namespace
}  // namespace firn::prepared_memory_test
