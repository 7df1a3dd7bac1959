// SPDX-License-Identifier: Apache-2.0
//
// An unreadable table must not stop compactions. Levels stay bounded and later writes stay
// readable. Reading a corrupt block returns an error that names the table, never an older value.
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/version/damage.h"
#include "engine/run_testing.h"
#include "engine/script_runner.h"
#include "sstable/table_format.h"

namespace firn::damaged_merge_test {
namespace {

constexpr std::uint64_t kKeys = 400;

// A database whose tables are corrupted while it runs, and its expected content.
class DamagedDatabase {
 public:
  explicit DamagedDatabase(std::uint64_t seed = 1) : random_(seed), engine_(seed) {
    options_.level0_tables_max = 4;
    Open();
  }

  TestEngine& engine() { return engine_; }
  Random& random() { return random_; }
  const Version& version() { return *engine_.engine().CurrentViewReference()->version; }

  void Open() { engine_.Open(options_).value(); }
  void Reopen() {
    engine_.Close().value();
    Open();
  }

  void Write(const std::string& key, const std::optional<std::string>& value) {
    const Result<void> written = value ? engine_.Put(key, *value) : engine_.Delete(key);
    ASSERT_TRUE(written.has_value()) << written.error().Describe();
    keys_[key] = {.value = value, .time = ++time_};
  }
  void WriteSome(int count) {
    for (int i = 0; i < count; ++i) {
      const std::string key = ScriptRunner::Key(random_.Below(kKeys));
      const auto value = std::to_string(time_) + std::string(random_.Below(300), 'v');
      Write(key, random_.OneIn(4) ? std::nullopt : std::optional(value));
    }
  }
  void Flush() { engine_.engine().Flush().value(); }
  static std::string PathOf(const TableMeta& table) {
    return JoinPath(kTestDirectory, Describe(table.name));
  }
  void Settle() {
    engine_.scheduler().Advance(std::chrono::seconds(2));
    engine_.scheduler().RunUntilIdle();
  }

  // Corrupts one byte at fraction `part` of the table's file.
  void Damage(const TableMeta& table, double part) {
    DamageAt(table, static_cast<std::uint64_t>(part * static_cast<double>(table.bytes() - 1)));
  }
  void DamageAt(const TableMeta& table, std::uint64_t at) {
    const std::string path = PathOf(table);
    std::string byte(1, '\0');
    ASSERT_EQ(engine_.memory().OpenReadable(path).value()->Read(at, byte).value(), 1u);
    byte[0] = static_cast<char>(byte[0] ^ 0x20);
    engine_.memory().OpenSlotted(path).value()->Write(at, byte).value();
    damaged_.push_back(Describe(table.name));
    damaged_at_ = time_;
  }
  void DamageAny() {
    for (int level = static_cast<int>(random_.Below(3)); level < 3; ++level) {
      if (const TableList& tables = version().tables(level); !tables.empty()) {
        const auto& table = tables[random_.Below(tables.size())];
        Damage(table->meta(), static_cast<double>(random_.Below(1000)) / 1000);
        return;
      }
    }
  }

  // Returns how many keys cannot be read.
  int Check() {
    int unreadable = 0;
    for (const auto& [key, written] : keys_) {
      const auto read = engine_.Get(key);
      if (!read) {
        ++unreadable;
        EXPECT_LE(written.time, damaged_at_) << key << ": " << read.error().Describe();
        EXPECT_TRUE(read.error().code == ErrorCode::kCorruption && NamesDamage(read.error()))
            << read.error().Describe();
      } else {
        EXPECT_EQ(*read, written.value) << key;
      }
    }
    CheckScan();
    const Result<void> sound = engine_.engine().CheckInvariants();
    EXPECT_TRUE(sound.has_value()) << sound.error().Describe();
    return unreadable;
  }

 private:
  struct Written {
    std::optional<std::string> value;
    std::uint64_t time = 0;
  };

  bool NamesDamage(const Error& error) const {
    return std::ranges::any_of(damaged_, [&error](const std::string& name) {
      return error.context.find(name) != std::string::npos;
    });
  }

