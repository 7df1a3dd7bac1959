// SPDX-License-Identifier: Apache-2.0
#include "db/option_table.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>

#include "db/option_values.h"
#include "db/tree/engine_setup.h"

namespace firn::option_table_test {
namespace {

// Sets one option by its name, and returns what CheckOptions objects to.
std::string ObjectionTo(std::string_view name, std::uint64_t value) {
  OptionValues values;
  Options& options = values.options;
  const OptionField field = FindOption(values, name).value();
  if (name ==
      "durability") {  // A field refuses an unknown enumerator, but the struct can hold one.
    options.durability = static_cast<Durability>(value);
  } else if (name == "wal_append") {
    options.wal_append = static_cast<WalAppend>(value);
  } else if (name == "compression") {
    options.compression = static_cast<Compression>(value);
  } else {
    EXPECT_TRUE(field.Set(value) || field.Set(std::chrono::milliseconds(value)));
  }
  const Result<void> checked = CheckOptions(options);
  return checked ? "" : checked.error().context;
}

TEST(OptionTable, AcceptsBothEndsOfEachReleasedRangeAndNothingBeyond) {
  const struct {
    std::string name;
    std::uint64_t min;
    std::uint64_t max;
  } ranges[] = {
      {"memory_budget_bytes", 65'536, 17'592'186'044'416},
      {"memtable_bytes", 1024, 4'294'967'296},
      {"block_bytes", 1024, 1'048'576},
      {"bloom_bits_per_key", 0, 32},
      {"table_bytes", 4096, 1'073'741'824},
      {"level0_tables_max", 1, 1000},
      {"level_ratio", 2, 100},
      {"durability", 0, 1},
      {"wal_append", 0, 2},
      {"compression", 0, 3},
      {"sync_interval", 0, 3'600'000},
      {"background_threads", 0, 1024},
  };
  for (const auto& [name, min, max] : ranges) {
    const std::string range =
        ", must be in the range " + std::to_string(min) + " to " + std::to_string(max);
    EXPECT_EQ(ObjectionTo(name, min), "");
    EXPECT_EQ(ObjectionTo(name, max), "");
    EXPECT_EQ(ObjectionTo(name, max + 1),
              "option " + name + " is " + std::to_string(max + 1).append(range));
    if (min > 0) {
      EXPECT_EQ(ObjectionTo(name, min - 1),
                "option " + name + " is " + std::to_string(min - 1).append(range));
    }
  }
}

TEST(OptionTable, ARangeLimitsRealsSignedIntegersAndTheLengthOfStrings) {
  const OptionRow row = OptionRow{.name = "option"}.Range(-2, 2.5);
  const auto problem = [&](auto member) { return RangeProblem(row, &member).value_or(""); };
  const std::string range = ", must be in the range -2 to 2.5";
  EXPECT_EQ(problem(2.5) + problem(-2) + problem(std::optional<std::string>()), "");
  EXPECT_EQ(problem(2.6), "is 2.6" + range);
  EXPECT_EQ(problem(-3), "is -3" + range);
  EXPECT_EQ(problem(std::chrono::milliseconds(-5)), "is -5" + range);
  EXPECT_EQ(problem(std::string("secret")), "is 6 bytes long" + range);
}

TEST(OptionTable, RejectsContradictions) {
  EXPECT_EQ(CheckOptions({.error_if_exists = true, .read_only = true}).error().context,
            "option read_only conflicts with error_if_exists");
  EXPECT_EQ(CheckOptions({.create_if_missing = false, .error_if_exists = true}).error().context,
            "option error_if_exists requires create_if_missing");
  EXPECT_TRUE(CheckOptions({.wal = false}));  // Although the default durability is kDisk.
}

TEST(OptionTable, FindsOnlyTheOptionsOfTheGivenStruct) {
  OptionValues values;
  MutableOptions changed;
  EXPECT_TRUE(FindOption(values, "wal") == OptionField(&values.options.wal));
  EXPECT_TRUE(FindOption(changed, "durability") == OptionField(&changed.durability));
  EXPECT_FALSE(FindOption(changed, "wal"));
  EXPECT_FALSE(FindOption(values, "expire_after"));
}

TEST(OptionTable, AChangeLeavesOtherOptionsAlone) {
  Options options{.durability = Durability::kDisk, .background_bytes_per_second = 7};
  const auto live = MakeLiveOptions(options);
  const MutableOptions changed{.memtable_bytes = 4096, .auto_compaction = false};
  ApplyChanges(changed, options);
  ApplyChanges(changed, *live);
  EXPECT_EQ(options.memtable_bytes, 4096U);
  EXPECT_FALSE(options.auto_compaction);
  EXPECT_EQ(options.durability, Durability::kDisk);
  EXPECT_FALSE(live->auto_compaction);
  EXPECT_TRUE(live->compact_when_idle);
  EXPECT_EQ(live->durability.load(), Durability::kDisk);
  EXPECT_EQ(live->background_bytes_per_second.load(), 7U);
}

TEST(OptionNames, OldAndNewAreInterchangeable) {
  static_assert(std::is_same_v<MutableOptions, ChangedOptions>);
  OptionValues values{.options = {.keep_changes_for = std::chrono::hours(1)}};
  Options& options = values.options;
  EXPECT_EQ(options.change_retention(), std::chrono::hours(1));
  options.change_retention() = std::chrono::hours(2);
  EXPECT_EQ(options.keep_changes_for, std::chrono::hours(2));
  EXPECT_TRUE(FindOption(values, "change_retention") == OptionField(&options.keep_changes_for));
}

}  // namespace
}  // namespace firn::option_table_test
