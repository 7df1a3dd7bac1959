// SPDX-License-Identifier: Apache-2.0
//
// What long keys, range deletes and long-lived iterators cost on the simulated environment, at one
// and at ten times the size. memory_budget_test.cc measures resident memory.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/cost_meter.h"
#include "engine/engine_testing.h"
#include "engine/script_runner.h"

namespace firn::memory_cost_test {
namespace {

using std::chrono_literals::operator""s;

std::string Row(std::uint64_t number) { return "row/" + std::to_string(1'000'000 + number); }

void DeleteRange(TestEngine& engine, const std::string& lower, const std::string& upper) {
  WriteBatch batch;
  batch.DeleteRange(lower, upper);
  engine.Write(batch).value();
}

RangeSet TombstonesOf(TestEngine& engine) {
  return engine.engine().CurrentViewReference()->version->range_tombstones();
}

void LoadRows(TestEngine& engine, std::uint64_t count) {
  for (std::uint64_t i = 0; i < count; ++i) {
    engine.Put(Row(i), "value").value();
  }
  engine.engine().CompactRange({}).value();
}

TEST(MemoryCost, LongKeysWithACommonPrefixShareBlocks) {
  constexpr std::size_t kKeyBytes = 16'000;
  const auto key = [](std::uint64_t i) {
    return std::string(kKeyBytes, static_cast<char>('a' + i % 3)) + Row(i);
  };
  for (const std::uint64_t count : {100U, 1'000U}) {
    Options options;
    options.memory_budget_bytes = 8 << 20;
    options.memtable_bytes = 2 << 20;
    options.compression = Compression::kNone;
    TestEngine engine;
    engine.Open(options).value();
    for (std::uint64_t i = 0; i < count; ++i) {
      engine.Put(key(i), Row(i)).value();
    }
    engine.engine().CompactRange({}).value();
    CostMeter cost(engine);
    EXPECT_LT(cost.space(), count * kKeyBytes / 10);
    for (std::uint64_t i = 0; i < count; i += count / 10) {
      cost.Reset();
      EXPECT_EQ(engine.Get(key(i)).value(), Row(i));
      EXPECT_LT(cost.read(), 12 * kKeyBytes);
    }
  }
}

// The writer holds the index until the table is complete.
TEST(MemoryCost, LongSeparatorsEndACompactionOutput) {
  Options options;
  options.memory_budget_bytes = 1 << 20;
  options.memtable_bytes = 256 << 10;
  TestEngine engine;
  engine.Open(options).value();
  for (std::uint64_t i = 0; i < 300; ++i) {
    engine.Put(std::string(8'000, 'k') + Row(i * 7 % 300), "").value();
  }
  engine.engine().CompactRange({}).value();
  engine.engine().CurrentViewReference()->version->ForEachTable([](int, const TableMeta& table) {
    EXPECT_LE(table.properties.block_count * 8'000, 2 * (1 << 20) / 32);
  });
}

TEST(MemoryCost, StatisticsIncludeMemtablesThatIteratorsPin) {
  for (const std::size_t count : {2U, 20U}) {
    Options options = SmallOptions();
    options.memtable_bytes = 256 << 10;
    TestEngine engine;
    engine.Open(options).value();
    const std::uint64_t empty = engine.engine().GetStatistics().memtable_bytes;
    std::vector<Iterator> iterators;
    for (std::size_t i = 0; i < count; ++i) {
      for (std::uint64_t row = 0; row < 100; ++row) {
        engine.Put(Row(row), std::string(500, 'v')).value();
      }
      iterators.push_back(engine.engine().NewIterator({}));
      engine.engine().Flush().value();
    }
    CostMeter(engine).Run(1s);
    EXPECT_GE(engine.engine().GetStatistics().memtable_bytes, empty + count * 50'000);
    iterators.clear();
    EXPECT_EQ(engine.engine().GetStatistics().memtable_bytes, empty);
  }
}

TEST(MemoryCost, StatisticsIncludeRangeTombstonesUntilTheirLastReaderEnds) {
  Options options = SmallOptions();
  options.auto_compaction = false;
  TestEngine engine;
  engine.Open(options).value();
  const std::uint64_t empty = engine.engine().GetStatistics().memtable_bytes;
  const auto reported = [&] {
    CostMeter(engine).Run(1s);
    return engine.engine().GetStatistics().memtable_bytes - empty;
  };
  LoadRows(engine, 600);
  for (std::uint64_t i = 0; i < 600; i += 2) {
    DeleteRange(engine, Row(i), Row(i + 1));
  }
  engine.engine().Flush().value();
  const std::size_t bytes = TombstonesOf(engine).memory_bytes();
  EXPECT_GE(bytes, 300 * 2 * Row(0).size());
  EXPECT_EQ(reported(), bytes);
  engine.Close().value();
  engine.Open(options).value();
  EXPECT_NEAR(static_cast<double>(reported()), static_cast<double>(bytes), 1'000);
  std::optional<Iterator> iterator = engine.engine().NewIterator({});
  engine.engine().CompactRange({}).value();
  EXPECT_TRUE(TombstonesOf(engine).empty());
  EXPECT_GE(reported(), bytes - 1'000);
  iterator.reset();
  EXPECT_EQ(reported(), 0u);
}

// The writer never rests, and background work runs only while it waits.
TEST(MemoryCost, RangeTombstonesStayWithinTheirShareUnderLoad) {
  std::vector<std::uint64_t> written_each;
  for (const std::uint64_t count : {1'000U, 10'000U}) {
    Options options;
    options.memory_budget_bytes = 1 << 20;
    options.memtable_bytes = 128 << 10;
    TestEngine engine;
    engine.Open(options).value();
    LoadRows(engine, 2 * count);
    CostMeter cost(engine);
    std::size_t peak = 0;
    for (std::uint64_t i = 0; i < count; ++i) {
      const std::uint64_t row = 2 * (i * 7919 % count);
      DeleteRange(engine, Row(row), Row(row) + "/");
      peak = std::max(peak, TombstonesOf(engine).memory_bytes());
    }
    EXPECT_LE(peak, options.memory_budget_bytes / 6);
    cost.Run(5s);
    EXPECT_TRUE(TombstonesOf(engine).empty());
    written_each.push_back(cost.written() / count);
    EXPECT_EQ(ReadAll(engine.engine()).value().size(), count);
  }
  EXPECT_LE(written_each[1], 3 * written_each[0]);
}

// Returns the delay of the last of so many range deletes that they take twice their share.
std::chrono::nanoseconds DelayOfRangeDelete(bool holds_snapshot) {
  Options options;
  options.memory_budget_bytes = 1 << 20;
  options.memtable_bytes = 256 << 10;
  TestEngine engine;
  engine.Open(options).value();
  LoadRows(engine, 4'000);
  std::optional<Snapshot> snapshot = engine.engine().TakeSnapshot();
  for (std::uint64_t row = 0; row < 4'000; ++row) {
    DeleteRange(engine, Row(row) + "/", Row(row) + "0");
  }
  engine.engine().Flush().value();
  engine.scheduler().RunUntilIdle();
  EXPECT_GT(TombstonesOf(engine).memory_bytes(), options.memory_budget_bytes / 8);
  if (!holds_snapshot) {
    snapshot.reset();
    engine.scheduler().Advance(1s);  // The compactor notices, but does not run yet.
  }
  const std::chrono::nanoseconds before = engine.engine().GetStatistics().delay_debt;
  engine.Put("other", "write").value();
  EXPECT_EQ(engine.engine().GetStatistics().delay_debt, before);
  DeleteRange(engine, Row(0), Row(1));
  return engine.engine().GetStatistics().delay_debt - before;
}

TEST(MemoryCost, RangeDeletesAreThrottledOnlyIfCompactionsCanHelp) {
  EXPECT_GT(DelayOfRangeDelete(false).count(), 0);
  EXPECT_EQ(DelayOfRangeDelete(true).count(), 0);
}

TEST(MemoryCost, AcknowledgingAQueueByRangeCausesFewFlushes) {
  for (const bool holds_snapshot : {false, true}) {
    for (const std::uint64_t rounds : {200U, 2'000U}) {
      TestEngine engine;
      engine.Open(Options()).value();
      LoadRows(engine, 40);
      const std::optional<Snapshot> snapshot =
          holds_snapshot ? std::optional(engine.engine().TakeSnapshot()) : std::nullopt;
      const std::uint64_t before = engine.engine().GetStatistics().flushes;
      CostMeter cost(engine);
      for (std::uint64_t next = 40; next < 40 + rounds; ++next) {
        engine.Put(Row(next), std::string(200, 'm')).value();
        DeleteRange(engine, Row(0), Row(next - 39));
        cost.Run(std::chrono::milliseconds(next % 10 == 0 ? 100 : 0));
      }
      EXPECT_LE(engine.engine().GetStatistics().flushes - before, 2u);
      EXPECT_EQ(ReadAll(engine.engine()).value().size(), 40u);
    }
  }
}

// They are written in several pieces, first as an edit and then as the start of a manifest.
TEST(MemoryCost, ManyRangeTombstonesSurviveReopening) {
  Options options;
  options.auto_compaction = false;
  TestEngine engine;
  engine.Open(options).value();
  LoadRows(engine, 1'000);
  for (std::uint64_t row = 0; row < 1'000; row += 2) {
    DeleteRange(engine, Row(row), Row(row) + std::string(1'000, '/'));
  }
  for (int opens = 0; opens < 2; ++opens) {
    engine.engine().Flush().value();
    engine.Close().value();
    engine.Open(options).value();
    EXPECT_EQ(ReadAll(engine.engine()).value().size(), 500u);
  }
}

TEST(MemoryCost, RangeDeletesAmongSnapshotsTakeFewSearches) {
  for (const std::uint64_t count : {100U, 1'000U}) {
    TestEngine engine;
    engine.Open(SmallOptions()).value();
    LoadRows(engine, count + 1);
    std::vector<Snapshot> snapshots;
    for (std::uint64_t i = 0; i < count; ++i) {
      snapshots.push_back(engine.engine().TakeSnapshot());
      DeleteRange(engine, Row(0), Row(i + 1));
    }
    engine.engine().Flush().value();
    EXPECT_LE(TombstonesOf(engine).searches_max(), 13);
    EXPECT_LE(TombstonesOf(engine).memory_bytes(), 50 * count);
    for (std::uint64_t i = 1; i < count; ++i) {
      const ReadOptions then{.snapshot = &snapshots[i]};
      ASSERT_EQ(engine.Get(Row(i - 1), then).value(), std::nullopt);
      ASSERT_EQ(engine.Get(Row(i), then).value(), "value");
    }
  }
}

}  // namespace
}  // namespace firn::memory_cost_test