  // A scan must return exactly the live entries until it ends or fails.
  void CheckScan() {
    Iterator iterator = engine_.engine().NewIterator({});
    auto next = keys_.begin();
    const auto skip_deleted = [&] {
      while (next != keys_.end() && !next->second.value) {
        ++next;
      }
    };
    skip_deleted();
    for (iterator.SeekToFirst(); iterator.valid(); iterator.Next()) {
      ASSERT_NE(next, keys_.end());
      ASSERT_EQ(iterator.key(), next->first);
      ASSERT_EQ(iterator.value(), *next->second.value);
      ++next;
      skip_deleted();
    }
    EXPECT_TRUE(next == keys_.end() || !iterator.status());
  }

  Options options_ = SmallOptions();
  Random random_;
  TestEngine engine_;
  std::map<std::string, Written> keys_;
  std::uint64_t time_ = 0;
  std::uint64_t damaged_at_ = 0;
  std::vector<std::string> damaged_;
};

TEST(DamagedMerge, ACorruptLevelZeroBlockDoesNotStopCompactions) {
  DamagedDatabase database;
  database.WriteSome(60);
  database.Flush();
  ASSERT_FALSE(database.version().tables(0).empty());
  // The first block of the largest table.
  database.DamageAt(database.version().tables(0).back()->meta(), 60);
  database.Reopen();
  for (int round = 0; round < 40; ++round) {
    database.WriteSome(100);
    database.engine().scheduler().RunUntilIdle();
    ASSERT_LE(database.version().tables(0).size(), 12u) << "round " << round;
  }
  EXPECT_LE(database.Check(), 20);
  EXPECT_EQ(CountDamagedTables(database.version()), 1u);
  database.Reopen();
  EXPECT_EQ(CountDamagedTables(database.version()), 1u);
  database.WriteSome(2'000);
  database.Settle();
  EXPECT_LE(database.Check(), 20);
  EXPECT_LE(LoadOfLevel0(database.version()).tables, 4u);
}

TEST(DamagedMerge, ACorruptTombstoneDoesNotResurrectKeys) {
  DamagedDatabase database;
  for (std::uint64_t i = 0; i < 200; ++i) {
    database.Write(ScriptRunner::Key(i), std::string(50, 'v'));
  }
  database.Flush();
  database.engine().engine().CompactRange({}).value();
  for (std::uint64_t i = 0; i < 200; ++i) {
    database.Write(ScriptRunner::Key(i), std::nullopt);
  }
  database.Flush();
  database.Damage(database.version().tables(0).front()->meta(), 0.2);
  database.Reopen();
  EXPECT_GT(database.Check(), 0);
  static_cast<void>(database.engine().engine().CompactRange({}));
  EXPECT_GT(database.Check(), 0);
  database.Reopen();
  EXPECT_GT(database.Check(), 0);
}

TEST(DamagedMerge, ACorruptFilterLosesNoData) {
  DamagedDatabase database;
  database.WriteSome(80);
  database.Flush();
  const TableMeta table = database.version().tables(0).front()->meta();
  const std::string bytes =
      ReadWholeFile(database.engine().memory(), DamagedDatabase::PathOf(table)).value();
  const std::size_t footer_at = bytes.size() - table_format::kFooterBytes;
  const auto footer =
      table_format::ParseFooter(std::string_view(bytes).substr(footer_at), footer_at).value();
  const auto description =
      table_format::ParseDescription(
          std::string_view(bytes).substr(footer.properties.offset, footer.properties.stored_bytes -
                                                                       table_format::kTrailerBytes))
          .value();
  database.DamageAt(table, description.filter.offset + 5);
  database.Reopen();
  database.engine().engine().CompactRange({}).value();
  EXPECT_EQ(database.Check(), 0);
  EXPECT_EQ(CountDamagedTables(database.version()), 0u);
}

// The table stays in place, and compactions continue above and below it.
TEST(DamagedMerge, AnUnopenableTableDoesNotStopCompactions) {
  DamagedDatabase database;
  database.WriteSome(60);
  database.Flush();
  database.Damage(database.version().tables(0).front()->meta(), 1);
  database.Reopen();
  for (int round = 0; round < 40; ++round) {
    database.WriteSome(100);
    database.engine().scheduler().RunUntilIdle();
    ASSERT_LE(LoadOfLevel0(database.version()).tables, 8u) << "round " << round;
  }
  database.Check();
  database.Reopen();
  database.WriteSome(1'000);
  database.Settle();
  database.Check();
}

TEST(DamagedMerge, ReadErrorsStopNeitherWritesNorCompactions) {
  DamagedDatabase database;
  database.WriteSome(100);
  database.Flush();
  const std::string name = Describe(database.version().tables(0).front()->meta().name);
  database.Reopen();
  database.engine().files().Plant(
      {.kind = OperationKind::kRead, .name_part = name, .for_ever = true});
  database.WriteSome(3'000);
  database.Settle();
  EXPECT_LE(LoadOfLevel0(database.version()).tables, 8u);
  EXPECT_EQ(CountDamagedTables(database.version()), 1u);

  database.engine().files().ClearFaults();
  database.engine().scheduler().Advance(std::chrono::minutes(2));
  database.engine().scheduler().RunUntilIdle();
  EXPECT_EQ(database.Check(), 0);
  EXPECT_EQ(CountDamagedTables(database.version()), 0u);
}

TEST(DamagedMerge, HeldEntriesSpanNoTableThatStaysInTheirLevel) {
  TestEngine test;
  Options options;
  options.block_bytes = 1 << 20;
  options.compression = Compression::kNone;
  options.auto_compaction = false;
  test.Open(options).value();
  const auto move_to_level1 = [&] {
    test.engine().Flush().value();
    test.Handle().CompactLevel(0).value();
  };
  for (int key = 2'000; key < 3'000; ++key) {
    test.Put(std::to_string(key), std::string(200, 'v')).value();
  }
  move_to_level1();
  test.Handle().CompactLevel(1).value();
  const TableMeta table = test.engine().CurrentViewReference()->version->tables(2).front()->meta();
  test.Close().value();
  test.memory()
      .OpenSlotted(DamagedDatabase::PathOf(table))
      .value()
      ->Write(table.bytes() / 3, "damage")
      .value();
  test.Open(options).value();
  test.engine().CompactRange({}).value();  // Finds the damage.
  const std::vector<std::string> keys = {"1900", "2100", "2500", "2501", "2900", "3100"};
  for (std::size_t i = 0; i < keys.size(); i += 2) {
    test.Put(keys[i], "new").value();
    test.Put(keys[i + 1], "new").value();
    move_to_level1();
  }
  const auto compacted = test.Handle().CompactLevel(1);
  ASSERT_TRUE(compacted) << compacted.error().Describe();
  for (const std::string& key : keys) {
    EXPECT_EQ(test.Get(key).value(), "new") << key;
  }
}

TEST(DamagedMerge, RetriesFailedTableDeletions) {
  DamagedDatabase database;
  database.WriteSome(300);
  database.engine().files().Plant(
      {.kind = OperationKind::kDelete, .name_part = ".sst", .for_ever = true});
  database.WriteSome(2'000);
  database.engine().engine().CompactRange({}).value();
  const auto tables = [&database] {
    int count = 0;
    for (const std::string& name : database.engine().memory().List(kTestDirectory).value()) {
      count += name.ends_with(".sst") ? 1 : 0;
    }
    return count;
  };
  const auto live = [&database] { return static_cast<int>(database.version().table_count()); };
  EXPECT_GT(tables(), live());
  database.engine().files().ClearFaults();
  database.engine().scheduler().Advance(std::chrono::seconds(10));
  database.engine().scheduler().RunUntilIdle();
  EXPECT_EQ(tables(), live());
  EXPECT_EQ(database.Check(), 0);
}

TEST(DamagedMerge, OlderValuesNeverReappear) {
  ForSeeds(1, IsSample() ? 5 : 30, [](std::uint64_t seed) {
    DamagedDatabase database(seed);
    database.WriteSome(1'500);
    for (int round = 0; round < 12 && !testing::Test::HasFailure(); ++round) {
      database.DamageAny();
      database.WriteSome(static_cast<int>(database.random().Below(800)));
      if (database.random().OneIn(3)) {
        database.Settle();
      }
      if (database.random().OneIn(4)) {
        static_cast<void>(database.engine().engine().CompactRange({}));
      }
      if (database.random().OneIn(4)) {
        database.Reopen();
      }
      database.Check();
    }
    database.Settle();
    EXPECT_LE(LoadOfLevel0(database.version()).tables, 8u);
  });
}

}  // namespace
}  // namespace firn::damaged_merge_test
