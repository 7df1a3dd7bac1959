// SPDX-License-Identifier: Apache-2.0
//
// Background work makes progress however a program spreads its writes over time and over runs
// (decisions 11 and 12).
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "db/tree/lanes.h"
#include "engine/cost_meter.h"
#include "engine/engine_testing.h"
#include "engine/similar_values.h"

namespace firn::work_budget_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kRecordBytes = 1'000;

std::string Key(std::uint64_t row) { return std::to_string(10'000'000 + row); }
std::string Record(std::uint64_t row) {
  return SimilarValue(row, kRecordBytes, {.seed = 1, .words = 100});
}

struct Store {
  explicit Store(Options chosen = {}) : options(std::move(chosen)) {
    options.callbacks.event = [this](const Event& event) {
      if (event.text.starts_with("cancelled")) {
        cancellations.push_back(event);
      }
      written += event.bytes;
    };
    test.Open(options).value();
  }

  void Append(std::uint64_t count) {
    for (; count > 0; --count, ++rows) {
      test.Put(Key(rows), Record(rows)).value();
    }
  }
  void Load(std::uint64_t count) {
    Append(count);
    test.engine().Flush().value();
  }
  void Update(std::uint64_t count) {
    for (; count > 0; --count) {
      test.Put(Key(random.Below(rows)), update).value();
    }
  }
  void Ingest(const std::string& key) {
    Database database = test.Handle();
    BulkLoad load = database.BeginBulkLoad().value();
    load.Put(key, "loaded").value();
    load.Finish().value();
  }
  // Calls `action` within each job that begins a table of level 1.
  void OnOutput(std::function<void()> action) {
    test.files().SetHook([this, action = std::move(action)](const Operation& operation) {
      if (operation.kind == OperationKind::kCreate &&
          operation.path.find("L1_") != std::string::npos && !std::exchange(is_in_hook, true)) {
        action();
        is_in_hook = false;
      }
    });
  }
  std::size_t level0_tables() { return test.engine().Levels()[0].tables.size(); }

  Options options;
  std::vector<Event> cancellations;
  std::uint64_t written = 0;
  std::uint64_t rows = 0;
  bool is_in_hook = false;
  const std::string update = Record(0);
  Random random{1};
  TestEngine test;
  CostMeter meter{test};
};

// The parameter says whether the runs call Close. Background tasks run only while a call waits.
class BriefRuns : public testing::TestWithParam<bool> {
 protected:
  static void Restart(Store& store) {
    GetParam() ? store.test.Close().value() : store.test.CrashByKill();
    store.test.Open(store.options).value();
  }
};
INSTANTIATE_TEST_SUITE_P(Closing, BriefRuns, testing::Bool());

