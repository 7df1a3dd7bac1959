// SPDX-License-Identifier: Apache-2.0
//
// What the engine keeps in its cache, and how much memory it gives it.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>

#include "base/page.h"
#include "db/engine_core.h"
#include "engine/engine_testing.h"
#include "format/blob_reference.h"

namespace firn::cache_use_test {
namespace {

class CacheUse : public testing::Test {
 protected:
  void Open(std::size_t budget_bytes) {
    options_.memory_budget_bytes = budget_bytes;
    options_.memtable_bytes = budget_bytes / 4;
    options_.auto_compaction = false;
    test_.Open(options_).value();
  }
  Engine& engine() { return test_.engine(); }
  const BlockCache& cache() { return *engine().core().state.memory->cache(); }

  static std::string Key(std::uint64_t row) { return std::to_string(1'000'000 + row); }
  static std::string Value(std::uint64_t row, std::size_t bytes) {
    std::string value;
    while (value.size() < bytes) {
      value.append(Key(row + value.size())).append(100, 'v');
    }
    return value.substr(0, bytes);
  }
  void PutAndFlush(std::uint64_t rows, std::size_t bytes) {
    for (std::uint64_t row = 0; row < rows; ++row) {
      test_.Put(Key(row), Value(row, bytes)).value();
    }
    engine().Flush().value();
  }
  std::uint64_t MissesOfGets(std::uint64_t first, std::uint64_t end, std::size_t bytes) {
    const std::uint64_t before = engine().GetStatistics().cache_misses;
    for (std::uint64_t row = first; row < end; ++row) {
      EXPECT_TRUE(test_.Get(Key(row)).value() == Value(row, bytes)) << row;
    }
    return engine().GetStatistics().cache_misses - before;
  }

  Options options_;
  TestEngine test_;
};

TEST_F(CacheUse, ReadsGetTheMemoryThatMemtablesDoNotUse) {
  options_.wal = false;  // No background task follows the writer.
  options_.block_bytes = 2 * SystemPageBytes();
  Open(256 << 20);
  const std::size_t idle = cache().capacity();
  EXPECT_GT(idle, 210u << 20);
  for (std::uint64_t row = 0; row < 200; ++row) {
    test_.Put(Key(row), std::string(100'000, 'v')).value();
    ASSERT_LT(cache().capacity() + engine().GetStatistics().memtable_bytes, 225u << 20);
  }
  engine().Flush().value();
  for (int tick = 0; tick < 10; ++tick) {
    test_.scheduler().Advance(std::chrono::milliseconds(100));
    test_.scheduler().RunUntilIdle();
  }
  EXPECT_GT(cache().capacity(), 210u << 20);
}

TEST_F(CacheUse, AScanOfMoreThanFitsKeepsHotValues) {
  Open(4 << 20);
  PutAndFlush(1500, 5000);
  MissesOfGets(0, 50, 5000);
  Iterator all = engine().NewIterator({});
  for (all.SeekToFirst(); all.valid(); all.Next()) {
  }
  EXPECT_EQ(MissesOfGets(0, 50, 5000), 0u);
}

TEST_F(CacheUse, AFullCacheFollowsANewWorkingSet) {
  Open(16 << 20);
  PutAndFlush(2000, 5000);
  MissesOfGets(0, 1500, 5000);
  const std::uint64_t end = 1500 + cache().capacity() / 5000 / 2;
  for (int pass = 0; pass < 10; ++pass) {
    MissesOfGets(1500, end, 5000);
  }
  EXPECT_EQ(MissesOfGets(1500, end, 5000), 0u);
}

TEST_F(CacheUse, SmallValuesDisplaceLargeOnes) {
  Open(16 << 20);
  PutAndFlush(400, 5000);
  PutAndFlush(100, 100'000);
  MissesOfGets(0, 100, 100'000);
  for (int pass = 0; pass < 10; ++pass) {
    MissesOfGets(100, 250, 5000);
  }
  EXPECT_EQ(MissesOfGets(100, 250, 5000), 0u);
}

TEST_F(CacheUse, AValueOfSeveralChunksIsSharedByItsReaders) {
  Open(64 << 20);
  for (const std::size_t bytes : {kBlobChunkBytes + 1, 2 * kBlobChunkBytes, std::size_t{999'999}}) {
    PutAndFlush(2, bytes);
    const PinnedValue first = *engine().GetPinned(Key(0), {}).value();
    EXPECT_TRUE(first.view() == Value(0, bytes));
    EXPECT_TRUE(engine().GetPinned(Key(0), {}).value()->view().data() == first.view().data());
    Iterator all = engine().NewIterator({});
    all.SeekToFirst();
    EXPECT_TRUE(all.value().data() == first.view().data());
    engine().Verify().value();
    engine().CompactRange({}).value();
    MissesOfGets(0, 2, bytes);
  }
}

TEST_F(CacheUse, NewTablesAreCachedOnlyForADatabaseThatIsRead) {
  Open(64 << 20);
  PutAndFlush(3000, 200);
  EXPECT_GT(MissesOfGets(0, 3000, 200), 50u);
  PutAndFlush(3000, 200);
  EXPECT_EQ(MissesOfGets(0, 3000, 200), 0u);
  engine().CompactRange({}).value();
  EXPECT_EQ(MissesOfGets(0, 3000, 200), 0u);
  PutAndFlush(100, 9000);
  EXPECT_EQ(MissesOfGets(0, 100, 9000), 100u) << "no separated value had been read";
  for (int pass = 0; pass < 10; ++pass) {
    MissesOfGets(0, 100, 9000);
  }
  PutAndFlush(100, 9000);
  EXPECT_EQ(MissesOfGets(0, 100, 9000), 0u);
  PutAndFlush(2, 300'000);
  MissesOfGets(0, 2, 300'000);
  EXPECT_EQ(MissesOfGets(0, 2, 300'000), 0u);
}

}  // namespace
}  // namespace firn::cache_use_test
