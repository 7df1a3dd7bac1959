// SPDX-License-Identifier: Apache-2.0
//
// A compaction that is interrupted leaves narrowed tables (I-C5). Whatever read their consumed keys
// would apply an append twice, or bring back a deleted key.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>

#include "db/repair/repair.h"
#include "db/version/damage.h"
#include "engine/script_runner.h"
#include "readers/reader_testing.h"

namespace firn::steps_test {
namespace {

constexpr std::uint64_t kRows = 3'000;

std::string Key(std::uint64_t row) { return "key" + std::to_string(100'000 + row); }

class Steps : public testing::Test {
 protected:
  Steps() {
    options_.auto_compaction = false;
    options_.compression = Compression::kNone;
    options_.memtable_bytes = 2 << 20;
    options_.memory_budget_bytes = 8 << 20;
    options_.table_bytes = 32 << 10;
    options_.level1_bytes_max = 1 << 30;
  }

  // Level 1 has all rows, a few of them in a blob file. Level 0 appends to some and deletes others.
  void Fill(const std::string& suffix = "+") {
    test_.Open(options_).value();
    Database database = test_.Handle();
    for (std::uint64_t row = 0; row < kRows; ++row) {
      database.Put(Key(row), expected_[Key(row)] = std::string(row % 97 == 0 ? 5'000 : 40, 'v'))
          .value();
    }
    database.CompactRange().value();
    for (std::uint64_t table = 0; table < 2; ++table) {
      for (std::uint64_t row = table; row < kRows; row += 3) {
        if (table == 0) {
          database.Append(Key(row), suffix).value();
          expected_[Key(row)] += suffix;
        } else {
          database.Delete(Key(row)).value();
          expected_.erase(Key(row));
        }
      }
      database.Flush().value();
    }
  }
  // Compacts until there is no space for the output with this number.
  void Interrupt(std::uint64_t output) {
    test_.files().Plant({.kind = OperationKind::kCreate,
                         .name_part = ".sst",
                         .nth = output,
                         .for_ever = true,
                         .code = ErrorCode::kNoSpace});
    ASSERT_FALSE(test_.engine().CompactRange({}));
    test_.files().ClearFaults();
  }
  void Finish() {
    test_.engine().SetOptions({.auto_compaction = true}).value();
    test_.scheduler().RunUntilIdle();
    EXPECT_TRUE(Narrowed().empty());
  }

  const Version& version() { return *test_.engine().CurrentViewReference()->version; }
  TableList Narrowed() {
    TableList tables = version().AllFiles();
    std::erase_if(tables, [](const auto& table) { return !table->meta().is_narrowed(); });
    return tables;
  }

  void ExpectWhole(Engine& engine) {
    EXPECT_TRUE(ReadAll(engine).value() == expected_);
    Iterator iterator = engine.NewIterator({});
    for (std::uint64_t row = 0; row < kRows; ++row) {
      const auto next = expected_.lower_bound(Key(row));
      const bool exists = next != expected_.end() && next->first == Key(row);
      ASSERT_EQ(engine.Get(Key(row), {}).value().value,
                exists ? std::optional(next->second) : std::nullopt);
      iterator.Seek(Key(row));
      ASSERT_TRUE(iterator.valid() && iterator.key() == next->first &&
                  iterator.value() == next->second)
          << row;
      iterator.Prev();
      ASSERT_TRUE(row == 0 ? !iterator.valid()
                           : iterator.valid() && iterator.value() == std::prev(next)->second)
          << row;
    }
    engine.Verify().value();
  }
  void ExpectWholeIn(const std::string& directory) {
    const auto engine = Engine::Open({.files = test_.shared_memory(),
                                      .scheduler = std::make_shared<SteppedScheduler>(1)},
                                     directory, options_)
                            .value();
    ExpectWhole(*engine);
  }

  void Damage(const TableMeta& table, std::uint64_t at) {
    const std::string path = JoinPath(kTestDirectory, Describe(table.name));
    std::string bytes = ReadWholeFile(test_.memory(), path).value();
    bytes[at] = static_cast<char>(bytes[at] ^ 0x20);
    test_.memory().SetContent(path, bytes);
  }

  Options options_ = SmallOptions();
  TestEngine test_;
  History::Content expected_;
};

TEST_F(Steps, ReadsSkipTheConsumedKeys) {
  Fill(std::string(900, '+'));
  for (int job = 0; job < 3; ++job) {
    Interrupt(2);
    ASSERT_GE(Narrowed().size(), 2u);
    ExpectWhole(test_.engine());
  }
  test_.Close().value();
  options_.memtable_bytes = 4 << 10;
  options_.memory_budget_bytes = LeastBudgetFor(options_);
  test_.Open(options_).value();
  ExpectWhole(test_.engine());
  EXPECT_TRUE(std::ranges::any_of(Narrowed(), &TableFile::partitioned));
  Finish();
  ExpectWhole(test_.engine());
}

TEST_F(Steps, SurviveALossOfPowerAndAreNotRepeated) {
  Fill();
  Interrupt(3);
  const TableList done = version().tables(1);
  const TableName first = done[0]->meta().name;
  const TableName second = done[1]->meta().name;
  Random random(1);
  test_.CrashByPowerLoss(random, 0);
  test_.Open(options_).value();
  test_.Put(Key(0), expected_[Key(0)] = "newer").value();
  test_.engine().Flush().value();
  test_.engine().SetOptions({.compact_when_idle = false}).value();
  Finish();
  EXPECT_EQ(version().tables(1)[0]->meta().name, first);
  EXPECT_EQ(version().tables(1)[1]->meta().name, second);
  ExpectWhole(test_.engine());
}

TEST_F(Steps, AReaderFollowsEachOne) {
  Fill();
  TestReader reader(test_.shared_memory());
  reader.Open(options_).value();
  for (int job = 0; job < 3; ++job) {
    Interrupt(2);
    reader.CatchUp().value();
    EXPECT_TRUE(ReadAll(reader.engine()).value() == expected_);
  }
}

TEST_F(Steps, CopiesSkipTheConsumedKeys) {
  Fill();
  Interrupt(3);
  test_.Handle().Checkpoint("/checkpoint").value();
  ExpectWholeIn("/checkpoint");
  test_.Close().value();
  Repair({.files = test_.shared_memory(), .from = kTestDirectory, .to = "/repaired", .seed = 1})
      .value();
  ExpectWholeIn("/repaired");
}

TEST_F(Steps, DamageToConsumedKeysLosesNothing) {
  Fill();
  Interrupt(3);
  const TableMeta damaged = version().tables(0).back()->meta();
  test_.Close().value();
  Damage(damaged, 100);
  EXPECT_TRUE(
      Repair({.files = test_.shared_memory(), .from = kTestDirectory, .to = "/repaired", .seed = 1})
          .value()
          .losses.empty());
  ExpectWholeIn("/repaired");
  test_.Open(options_).value();
  static_cast<void>(test_.engine().Verify());  // Marks the table.
  Finish();
  ExpectWhole(test_.engine());
}

TEST_F(Steps, ASalvageKeepsOnlyTheOtherKeys) {
  Fill();
  Interrupt(3);
  const TableMeta damaged = version().tables(0).back()->meta();
  test_.Close().value();
  Damage(damaged, damaged.bytes() * 2 / 3);
  test_.Open(options_).value();
  static_cast<void>(test_.engine().CompactRange({}));
  ASSERT_EQ(CountDamagedTables(version()), 1u);
  std::uint64_t unreadable = 0;
  for (const auto& [key, value] : expected_) {
    const auto read = test_.Get(key);
    unreadable += read ? 0 : 1;
    ASSERT_TRUE(read ? *read == value : key >= damaged.consumed_below) << key;
  }
  EXPECT_LT(unreadable, kRows / 10);
}

TEST_F(Steps, CompactOnATightDisk) {
  Fill(std::string(900, '+'));
  test_.engine().CompactRange({}).value();
  for (std::uint64_t row = 0; row < kRows; row += 500) {
    test_.Put(Key(row), expected_[Key(row)] = "newer").value();
  }
  test_.engine().Flush().value();
  test_.files().LeaveFree(kTestDirectory, 0);
  test_.engine().CompactRange({}).value();
  EXPECT_TRUE(version().tables(0).empty());
  ExpectWhole(test_.engine());
}

}  // namespace
}  // namespace firn::steps_test
