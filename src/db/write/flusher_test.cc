// SPDX-License-Identifier: Apache-2.0
#include "db/write/flusher.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "engine/engine_testing.h"
#include "memtable/arena.h"

namespace firn::flusher_test {
namespace {

// Uses memtables large enough that most chunks are pooled, and records too large for prefaulting.
class FlushOfLargeRecords : public testing::Test {
 protected:
  static constexpr std::size_t kMemtableBytes = std::size_t{40} << 20;

  FlushOfLargeRecords() {
    Options options;
    options.memtable_bytes = kMemtableBytes;
    engine_.Open(options).value();
    engine_.scheduler().RunUntilIdle();
  }

  void Put() { engine_.Put(std::to_string(++last_), value_).value(); }
  // Writes until a memtable is frozen.
  void Fill() {
    for (std::size_t written = 0; written < kMemtableBytes + value_.size();
         written += value_.size()) {
      Put();
    }
  }
  std::size_t held_bytes() { return engine_.engine().core().state.memory->spare_chunk_bytes(); }

  TestEngine engine_;

 private:
  const std::string value_ = std::string(4 * Arena::kSmallPagedBytesMin, 'v');
  int last_ = 0;
};

TEST_F(FlushOfLargeRecords, ReleasesMemoryWhenIdle) {
  Fill();
  engine_.scheduler().RunUntilIdle();
  EXPECT_EQ(engine_.engine().GetStatistics().flushes, 1u);
  EXPECT_EQ(held_bytes(), 0u);
}

TEST_F(FlushOfLargeRecords, KeepsMemoryWhileWritesContinue) {
  Fill();
  engine_.files().SetHook([this](const Operation& operation) {
    if (operation.kind == OperationKind::kSync && operation.path.ends_with(".sst")) {
      Put();
    }
  });
  engine_.scheduler().RunUntilIdle();
  engine_.files().SetHook(nullptr);
  EXPECT_EQ(engine_.engine().GetStatistics().flushes, 1u);
  EXPECT_GT(held_bytes(), kMemtableBytes / 4);
}

// Two memtables that wait to be flushed.
class FlushOfTwo : public testing::Test {
 protected:
  static constexpr int kFirst = 1'000;  // Equal-length keys ascend, so each flush makes one table.

  FlushOfTwo() {
    Options options = SmallOptions();
    options.auto_compaction = false;
    engine_.Open(options).value();
    while (frozen() < 2) {
      engine_.Put(std::to_string(++last_), std::string(100, 'v')).value();
    }
  }
  ~FlushOfTwo() override { engine_.files().SetHook(nullptr); }

  // Runs `action` once, just before the first table is synced.
  void AsTheFirstIsSynced(std::function<void()> action) {
    engine_.files().SetHook([this, action = std::move(action)](const Operation& operation) {
      if (operation.kind == OperationKind::kSync && operation.path.ends_with(".sst") &&
          !std::exchange(did_, true)) {
        action();
      }
    });
  }
  std::size_t frozen() {
    return engine_.engine().CurrentViewReference()->frozen_newest_first.size();
  }
  std::size_t table_files() {
    const std::vector<std::string> names = engine_.memory().List(kTestDirectory).value();
    return static_cast<std::size_t>(
        std::ranges::count_if(names, [](const auto& name) { return name.ends_with(".sst"); }));
  }
  void ExpectBothFlushed() {
    EXPECT_EQ(frozen(), 0u);
    EXPECT_EQ(table_files(), 2u);
    EXPECT_EQ(engine_.engine().GetStatistics().flushes, 2u);
    for (int i = kFirst; i <= last_; ++i) {
      EXPECT_TRUE(engine_.Get(std::to_string(i)).value()) << i;
    }
    engine_.engine().Verify().value();
  }

  TestEngine engine_;

 private:
  int last_ = kFirst - 1;
  bool did_ = false;
};

TEST_F(FlushOfTwo, WritesTheSecondWhileTheFirstIsSynced) {
  std::size_t files = 0;
  AsTheFirstIsSynced([&] {
    engine_.scheduler().RunUntilIdle();
    files = table_files();
    EXPECT_EQ(frozen(), 2u);
  });
  engine_.scheduler().RunUntilIdle();
  EXPECT_EQ(files, 2u);
  ExpectBothFlushed();
}

TEST_F(FlushOfTwo, RetriesBothWhenFirstRunsOutOfSpace) {
  engine_.files().Plant(
      {.kind = OperationKind::kSync, .name_part = ".sst", .code = ErrorCode::kNoSpace});
  AsTheFirstIsSynced([&] { engine_.scheduler().RunUntilIdle(); });
  engine_.scheduler().RunUntilIdle();
  EXPECT_EQ(engine_.files().faults_hit(), 1u);
  EXPECT_EQ(frozen(), 2u);
  EXPECT_EQ(table_files(), 0u);
  engine_.scheduler().Advance(std::chrono::seconds(1));
  engine_.scheduler().RunUntilIdle();
  ExpectBothFlushed();
}

TEST_F(FlushOfTwo, RetriesSecondOnceFirstSucceeds) {
  engine_.files().Plant(
      {.kind = OperationKind::kCreate, .name_part = ".sst", .nth = 2, .code = ErrorCode::kNoSpace});
  AsTheFirstIsSynced([&] {
    engine_.scheduler().RunUntilIdle();
    EXPECT_EQ(engine_.files().faults_hit(), 1u);
  });
  engine_.scheduler().RunUntilIdle();  // No timer fires.
  ExpectBothFlushed();
}

TEST_F(FlushOfTwo, InstallsNeitherWhenFirstSyncFails) {
  engine_.files().Plant({.kind = OperationKind::kSync, .name_part = ".sst"});
  AsTheFirstIsSynced([&] { engine_.scheduler().RunUntilIdle(); });
  engine_.scheduler().RunUntilIdle();
  EXPECT_EQ(engine_.Put("key", "value").error().code, ErrorCode::kReadOnly);
  EXPECT_EQ(frozen(), 2u);
  EXPECT_EQ(engine_.engine().GetStatistics().flushes, 0u);
  EXPECT_TRUE(engine_.Get(std::to_string(kFirst)).value());
}

// Flushes and compactions both remove the empty tables that explicit flushes leave, without
// coordinating.
TEST(Flusher, MayRemoveSameEmptyTablesAsCompaction) {
  TestEngine engine;
  Options options;
  options.auto_compaction = false;
  engine.Open(options).value();
  for (int table = 0; table < 2; ++table) {
    engine.Put("key", "value").value();
    engine.engine().Flush().value();
  }
  engine.engine().Flush().value();
  bool is_first = true;
  engine.files().SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kCreate && std::exchange(is_first, false)) {
      for (int flush = 0; flush < 12; ++flush) {
        engine.engine().Flush().value();
      }
    }
  });
  EXPECT_TRUE(engine.engine().CompactLevel(0).has_value());
  engine.files().SetHook(nullptr);
  EXPECT_FALSE(is_first);
  EXPECT_TRUE(engine.Put("key", "and goes on").has_value());
  engine.Close().value();
}

}  // namespace
}  // namespace firn::flusher_test
