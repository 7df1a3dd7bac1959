// SPDX-License-Identifier: Apache-2.0
//
// Background work makes progress however a program spreads its writes over time and over runs
// (decisions 11 and 12).
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <latch>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "db/compaction/catch_up.h"
#include "db/engine_core.h"
#include "db/tree/lanes.h"
#include "engine/archive/archive_testing.h"
#include "engine/cost_meter.h"
#include "engine/engine_testing.h"
#include "engine/similar_values.h"
#include "firn/resources.h"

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
  // Leaves a table that does not compress, ahead of all rows.
  void LoadNoise(std::uint64_t count) {
    for (std::uint64_t row = 0; row < count; ++row) {
      test.Put("0" + Key(row), archive_testing::NoiseOf(random.Next(), 500)).value();
    }
    test.engine().Flush().value();
  }
  // The next run finds level 0 at three times its limit.
  void NeglectLevel0() {
    test.engine().SetOptions({.auto_compaction = false}).value();
    options.level0_tables_max = 2;
    for (int table = 0; table < 6; ++table) {
      test.Put("overlap", "value").value();
      Load(1);
    }
  }
  void Reopen() {
    test.Close().value();
    test.Open(options).value();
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

TEST_P(BriefRuns, ShareALargeCompaction) {
  Store store({.compression = Compression::kNone});
  store.Append(50'000);
  store.test.engine().CompactRange({}).value();
  store.test.engine().SetOptions({.auto_compaction = false}).value();
  store.options.level0_tables_max = 2;
  store.options.level1_bytes_max = 1 << 30;
  for (int table = 0; table < 6; ++table) {
    store.Update(100);
    store.test.engine().Flush().value();
  }
  int runs = 0;
  for (; store.level0_tables() > 0 && runs < 10; ++runs) {
    if (!GetParam()) {
      store.test.CrashByKill();
    }
    store.written = 0;
    GetParam() ? store.Reopen() : store.test.Open(store.options).value();
    EXPECT_LE(store.written, 21u << 20);
    store.Update(1);
  }
  EXPECT_GE(runs, 3);
  EXPECT_LE(runs, 5);
}

TEST_P(BriefRuns, GoAroundATableThatEachFindsDamagedAnew) {
  Store store({.compression = Compression::kNone});
  store.options.level1_bytes_max = 1 << 30;
  store.Reopen();
  store.Append(100);
  store.test.engine().CompactRange({}).value();
  const std::string damaged = store.test.engine().Levels()[1].tables[0].name;
  store.NeglectLevel0();
  store.Update(1);
  store.Load(1);
  store.test.Close().value();
  store.test.memory().SetContent(JoinPath(kTestDirectory, damaged), "no table");
  store.test.Open(store.options).value();
  store.test.Put("overlap", "newer").value();
  store.options.auto_compaction = !GetParam();
  Restart(store);
  EXPECT_LE(store.level0_tables(), 1u);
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
  store.meter.Run(1s);
  EXPECT_EQ(store.test.Handle().Keyspace("old").value().Get("key").value(), std::nullopt);
}

TEST_P(BriefRuns, AwaitNoCompactionThatCallsTheProgram) {
  int calls = 0;
  Store store;
  store.NeglectLevel0();
  store.options.callbacks.filter = [&calls](auto, std::string_view key, auto) {
    ++calls;
    return key == "overlap" ? FilterVerdict{FilterVerdict::Action::kDelete} : FilterVerdict{};
  };
  Restart(store);
  store.Update(1);
  Restart(store);
  EXPECT_EQ(store.level0_tables(), 0u);
  EXPECT_EQ(calls, 0);
  store.meter.Run(5s);
  EXPECT_EQ(store.test.Get("overlap").value(), std::nullopt) << "the filter was only postponed";
  calls = 0;
  store.meter.Run(5s);
  EXPECT_EQ(calls, 0);
}

TEST_P(BriefRuns, KeepLevel0BoundedWithoutCallingTheMergeOperator) {
  int calls = 0;
  Options options;
  options.level0_tables_max = 2;
  options.callbacks.merge = [&calls](auto, auto value, std::string_view operand) {
    ++calls;
    return std::string(value.value_or("")).append(operand);
  };
  Store store(options);
  std::string expected;
  for (char operand = 'a'; operand <= (GetParam() ? 'f' : 'z'); ++operand) {
    store.test.Handle().Merge("list", {&operand, 1}).value();
    expected += operand;
    if (GetParam()) {
      store.Append(270);  // Makes Close flush.
    } else {              // The flush of a later open could apply this operand.
      store.test.Put("pair", "a").value();
      store.test.Handle().Merge("pair", "b").value();
    }
    Restart(store);
    ASSERT_LE(store.level0_tables(), options.level0_tables_max);
  }
  EXPECT_EQ(calls, 0);
  EXPECT_EQ(store.test.Get("list").value(), expected);
}

TEST_P(BriefRuns, KeepLevel0BoundedAboveColdTablesAndDownloadOnlyInClose) {
  using archive_testing::NoiseOf;
  archive_testing::TestArchive writer;
  writer.options = {};
  writer.options.level0_tables_max = 1;
  writer.options.level1_bytes_max = 1 << 30;  // The cold table stays in the way of level 0.
  writer.setup.options.local_bytes_max = 1 << 20;
  writer.Open().value();
  archive_testing::Content expected;
  const auto put = [&](std::uint64_t row, std::size_t bytes) {
    writer.database.Put(Key(row), expected[Key(row)] = NoiseOf(row, bytes)).value();
  };
  const auto flush = [&writer] {
    writer.database.SetOptions({.auto_compaction = false}).value();
    writer.database.Flush().value();
  };
  for (std::uint64_t row = 0; row < 1'000; ++row) {
    put(row, 1'000);
  }
  writer.database.CompactRange().value();
  put(0, 1'000'000);  // A local table will refer to this cold value.
  flush();
  writer.Run(10s);
  ASSERT_GT(writer.Status().cold_bytes, 2'000'000u);
  writer.options.auto_compaction = false;
  for (std::uint64_t run = 1; run <= 12; ++run) {
    writer.database.Append(Key(0), "+").value();
    expected[Key(0)] += "+";
    put(run, 1'000);
    flush();
    writer.database.SetOptions({.auto_compaction = GetParam()}).value();
    int downloads = 0;
    const auto count_downloads = [&downloads](StoreRequest request, std::string_view name) {
      downloads += request == StoreRequest::kGet && name.starts_with(kTablesPrefix) ? 1 : 0;
      return StoreFault::kNone;
    };
    GetParam() ? writer.Close().value() : writer.Kill();
    writer.store->SetHook(count_downloads);
    writer.options.auto_compaction = !GetParam();
    writer.scheduler->HoldLane(kCompactionLane, true);
    writer.Open().value();
    writer.scheduler->ReleaseLanes();
    writer.store->SetHook(nullptr);
    ASSERT_EQ(downloads, 0) << run;
    ASSERT_LE(writer.database.Levels()[0].tables.size(), 4u) << run;
  }
  EXPECT_TRUE(archive_testing::ContentOf(writer.database).value() == expected);
}

TEST_P(BriefRuns, FreeWhatTheyDelete) {
  for (const bool by_range : {false, true}) {
    Store store({.compression = Compression::kNone});
    store.Append(1'500);
    store.test.engine().CompactRange({}).value();
    store.Reopen();
    const std::uint64_t loaded = store.meter.space();
    for (std::uint64_t row = 0; row < 1'400; ++row) {
      (by_range ? store.test.Handle().DeleteRange(Key(row), Key(row + 1))
                : store.test.Handle().Delete(Key(row)))
          .value();
      if (row % 100 == 99) {
        Restart(store);
      }
    }
    EXPECT_LT(store.meter.space(), loaded / 2) << by_range;
    EXPECT_EQ(store.test.Get(Key(1'400)).value(), Record(1'400));
  }
}

TEST(BriefClose, FlushesDeletesThatFreeMuchOrRelieveAFullDisk) {
  for (const bool is_full : {false, true}) {
    Store store({.compression = Compression::kNone});
    store.Append(1'500);
    store.test.engine().CompactRange({}).value();
    const std::uint64_t loaded = store.meter.space();
    store.Reopen();
    if (is_full) {
      store.test.files().LeaveFree(kTestDirectory, loaded * 9 / 10);  // Besides the reserve files.
      store.meter.Run(200ms);
      ASSERT_FALSE(store.test.Handle().Put("a", store.update));
    }
    store.test.Handle().DeleteRange(Key(0), Key(is_full ? 600 : 1'400)).value();
    store.Reopen();
    EXPECT_LT(store.meter.space(), loaded * 3 / 4) << is_full;
  }
}

TEST(BriefClose, FreesExpiredData) {
  Store store({.compression = Compression::kNone});
  for (std::uint64_t row = 0; row < 500; ++row) {
    store.test.Handle().Put(Key(row), store.update, {.expire_after = 1min}).value();
  }
  store.test.Close().value();
  store.test.scheduler().Advance(2min);
  store.test.Open(store.options).value();
  store.Reopen();
  EXPECT_LT(store.meter.space(), 10 * kRecordBytes);
}

TEST(BriefClose, MakesItsWritesDurableFirst) {
  for (const bool wal : {false, true}) {
    Store store({.wal = wal});
    store.NeglectLevel0();
    store.options.level0_tables_max = 6;
    store.Reopen();
    store.test.Put("last", "write").value();
    archive_testing::TestArchive survivor;
    store.OnOutput(
        [&] { survivor.UseDisk(store.test.memory().CloneAfterPowerLoss(store.random, 0)); });
    store.Reopen();
    store.test.files().SetHook(nullptr);
    survivor.OpenWithoutArchive().value();
    EXPECT_EQ(survivor.database.Get("last").value(), "write") << wal;
  }
}

TEST(BriefClose, CompactsOnlyOnceItsWritesAreArchived) {
  for (const bool is_reachable : {false, true}) {
    archive_testing::TestArchive writer;
    writer.options = {};
    writer.options.level0_tables_max = 2;
    writer.Open().value();
    writer.database.SetOptions({.auto_compaction = false}).value();
    for (int table = 0; table < 2; ++table) {
      writer.database.Put("key", "old").value();
      writer.database.Flush().value();
    }
    writer.Close().value();
    writer.scheduler->HoldLane(kCompactionLane, true);
    writer.Open().value();
    writer.database.Put("key", "new").value();
    writer.scheduler->ReleaseLanes();
    writer.store->SetUnreachable(!is_reachable);
    std::shared_ptr<FaultyObjectStore> objects;
    writer.files->SetHook([&](const Operation& operation) {
      if (objects == nullptr && operation.path.find("L1_") != std::string::npos) {
        objects = writer.store->Clone();
      }
    });
    EXPECT_EQ(writer.Close().has_value(), is_reachable);
    ASSERT_EQ(objects != nullptr, is_reachable);
    if (is_reachable) {
      EXPECT_EQ(writer.Restore({}, RestoredTables::kDownloaded, objects).value().at("key"), "new");
    }
  }
}

TEST(BriefClose, LimitsJobsThatFreeSpaceOrOnlySample) {
  Store store;
  store.Load(1);
  const auto version = store.test.engine().CurrentViewReference()->version;
  CatchUp catch_up(*version, store.test.engine().core().state.setup.limits, {});
  const Decision job{.reason = PickReason::kReclaim,
                     .cost = 16 << 20,
                     .plan = {.inputs = {{0, version->tables(0)}}}};
  ASSERT_TRUE(catch_up.Earn(2 << 20, {1}));
  int freeing = 0;
  int sampling = 0;
  for (int i = 0; i < 100; ++i) {
    freeing += catch_up.TrySpendOnSpace(job) ? 1 : 0;
    sampling += catch_up.TrySpend(job, *version) ? 1 : 0;
    catch_up.RefundLastJob();
  }
  EXPECT_EQ(freeing, 16);
  EXPECT_EQ(sampling, 64);
}

TEST(BriefClose, KeepsItsShareOfSharedMemoryUntilItsLastFlush) {
  const Options options{.resources = Resources::Make(64 << 20)};
  Store closing(options);
  Store other(options);
  closing.Append(300);
  const MemoryBudget& memory = *other.test.engine().core().state.memory;
  std::size_t during_flush = SIZE_MAX;
  closing.test.files().SetHook([&](const Operation& operation) {
    during_flush = operation.path.ends_with(".sst") ? memory.budget() : during_flush;
  });
  closing.test.Close().value();
  EXPECT_LT(during_flush, memory.budget());
}

TEST(Concurrent, ACallbackOfCloseMayWaitForAThreadThatAlsoCloses) {
  Store store;
  store.options.callbacks.event = [&store](const Event& event) {
    if (event.kind == Event::Kind::kClosed) {
      std::thread([&store] { EXPECT_TRUE(store.test.engine().Close()); }).join();
    }
  };
  store.Reopen();
  EXPECT_TRUE(store.test.engine().Close());
}

TEST(Concurrent, ASecondCloseWaitsForTheFirst) {
  Store store({.wal = false});
  store.options.callbacks.event = nullptr;
  store.Reopen();
  store.Append(1'000);
  std::latch is_closing(2);
  std::thread second([&] {
    is_closing.arrive_and_wait();
    EXPECT_TRUE(store.test.engine().Close());
    EXPECT_GT(store.test.engine().GetStatistics().flush_bytes_written, 0u);
  });
  store.test.files().SetHook([&](const Operation&) {
    if (!std::exchange(store.is_in_hook, true)) {
      EXPECT_TRUE(store.test.engine().Close());  // Must not wait for itself.
      is_closing.arrive_and_wait();
    }
  });
  EXPECT_TRUE(store.test.engine().Close());
  second.join();
}

TEST(OptionalWork, DataSettlesBehindATableThatDoesNotCompress) {
  for (const bool is_brief : {false, true}) {
    Store store({.wal = false, .table_bytes = 4 << 20});
    store.test.engine().SetOptions({.auto_compaction = false}).value();
    store.LoadNoise(34'000);
    for (std::uint64_t row = 0; row < 700; ++row) {
      store.test.Handle().Keyspace("text").value().Put(Key(row), Record(row)).value();
    }
    store.Reopen();
    const std::string value(55'000, 'v');
    const auto write = [&] { store.test.Put("hot", value).value(); };
    if (is_brief) {
      for (int i = 0; i < 40; ++i) {
        write();
      }
      store.Reopen();
    } else {
      store.meter.Run(62s, write);
    }
    EXPECT_GT(store.test.dense_files().with_phrases, 0u) << is_brief;
  }
}

TEST(OptionalWork, SettlingResumesWhenSpaceReturns) {
  Store store;
  store.Load(1'500);
  store.Reopen();  // Frees the log.
  store.test.files().LeaveFree(kTestDirectory, store.meter.space());
  store.meter.Run(10s);
  ASSERT_EQ(store.test.dense_files().with_phrases, 0u);
  store.test.files().LeaveFree(kTestDirectory, 1 << 30);
  store.meter.Run(3s);
  EXPECT_EQ(store.test.dense_files().with_phrases, 1u);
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

TEST(OverdueLevel0, LowersThePriorityOfItsRunningCompactionOnceWritesHaveEnded) {
  std::function<void(std::string_view)> at_key = [](std::string_view) {};
  Options options{.compression = Compression::kNone};
  options.level0_tables_max = 2;
  options.background_threads = 2;
  options.callbacks.filter = [&at_key](auto, std::string_view key, auto) {
    at_key(key);
    return FilterVerdict{};
  };
  Store store(options);
  SteppedScheduler& scheduler = store.test.scheduler();
  scheduler.HoldLane(kCompactionLane, true);
  store.Load(2'500);
  store.Update(2);
  store.test.engine().Flush().value();
  scheduler.ReleaseLanes();
  std::vector<unsigned> overdue_tasks;
  at_key = [&](std::string_view key) {  // The slice pauses between these keys.
    if (key == Key(0)) {
      store.Load(1);
    } else if (key == Key(1'200)) {
      overdue_tasks.push_back(scheduler.MostAtOnce(kOverdueLane));
      scheduler.Advance(1s);
    } else if (key == Key(2'400)) {  // This task is alone only if the slice has left the lane.
      scheduler.Submit(kOverdueLane,
                       [&] { overdue_tasks.push_back(scheduler.MostAtOnce(kOverdueLane)); });
      scheduler.RunUntilIdle();
    }
  };
  while (overdue_tasks.empty() && scheduler.RunOne()) {
  }
  at_key = [](std::string_view) {};
  EXPECT_EQ(overdue_tasks, (std::vector{1u, 1u}));
  EXPECT_EQ(store.test.Get(Key(2'499)).value(), Record(2'499));
}

TEST(OverdueLevel0, LeavesTheCpuToReadsOnceWritesHaveEnded) {
  Options options{.compression = Compression::kNone};
  options.level0_tables_max = 2;
  options.background_threads = 2;
  Store store(options);
  store.NeglectLevel0();
  store.test.scheduler().Advance(1s);
  store.test.scheduler().RunUntilIdle();
  store.test.engine().SetOptions({.auto_compaction = true}).value();
  store.test.scheduler().RunUntilIdle();
  EXPECT_EQ(store.test.scheduler().MostAtOnce(kOverdueLane), 0u);
  EXPECT_LT(store.level0_tables(), 2u);
}

// The load waits on a thread of its own. The latches let only one thread use the scheduler at a
// time.
TEST(OverdueLevel0, RaisesThePriorityOfACompactionThatABulkLoadWaitsFor) {
  Options options{.compression = Compression::kNone};
  options.level0_tables_max = 2;
  options.background_threads = 2;
  Store store(options);
  SteppedScheduler& scheduler = store.test.scheduler();
  store.NeglectLevel0();
  store.Update(1);
  store.Load(2'500);
  Database database = store.test.Handle();
  BulkLoad load = database.BeginBulkLoad().value();
  load.Put("loaded", "value").value();
  scheduler.Advance(1s);
  scheduler.RunUntilIdle();
  std::latch load_waits(1);
  std::latch job_has_ended(1);
  std::thread loader;
  store.OnOutput([&] {
    if (loader.joinable()) {
      return;
    }
    EXPECT_EQ(scheduler.MostAtOnce(kOverdueLane), 0u);
    scheduler.Submit(kFlushLane, [&] {
      scheduler.Advance(1s);
      load_waits.count_down();
      job_has_ended.wait();
    });
    loader = std::thread([&load] { EXPECT_TRUE(load.Finish()); });
    load_waits.wait();
  });
  store.test.engine().SetOptions({.auto_compaction = true}).value();
  scheduler.RunUntilIdle();
  store.test.files().SetHook(nullptr);
  ASSERT_TRUE(loader.joinable());
  EXPECT_EQ(scheduler.MostAtOnce(kOverdueLane), 1u);
  job_has_ended.count_down();
  loader.join();
}

}  // namespace
}  // namespace firn::work_budget_test