TEST_P(BriefRuns, KeepLevel0AndSpaceBoundedAtACostThatFollowsTheirWrites) {
  constexpr std::uint64_t kRuns = 24;
  constexpr std::uint64_t kUpdates = 270;
  for (const std::uint64_t rows : {800u, 8'000u}) {
    SCOPED_TRACE(rows);
    Options options{.compression = Compression::kNone};
    options.level0_tables_max = 4;
    Store store(options);
    store.Append(rows);
    store.test.engine().CompactRange({}).value();
    store.written = 0;
    for (std::uint64_t run = 0; run < kRuns; ++run) {
      Restart(store);
      ASSERT_LE(store.level0_tables(), options.level0_tables_max);
      ASSERT_LE(store.meter.space(), rows * kRecordBytes * 3 / 2 + (3 << 20));
      ASSERT_LE(store.test.memory().List(kTestDirectory).value().size(), 30u);
      store.Update(kUpdates);
    }
    EXPECT_LE(store.written, (1 + 8) * kRuns * kUpdates * kRecordBytes);  // With the flushes.
  }
}

TEST_P(BriefRuns, SettleTheirData) {
  Store store;
  for (int run = 0; run < 9; ++run) {
    store.Append(300);
    Restart(store);
  }
  EXPECT_GT(store.test.dense_files().with_phrases, 0u);
  EXPECT_EQ(store.test.Get(Key(7)).value(), Record(7));
}

TEST_P(BriefRuns, DoNotWaitForTheWorkOfOneLoad) {
  Store store;
  store.Load(3'000);
  const std::uint64_t flushed = store.written;
  Restart(store);
  store.Update(1);
  Restart(store);
  EXPECT_LT(store.written, flushed + 10 * kRecordBytes);
}

TEST_P(BriefRuns, ApplyTheFilterToKeyspaces) {
  Options options;
  options.level0_tables_max = 2;
  options.auto_compaction = false;
  options.callbacks.filter = [](std::string_view keyspace, std::string_view, std::string_view) {
    return FilterVerdict{keyspace == "old" ? FilterVerdict::Action::kDelete
                                           : FilterVerdict::Action::kKeep};
  };
  Store store(options);
  for (int table = 0; table < 6; ++table) {
    store.test.Handle().Keyspace("old").value().Put("key", "value").value();
    store.Load(1);
  }
  store.options.auto_compaction = true;
  Restart(store);
  store.test.Handle().Put("one", "write").value();
  Restart(store);
  EXPECT_EQ(store.test.Handle().Keyspace("old").value().Get("key").value(), std::nullopt);
}

TEST(OptionalWork, BatchesCostWhatTheSameWritesCostEvenly) {
  const auto written_with = [](std::chrono::milliseconds interval) {
    Store store({.compression = Compression::kNone});
    store.Load(2'000);
    store.meter.Run(3s);
    for (auto time = 0ms; time < 21s; time += interval) {
      store.written = time == 9s ? 0 : store.written;  // Three pauses show the rhythm.
      store.Update(60 * static_cast<std::uint64_t>(interval / 100ms));
      store.meter.Run(interval);
    }
    const std::uint64_t written = store.written;
    store.meter.Run(10s);
    EXPECT_LT(store.meter.directory_bytes(), 5u << 20);
    return written;
  };
  EXPECT_EQ(written_with(3s), written_with(100ms));
}

TEST(OptionalWork, Level0SettlesUnderASteadyWriter) {
  for (const bool overlaps : {false, true}) {
    Store store({.wal = false, .table_bytes = 4 << 20});
    store.Load(700);
    if (overlaps) {
      store.Update(2);
      store.test.engine().Flush().value();
    }
    const std::uint64_t flushed = store.meter.space();
    const std::string value(55'000, 'v');
    store.meter.Run(62s, [&] { store.test.Put("hot", value).value(); });
    EXPECT_LT(store.meter.space(), flushed / 2) << overlaps;
  }
}

TEST(OptionalWork, SettlingEndsAlthoughItsOutputMakesTheDiskNearlyFull) {
  Store store;
  store.Load(1'500);
  const std::uint64_t flushed = store.meter.space();
  bool has_begun = false;
  store.OnOutput([&] {
    has_begun = true;
    // Stands for an output that is already on the disk at the next tick.
    store.test.files().LeaveFree(
        kTestDirectory, store.test.files().FreeBytes(kTestDirectory).value() - flushed / 2);
    store.test.scheduler().Advance(200ms);
  });
  for (std::uint64_t free = flushed; !has_begun && free < 20 * flushed; free += flushed / 8) {
    store.test.files().LeaveFree(kTestDirectory, free);
    store.test.engine().SetOptions({}).value();
    store.meter.Run(400ms);
  }
  EXPECT_TRUE(store.cancellations.empty());
  EXPECT_LT(store.meter.space(), flushed / 2);
}

TEST(OptionalWork, SettlingContinuesDuringBulkLoads) {
  Store store;
  store.Load(1'500);
  store.OnOutput([&] {
    store.Ingest("feed");
    store.Ingest(Key(7));
  });
  store.meter.Run(1s);
  EXPECT_TRUE(store.cancellations.empty());
  EXPECT_EQ(store.test.dense_files().with_phrases, 1u);
  EXPECT_EQ(store.test.Get("feed").value(), "loaded");
  EXPECT_EQ(store.test.Get(Key(7)).value(), "loaded");
}

TEST(OptionalWork, CancelledSettlingIsCountedAndBacksOff) {
  Options options;
  options.level0_tables_max = 1;
  Store store(options);
  store.Load(1'100);
  store.OnOutput([&] {
    store.test.scheduler().HoldLane(kCompactionLane, true);
    store.Load(1);
    store.test.scheduler().ReleaseLanes();
  });
  store.meter.Run(6s);
  ASSERT_EQ(store.cancellations.size(), 3u);  // With delays of one and two seconds.
  EXPECT_GT(store.cancellations.front().bytes, 0u);
  const Statistics statistics = store.test.engine().GetStatistics();
  EXPECT_EQ(statistics.flush_bytes_written + statistics.compaction_bytes_written, store.written);
  store.test.files().SetHook(nullptr);
  store.meter.Run(2s);
  EXPECT_EQ(store.test.dense_files().with_phrases, 1u);
}

TEST(OverdueLevel0, RaisesThePriorityOfItsRunningCompaction) {
  Options options{.compression = Compression::kNone};
  options.level0_tables_max = 2;
  options.background_threads = 2;
  Store store(options);
  store.test.scheduler().HoldLane(kCompactionLane, true);
  store.Load(1'500);
  store.Update(2);
  store.test.engine().Flush().value();
  store.test.scheduler().ReleaseLanes();
  std::string output;
  unsigned overdue_tasks = 0;
  store.test.files().SetHook([&](const Operation& operation) {
    if (output.empty() && operation.path.find("L1_") != std::string::npos) {
      output = operation.path;
      store.Load(1);
    } else if (operation.path == output && operation.kind == OperationKind::kSync) {
      overdue_tasks = store.test.scheduler().MostAtOnce(kOverdueLane);
    }
  });
  store.test.scheduler().RunUntilIdle();
  store.test.files().SetHook(nullptr);
  EXPECT_EQ(overdue_tasks, 1u);
  EXPECT_EQ(store.test.Get(Key(1'499)).value(), Record(1'499));
}

}  // namespace
}  // namespace firn::work_budget_test
