// SPDX-License-Identifier: Apache-2.0
//
// On a disk with no free byte a database opens, takes deletes and gives space back.
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/tree/lanes.h"
#include "engine/cost_meter.h"
#include "engine/engine_testing.h"
#include "engine/sample_testing.h"
#include "engine/script_runner.h"
#include "engine/similar_values.h"

namespace firn::full_disk_test {
namespace {

enum class Restart { kNone, kClose, kKill, kPowerLoss };

// The default options, scaled down by 256.
class FullDisk : public testing::TestWithParam<std::tuple<Restart, bool>> {
 protected:
  static constexpr std::uint64_t kDiskBytes = 4 << 20;

  FullDisk() {
    options_.memory_budget_bytes = 2 << 20;
    options_.memtable_bytes = options_.table_bytes = 256 << 10;
    options_.level0_bytes_max = 2 << 20;
    options_.compression = Compression::kNone;
    test_.Open(options_).value();
  }

  static std::string Key(std::uint64_t row) { return std::to_string(1'000'000 + row); }
  Result<void> Put(std::uint64_t row) { return test_.Put(Key(row), std::string(1'000, 'v')); }
  void Run(int ticks) {
    for (; ticks > 0; --ticks) {
      test_.scheduler().Advance(std::chrono::milliseconds(100));
      test_.scheduler().RunUntilIdle();
    }
  }
  // Returns the number of rows.
  std::uint64_t Fill(std::uint64_t rows_max) {
    std::uint64_t rows = 0;
    while (rows < rows_max && Put(rows)) {
      Run(++rows % 50 == 0 ? 1 : 0);
    }
    Run(50);
    test_.engine().Sync().value();
    return rows;
  }

  // Another program takes every free byte, while the database is open or between two runs.
  void LoseTheRest(Restart restart) {
    Random random(1);
    switch (restart) {
      case Restart::kNone: break;
      case Restart::kClose: test_.Close().value(); break;
      case Restart::kKill: test_.CrashByKill(); break;
      case Restart::kPowerLoss: test_.CrashByPowerLoss(random, 0); break;
    }
    test_.files().LeaveFree(kTestDirectory, 0);
    if (restart != Restart::kNone) {
      test_.Open(options_).value();
    }
  }

  void DeleteRows(std::uint64_t deleted, bool by_range) {
    if (by_range) {
      test_.Handle().DeleteRange(Key(0), Key(deleted)).value();
    }
    for (std::uint64_t row = 0; !by_range && row < deleted; ++row) {
      test_.Delete(Key(row)).value();
    }
  }

  void DeleteAndExpectSpace(std::uint64_t deleted, std::uint64_t rows, bool by_range) {
    DeleteRows(deleted, by_range);
    Run(100);
    EXPECT_LT(test_.EntriesInTables(), rows - deleted * 3 / 4);
    const Result<void> put = Put(rows);
    ASSERT_TRUE(put.has_value()) << put.error().Describe();
    const History::Content content = ReadAll(test_.engine()).value();
    EXPECT_EQ(content.size(), rows - deleted + 1);
    EXPECT_EQ(content.begin()->first, Key(deleted));
  }

  Options options_;
  TestEngine test_;
};

INSTANTIATE_TEST_SUITE_P(Ways, FullDisk,
                         testing::Combine(testing::Values(Restart::kNone, Restart::kClose,
                                                          Restart::kKill, Restart::kPowerLoss),
                                          testing::Bool()));

TEST_P(FullDisk, IsFreedByDeletesAfterTheDatabaseFilledIt) {
  test_.files().SetQuota(kDiskBytes);
  const std::uint64_t rows = Fill(UINT64_MAX);
  ASSERT_GT(rows * 1'000, kDiskBytes / 3);
  LoseTheRest(std::get<0>(GetParam()));
  DeleteAndExpectSpace(rows * 2 / 3, rows, std::get<1>(GetParam()));
}

// No tick comes between the puts, and one log segment is as large as a flush.
TEST(FullDiskWithAFastWriter, KeepsRoomForAFlush) {
  for (const std::uint64_t mebibytes : {38u, 42u, 46u}) {
    Options options;
    options.memtable_bytes = options.table_bytes = 8 << 20;
    options.compression = Compression::kNone;
    TestEngine test;
    test.files().SetQuota(mebibytes << 20);
    test.Open(options).value();
    const std::string value(50'000, 'v');
    for (int row = 1'000; test.Put(std::to_string(row), value); ++row) {
      test.scheduler().RunUntilIdle();
    }
    const Result<FlushResult> flushed = test.engine().Flush();
    EXPECT_TRUE(flushed.has_value()) << mebibytes << " MiB: " << flushed.error().Describe();
  }
}

TEST(FullDiskWithAFastWriter, CountsPutsBelowAMebibyteBetweenTwoTicks) {
  TestEngine test;
  test.files().SetQuota(20 << 20);
  test.Open({.memtable_bytes = 4 << 20, .compression = Compression::kNone}).value();
  const std::string value(500'000, 'v');
  for (int row = 0; test.Put(std::to_string(row), value); ++row) {
  }
  const Result<FlushResult> flushed = test.engine().Flush();
  EXPECT_TRUE(flushed.has_value()) << flushed.error().Describe();
}

TEST(FullDiskWithAFastWriter, RefusesALargePutThatCouldNotBeFlushed) {
  TestEngine test;
  test.files().SetQuota(40 << 20);
  test.Open({.compression = Compression::kNone}).value();
  const std::string value(8 << 20, 'v');
  int rows = 0;
  while (test.Put(std::to_string(rows), value)) {
    ++rows;
  }
  EXPECT_EQ(rows, 2);
  test.Handle().DeleteRange("0", "9").value();
  test.engine().Flush().value();
  test.engine().CompactRange({}).value();
  EXPECT_TRUE(test.Put("again", value));
}

// The parameters are the sizes of a value and of a memtable. No tick comes between the puts.
class SmallDisk : public testing::TestWithParam<std::pair<std::size_t, std::size_t>> {};

INSTANTIATE_TEST_SUITE_P(Sizes, SmallDisk,
                         testing::Values(std::pair(30'000, 8 << 20), std::pair(300'000, 8 << 20),
                                         std::pair(1'040'000, 8 << 20),
                                         std::pair(100'000, 256 << 10)));

TEST_P(SmallDisk, IsFreedByDeletesAfterPutsFilledIt) {
  const auto [value_bytes, memtable_bytes] = GetParam();
  const std::string value(value_bytes, 'v');
  for (std::uint64_t kibibytes = 3 << 10; kibibytes <= 8 << 10; kibibytes += 512) {
    SCOPED_TRACE(std::to_string(kibibytes) + " KiB");
    TestEngine test;
    test.files().SetQuota(kibibytes << 10);
    test.Open({.memtable_bytes = memtable_bytes, .compression = Compression::kNone}).value();
    int rows = 0;
    while (test.Put(std::to_string(rows), value)) {
      ++rows;
    }
    EXPECT_GT(rows, 0);
    const Result<FlushResult> flushed = test.engine().Flush();
    EXPECT_TRUE(flushed.has_value()) << flushed.error().Describe();
    for (int row = 0; row < rows; row += 2) {
      test.Delete(std::to_string(row)).value();
    }
    CostMeter(test).Run(std::chrono::seconds(10));
    const Result<void> put = test.Put("again", value);
    EXPECT_TRUE(put.has_value()) << put.error().Describe();
  }
}

TEST(FullDiskWithAFastWriter, ReleasesTheSpareSegmentBeforeRefusingAPut) {
  TestEngine test;
  test.files().SetQuota(64 << 20);
  test.Open({.memtable_bytes = 32 << 20, .compression = Compression::kNone}).value();
  const std::string value(100'000, 'v');
  const auto free_bytes = [&] { return test.files().FreeBytes(kTestDirectory).value(); };
  bool has_spare = false;
  for (int row = 0; !has_spare; ++row) {
    test.Put(std::to_string(row), value).value();
    const std::uint64_t before = free_bytes();
    test.scheduler().RunUntilIdle();
    has_spare = free_bytes() + (4 << 20) <= before;
  }
  test.files().LeaveFree(kTestDirectory, 0);
  const Result<void> put = test.Put("last", value);
  EXPECT_TRUE(put.has_value()) << put.error().Describe();
}

// A segment of full size could take all that is reserved for a compaction.
TEST(FullDiskWithAFastWriter, KeepsLogSegmentsSmallWithSmallMemtables) {
  TestEngine test;
  test.files().SetQuota(4 << 20);
  test.Open({.memtable_bytes = 128 << 10, .table_bytes = 128 << 10}).value();
  Random random(1);
  int row = 0;
  for (; test.Put(std::to_string(row), IncompressibleBytes(random, 1'000)); ++row) {
    test.scheduler().RunUntilIdle();
    const std::vector<std::string> names = test.memory().List(kTestDirectory).value();
    for (const std::string& name : names) {
      if (row > 2'000 && name.ends_with(".wal")) {
        const auto file = test.memory().OpenReadable(JoinPath(kTestDirectory, name)).value();
        ASSERT_LE(file->Size().value(), 256u << 10) << row;
      }
    }
  }
  EXPECT_GT(row, 2'500);
}

TEST_P(FullDisk, IsFreedByDeletesAfterAnotherProgramFilledIt) {
  const std::uint64_t rows = Fill(2'400);
  LoseTheRest(std::get<0>(GetParam()));
  DeleteAndExpectSpace(rows * 2 / 3, rows, std::get<1>(GetParam()));
}

// The power fails at each sync and delete while the space is being freed.
TEST_P(FullDisk, OpensAndLosesNothingAfterAPowerLossWhileItIsFreed) {
  const std::uint64_t rows = Fill(900);
  LoseTheRest(std::get<0>(GetParam()));
  Random random(2);
  int crashes = 0;
  test_.files().SetHook([&](const Operation& operation) {
    if (operation.kind != OperationKind::kSync && operation.kind != OperationKind::kDelete) {
      return;
    }
    if (!random.OneIn(IsSample() ? 6 : 1)) {
      return;
    }
    ++crashes;
    TestEngine after(1, test_.memory().CloneAfterPowerLoss(random));
    after.files().LeaveFree(kTestDirectory, test_.files().FreeBytes(kTestDirectory).value());
    const Result<void> opened = after.Open(options_);
    ASSERT_TRUE(opened.has_value()) << operation.path << ": " << opened.error().Describe();
    const History::Content content = ReadAll(after.engine()).value();
    EXPECT_EQ(std::distance(content.lower_bound(Key(600)), content.end()), rows - 600);
    EXPECT_TRUE(after.Delete(Key(0)).has_value());
  });
  DeleteRows(600, std::get<1>(GetParam()));
  Run(20);
  test_.files().SetHook(nullptr);
  EXPECT_GT(crashes, 0);
  EXPECT_LT(test_.EntriesInTables(), 600u);
}

// A database that has filled its disk with values of one size, with or without idle compactions.
class FilledDisk : public testing::TestWithParam<std::tuple<unsigned, bool>> {
 protected:
  FilledDisk() {
    options_.compression = Compression::kNone;
    options_.compact_when_idle = std::get<1>(GetParam());
    test_.files().SetQuota(6 << 20);
    test_.Open(options_).value();
    for (std::uint64_t before = 1; std::exchange(before, rows_) != rows_;) {
      while (Put()) {
        meter_.Run(std::chrono::milliseconds(rows_ % (50'000 / value_.size()) == 0 ? 100 : 0));
      }
      static_cast<void>(test_.engine().Flush());
      Rest();
    }
  }

  static std::string Key(std::uint64_t row) { return std::to_string(1'000'000 + row); }
  bool Put() {
    const bool is_accepted = test_.Put(Key(rows_), value_).has_value();
    rows_ += is_accepted ? 1 : 0;
    return is_accepted;
  }
  void Rest() { meter_.Run(std::chrono::seconds(5)); }

  const std::string value_ = std::string(std::get<0>(GetParam()), 'v');
  Options options_{.memtable_bytes = 256 << 10, .table_bytes = 256 << 10};
  TestEngine test_;
  CostMeter meter_{test_};
  std::uint64_t rows_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Values, FilledDisk,
                         testing::Combine(testing::Values(2'000u, 10'000u), testing::Bool()));

TEST_P(FilledDisk, OneDeleteGivesSpaceBack) {
  for (const bool by_range : {false, true}) {
    const std::uint64_t before = meter_.space();
    (by_range ? test_.Handle().DeleteRange(Key(7), Key(8)) : test_.Delete(Key(rows_ / 2))).value();
    Rest();
    EXPECT_LT(meter_.space(), before - value_.size() / 2) << by_range;
  }
  meter_.Reset();
  Rest();
  EXPECT_EQ(meter_.written(), 0u);
}

// On a busy machine, threads of low priority hardly run.
TEST_P(FilledDisk, DeletingAnEighthMakesRoomOnABusyMachine) {
  test_.scheduler().HoldLane(kCompactionLane, true);
  const std::uint64_t before = meter_.space();
  for (std::uint64_t row = 0; row < rows_; row += 8) {
    test_.Delete(Key(row)).value();
  }
  Rest();
  EXPECT_LT(meter_.space(), before - before / 12);
  EXPECT_TRUE(Put());
  test_.scheduler().ReleaseLanes();
}

TEST_P(FilledDisk, DeletesThatNeverPauseGiveSpaceBack) {
  const std::uint64_t before = meter_.space();
  std::uint64_t row = 0;
  meter_.Run(std::chrono::seconds(2), [&] { test_.Delete(Key(row++)).value(); });
  EXPECT_LT(meter_.space(), before - 5 * value_.size());
}

TEST_P(FilledDisk, OpensAfterDeletesHaveSpentTheReserve) {
  for (int run = 0; run < 2; ++run) {
    {
      const Snapshot snapshot = test_.engine().TakeSnapshot();  // Keeps the tombstones.
      for (std::uint64_t row = 0; test_.Delete(Key(row) + std::string(2'000, 'k')); ++row) {
        if (row % 100 == 0) {
          static_cast<void>(test_.engine().CompactRange({}));
        }
      }
    }
    test_.files().LeaveFree(kTestDirectory, 0);
    test_.Close().value();
    test_.files().LeaveFree(kTestDirectory, 0);
    const Result<void> opened = test_.Open(options_);
    ASSERT_TRUE(opened) << run << ": " << opened.error().Describe();
    EXPECT_EQ(test_.Get(Key(rows_ - 1)).value(), value_);
    EXPECT_TRUE(test_.Delete(Key(0)));
  }
}

// Rows in a scattered order, so that each flush overlaps all older tables.
class ScatteredRows : public testing::Test {
 protected:
  static std::string Key(std::uint64_t row) { return std::to_string(row * 7'919 % 100'003); }
  void Open() {
    options_.callbacks.merge = [](std::string_view, std::optional<std::string_view> value,
                                  std::string_view operand) {
      return std::string(value.value_or("")).append(operand);
    };
    test_.Open(options_).value();
    database_ = test_.Handle();
  }
  bool Put(std::size_t bytes) {
    std::string value =
        shape_ ? SimilarValue(rows_, bytes, *shape_) : IncompressibleBytes(random_, bytes);
    const bool is_accepted = database_->Put(Key(rows_), value).has_value();
    if (is_accepted) {
      expected_[Key(rows_++)] = std::move(value);
    }
    meter_.Run(std::chrono::milliseconds(!is_accepted || rows_ % (100'000 / bytes) == 0 ? 100 : 0));
    return is_accepted;
  }
  void Append(std::uint64_t row) {
    if (database_->Merge(Key(row), "+")) {
      expected_[Key(row)] += "+";
    }
  }
  void ExpectDeletesToFreeSpace() {
    meter_.Run(std::chrono::seconds(5));
    const std::uint64_t before = meter_.space();
    for (std::uint64_t row = 0; row < rows_; row += 3) {
      database_->Delete(Key(row)).value();
      expected_.erase(Key(row));
    }
    meter_.Run(std::chrono::seconds(15));
    EXPECT_LT(meter_.space(), before * 5 / 6);
    meter_.Reset();
    meter_.Run(std::chrono::seconds(5));
    EXPECT_EQ(meter_.written(), 0u);
  }
  void ExpectContent() {
    EXPECT_TRUE(ReadAll(test_.engine()).value() == expected_);
    test_.engine().Verify().value();
  }

  Options options_{.memtable_bytes = 256 << 10, .table_bytes = 256 << 10};
  TestEngine test_;
  CostMeter meter_{test_};
  Random random_{1};
  std::optional<ValueShape> shape_;  // Without one, values are random.
  std::optional<Database> database_;
  History::Content expected_;
  std::uint64_t rows_ = 0;
};

TEST_F(ScatteredRows, DeletesFreeADiskThatWasFilledWithOperands) {
  options_.level0_bytes_max = 2 << 20;
  test_.files().SetQuota(8 << 20);
  Open();
  for (int refused = 0; refused < 30;) {
    refused = Put(1'000) ? 0 : refused + 1;
    Append(random_.Below(rows_));
  }
  ExpectDeletesToFreeSpace();
  ExpectContent();
}

// The parameters are the compression and the size of a value.
class DenseRows : public ScatteredRows,
                  public testing::WithParamInterface<std::pair<Compression, std::size_t>> {};

INSTANTIATE_TEST_SUITE_P(Kinds, DenseRows,
                         testing::Values(std::pair(Compression::kDense, 1'000),
                                         std::pair(Compression::kDense, 6'000),
                                         std::pair(Compression::kZstd, 6'000)));

TEST_P(DenseRows, DeletesFreeADiskThatHoldsMoreThanQuickTablesCould) {
  shape_ = ValueShape{.words = 400};
  options_.compression = GetParam().first;
  options_.level0_bytes_max = 512 << 10;
  Open();
  while (rows_ * GetParam().second < 5'000'000) {
    Put(GetParam().second);
    Append(random_.Below(rows_));
  }
  meter_.Run(std::chrono::seconds(5));
  ASSERT_GT(test_.dense_files().Of(options_.compression), 0u);
  test_.files().LeaveFree(kTestDirectory, 0);
  ExpectDeletesToFreeSpace();
  ExpectContent();
}

TEST_F(ScatteredRows, CompactRangeFoldsOperandsWithoutRoomForASecondCopy) {
  options_.auto_compaction = false;
  Open();
  while (rows_ < 3'000) {
    Put(1'000);
  }
  database_->CompactRange().value();
  for (const bool moves_down : {false, true}) {
    if (moves_down) {
      test_.files().SetQuota(std::nullopt);
      database_->CompactLevel(1).value();
    }
    for (std::uint64_t row = 0; row < rows_; row += 2) {
      Append(row);
      // Tombstones that delete nothing mislead the first plan.
      database_->Delete(Key(row) + "a").value();
      database_->Delete(Key(row) + "b").value();
    }
    database_->Flush().value();
    test_.files().LeaveFree(kTestDirectory, 600 << 10);
    database_->CompactRange().value();
    EXPECT_EQ(test_.EntriesInTables(), rows_);
    ExpectContent();
  }
}

// The new rows shift the boundaries of the outputs against those of the inputs.
TEST_F(ScatteredRows, ACompactionInPartsNeedsRoomForOnlyTwoOutputs) {
  options_.auto_compaction = false;
  Open();
  while (rows_ < 3'100) {
    Put(1'000);
    if (rows_ == 3'000) {
      database_->CompactRange().value();
    }
  }
  database_->Flush().value();
  meter_.Run(std::chrono::seconds(3));
  test_.files().LeaveFree(kTestDirectory, 700 << 10);
  database_->CompactLevel(0).value();
  ExpectContent();
}

TEST_F(ScatteredRows, OperandsOnLargeValuesWaitWhileTheDiskIsFull) {
  Open();
  while (rows_ < 200) {
    Put(30'000);
  }
  meter_.Run(std::chrono::seconds(5));
  for (std::uint64_t row = 0; row < rows_; ++row) {
    Append(row);
  }
  test_.files().LeaveFree(kTestDirectory, 0);
  ExpectDeletesToFreeSpace();
  ExpectContent();
  test_.files().SetQuota(std::nullopt);
  database_->CompactRange().value();
  EXPECT_EQ(test_.EntriesInTables(), expected_.size());
}

TEST_F(ScatteredRows, AFilterThatReplacesLargeValuesWaitsWhileTheDiskIsFull) {
  bool is_full = false;
  options_.callbacks.filter = [&is_full](std::string_view, std::string_view, std::string_view old) {
    using enum FilterVerdict::Action;
    return FilterVerdict{.action = is_full ? kReplace : kKeep, .value = std::string(old)};
  };
  Open();
  while (rows_ < 200) {
    Put(30'000);
  }
  meter_.Run(std::chrono::seconds(5));
  is_full = true;
  test_.files().LeaveFree(kTestDirectory, 0);
  ExpectDeletesToFreeSpace();
  ExpectContent();
}

TEST(FullDiskWithABulkLoad, RefusesItLikeAPut) {
  TestEngine test;
  test.Open({.compression = Compression::kNone}).value();
  Database database = test.Handle();
  database.Put("large", std::string(2 << 20, 'v')).value();
  database.Flush().value();
  CostMeter(test).Run(std::chrono::seconds(3));
  BulkLoad load = database.BeginBulkLoad().value();
  load.Put("a", "1").value();
  test.files().LeaveFree(kTestDirectory, 1 << 20);
  EXPECT_EQ(database.BeginBulkLoad().error().code, ErrorCode::kNoSpace);
  EXPECT_EQ(load.Put("b", "2").error().code, ErrorCode::kNoSpace);
  EXPECT_EQ(load.Finish().error().code, ErrorCode::kNoSpace);
  EXPECT_EQ(test.Get("a").value(), std::nullopt);
}

}  // namespace
}  // namespace firn::full_disk_test
