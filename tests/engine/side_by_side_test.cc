// SPDX-License-Identifier: Apache-2.0
//
// Background work on many threads: that it overlaps, what it costs, and which limits hold. The
// model, crash, fault and concurrent tests check its results.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <filesystem>
#include <latch>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/epoch.h"
#include "db/directory/directory.h"
#include "db/engine_core.h"
#include "db/tree/lanes.h"
#include "engine/cost_meter.h"
#include "engine/run_testing.h"
#include "engine/scripts.h"
#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"
#include "firn/resources.h"

namespace firn::side_by_side_test {
namespace {

using std::chrono::seconds;

Options OptionsWith(unsigned threads) {
  Options options = SmallOptions();
  options.memory_budget_bytes = 16 << 20;
  options.memtable_bytes = 64 << 10;
  options.level0_bytes_max = 128 << 10;
  options.background_threads = threads;
  return options;
}

// Random overwrites. Background work runs only while the writer waits for it.
class Load {
 public:
  explicit Load(const Options& options, std::uint64_t seed = 1) : random_(seed), test_(seed) {
    test_.Open(options).value();
  }

  Result<void> Put() {
    const std::string key = ScriptRunner::Key(random_.Below(4'000));
    const std::string value = IncompressibleBytes(random_, 200) + std::string(100, 'v');
    FIRN_TRY(test_.Put(key, value));
    expected_[key] = value;
    return {};
  }
  void Put(int count) {
    for (int i = 0; i < count; ++i) {
      Put().value();
    }
  }

  void PutInRounds() {
    for (int round = 0; round < 20; ++round) {
      Put(400);
      test_.scheduler().RunUntilIdle();
    }
  }

  void ExpectRightContentAndNoOtherFiles() {
    EXPECT_TRUE(ReadAll(engine()).value() == expected_);
    CollectEpochs();
    CostMeter(test_).Run(std::chrono::milliseconds(100));
    EXPECT_EQ(ListDirectory(test_.memory(), kTestDirectory).value().tables.size(),
              engine().core().state.tree.version()->Snapshot().added.size());
  }

  TestEngine& test() { return test_; }
  Engine& engine() { return test_.engine(); }

 private:
  Random random_;
  TestEngine test_;
  History::Content expected_;
};

TEST(SideBySide, TheScriptOfTheCrashAndFaultTestsOverlapsJobsAndSlices) {
  ScriptRunner runner(SideBySideOptions());
  SideBySide(runner, 1);
  EXPECT_GE(runner.engine().scheduler().MostAtOnce(kCompactionLane), 3u);
  EXPECT_GE(runner.engine().scheduler().steps_helped(), 10u);
}

TEST(SideBySide, SixteenThreadsWriteLittleMoreThanOne) {
  std::vector<std::uint64_t> written;
  for (const unsigned threads : {1U, 16U}) {
    Load load(OptionsWith(threads));
    CostMeter meter(load.test());
    load.PutInRounds();
    written.push_back(meter.written());
    EXPECT_EQ(load.test().scheduler().MostAtOnce(kCompactionLane) >= 5, threads > 1);
    load.ExpectRightContentAndNoOtherFiles();
  }
  EXPECT_LT(written[1], written[0] * 12 / 10);
}

TEST(SideBySide, CompactionsThatFallBehindGetNormalPriority) {
  Load load(OptionsWith(2));
  load.engine().SetOptions({.auto_compaction = false}).value();
  load.PutInRounds();
  load.engine().SetOptions({.auto_compaction = true}).value();
  load.test().scheduler().RunUntilIdle();
  EXPECT_GT(load.test().scheduler().MostAtOnce(kOverdueLane), 0u);
  EXPECT_LT(load.engine().Levels().front().tables.size(), 3u);
}

TEST(SideBySide, AllJobsShareTheRateLimit) {
  constexpr std::uint64_t kRate = 200'000;
  Options options = OptionsWith(16);
  options.background_bytes_per_second = kRate;
  Load load(options);
  load.PutInRounds();
  EXPECT_GE(load.test().scheduler().MostAtOnce(kCompactionLane), 4u);
  const std::chrono::duration<double> took = load.test().scheduler().clock().Now();
  const auto written = static_cast<double>(load.engine().GetStatistics().compaction_bytes_written);
  EXPECT_GT(written, 5 * kRate);
  EXPECT_LT(written, 1.02 * kRate * took.count());
}

TEST(SideBySide, JobsLeaveTheDiskReserveAlone) {
  for (const std::uint64_t quota : {2'500'000U, 5'000'000U}) {
    Options options = OptionsWith(16);
    options.wal = false;
    Load load(options);
    load.test().files().LeaveFree(kTestDirectory, quota);
    for (int round = 0; round < 20; ++round) {
      load.Put(400);
      CostMeter(load.test()).Run(std::chrono::milliseconds(100));
      EXPECT_FALSE(load.engine().for_replica().is_low_on_space());
    }
    EXPECT_GE(load.test().scheduler().MostAtOnce(kCompactionLane), 3u);
    EXPECT_EQ(load.test().files().faults_hit(), 0u);
    load.ExpectRightContentAndNoOtherFiles();
  }
}

TEST(SideBySide, AFailedSliceLeavesNothingBehind) {
  ForSeeds(1, 36, [](std::uint64_t seed) {
    Options options = OptionsWith(8);
    options.auto_compaction = false;
    Load load(options, seed);
    load.Put(1'000);
    load.engine().CompactRange({}).value();
    load.Put(1'000);
    load.engine().Flush().value();
    load.test().files().Plant({.kind = OperationKind::kWrite,
                               .name_part = ".sst",
                               .nth = 1 + seed * 7 % 20,
                               .code = ErrorCode::kNoSpace});
    EXPECT_EQ(load.engine().CompactRange({}).error().code, ErrorCode::kNoSpace);
    load.ExpectRightContentAndNoOtherFiles();
    load.engine().CompactRange({}).value();
    load.ExpectRightContentAndNoOtherFiles();
  });
}

// Compactions call the filter, which holds their threads until `wanted` of them are in it at once,
// and the test lets them go.
class SideBySideOnThreads : public testing::Test {
 protected:
  Database Open(std::ptrdiff_t wanted, Options options) {
    all_inside_.emplace(wanted);
    options.callbacks.filter = [this, wanted](std::string_view, std::string_view,
                                              std::string_view) {
      if (calls_++ < wanted) {
        all_inside_->count_down();
      }
      released_.wait();
      return FilterVerdict{};
    };
    return Database::Open(directory_.path(), options).value();
  }
  void PutAndFlush(Database& database, int count) {
    for (int i = 0; i < count; ++i) {
      database.Put(ScriptRunner::Key(random_.Below(10'000)), IncompressibleBytes(random_, 300))
          .value();
    }
    database.Flush().value();
  }

  TemporaryDirectory directory_;
  Random random_{1};
  std::atomic<std::ptrdiff_t> calls_{0};
  std::optional<std::latch> all_inside_;
  std::latch released_{1};
};

TEST_F(SideBySideOnThreads, FlushesGoOnWhileEveryThreadCompacts) {
  Database database = Open(1, OptionsWith(1));
  for (int i = 0; i < 3; ++i) {
    PutAndFlush(database, 150);
  }
  all_inside_->wait();
  PutAndFlush(database, 150);
  released_.count_down();
}

TEST_F(SideBySideOnThreads, AllThreadsWorkOnAManualCompaction) {
  Options options = OptionsWith(16);
  options.auto_compaction = false;
  options.memory_budget_bytes = 64 << 20;
  Database database = Open(16, options);
  PutAndFlush(database, 3'000);
  const std::jthread release([this] {
    all_inside_->wait();
    released_.count_down();
  });
  database.CompactRange().value();
  database.Verify().value();
}

TEST_F(SideBySideOnThreads, ClosingCancelsAllSlicesAndDeletesTheirOutputs) {
  Options options = OptionsWith(8);
  options.auto_compaction = false;
  options.background_bytes_per_second = 1;  // Each slice ends one table, and then sleeps.
  Database database = Open(4, options);
  PutAndFlush(database, 3'000);
  const auto tables = [this] {
    return ListDirectory(*PosixFileSystem(), directory_.path()).value().tables.size();
  };
  const std::size_t before = tables();
  database.SetOptions({.auto_compaction = true}).value();
  all_inside_->wait();
  released_.count_down();
  database.Close().value();
  EXPECT_EQ(tables(), before);
}

TEST_F(SideBySideOnThreads, IdleDatabasesTakeFewDescriptorsAndNoThreadEach) {
  const auto count = [](const char* folder) {
    return std::distance(std::filesystem::directory_iterator(folder), {});
  };
  const auto threads_before = count("/proc/self/task");
  const auto resources = Resources::Make(256 << 20);
  std::vector<Database> databases;
  databases.reserve(200);
  for (int i = 0; i < 200; ++i) {
    databases.push_back(
        Database::Open(directory_ / std::to_string(i), {.resources = resources}).value());
  }
  EXPECT_LT(count("/proc/self/fd"), 1'000);
  EXPECT_LT(count("/proc/self/task") - threads_before, 16);
}

}  // namespace
}  // namespace firn::side_by_side_test
