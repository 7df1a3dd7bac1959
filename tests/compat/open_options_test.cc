// SPDX-License-Identifier: Apache-2.0
//
// OpenOptions, through which a release adds options without changing a layout.
#include "firn/open_options.h"

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <string>
#include <type_traits>
#include <variant>

#include "db/database_handle.h"
#include "db/option_table_testing.h"
#include "env/testing/temporary_directory.h"
#include "firn/archive_reader.h"
#include "golden/golden.h"

namespace firn::open_options_test {
namespace {

using namespace std::literals;

static_assert(sizeof(OpenOptions) == sizeof(void*));

std::string Join(std::string_view, std::optional<std::string_view> value,
                 std::string_view operand) {
  return std::string(value.value_or("")).append(operand);
}

std::string DefaultOf(const OptionField& field) {
  const OptionValue value = field.Get();
  if (const auto* number = std::get_if<std::uint64_t>(&value)) {
    return field.type() == OptionType::kEnum ? std::string(field.enumerators()[*number])
                                             : std::to_string(*number);
  }
  if (const auto* real = std::get_if<double>(&value)) {
    return FormatReal(*real);
  }
  if (const auto* duration = std::get_if<std::chrono::milliseconds>(&value)) {
    return std::to_string(duration->count());
  }
  if (const auto* on = std::get_if<bool>(&value)) {
    return *on ? "true" : "false";
  }
  const auto* text = std::get_if<std::string>(&value);
  return text != nullptr && !text->empty() ? *text : "-";
}

std::string LineOf(const OptionRow& row) {
  constexpr const char* kTypes[] = {"boolean",  "unsigned", "signed", "real",
                                    "duration", "enum",     "string"};
  constexpr const char* kScopes[] = {"all", "archive", "reader", "archive_reader"};
  OptionValues defaults;
  const OptionField field = row.field(defaults);
  std::string line = std::string(row.name) + " " + kTypes[static_cast<int>(field.type())] + " " +
                     kScopes[static_cast<int>(row.scope)] + " " + DefaultOf(field);
  for (const std::string_view name : field.enumerators()) {
    line.append(" ").append(name);
  }
  return row.range ? line + " " + FormatReal(row.range->min) + " " + FormatReal(row.range->max)
                   : line;
}

TEST(OpenOptions, TheListThatOtherLanguagesWalkIsCurrent) {
  golden::RunFile("tests/compat/options.golden", [](const golden::Command&) {
    std::string text;
    for (const OptionRow& row : OptionTable()) {
      text += LineOf(row) + "\n";
    }
    return text;
  });
}

TEST(OpenOptions, EachNameChangesItsOptionAndNoOther) {
  for (const OptionRow& row : OptionTable()) {
    OpenOptions options;
    std::visit(
        [&]<typename T>(const T& value) {
          if constexpr (!std::is_same_v<T, std::monostate>) {
            options.Set(row.name, value);
          }
        },
        ChangedValue(row));
    EXPECT_EQ(Differences(options.values(), WithChanged(row)), "") << row.name;
  }
}

TEST(OpenOptions, TakesLiteralsAndIsCopiedByValue) {
  OpenOptions first({.level_ratio = 5});
  OpenOptions second = first;
  second.Set("wal", false)
      .Set("level_ratio", 6)
      .Set("compression", "zstd")
      .Set("sync_interval", 2s);
  EXPECT_EQ(Differences(first.values(), second.values()),
            "level_ratio wal compression sync_interval");
  first = second;
  second.options().sync_interval = 1s;
  EXPECT_EQ(first.options().sync_interval.count(), 2000);
}

// The struct cannot tell kDisk from its default. Every other way to ask for it is refused.
TEST(OpenOptions, WithoutAWalOnlyTheDefaultDurabilityMayBeDisk) {
  const TemporaryDirectory directory;
  const std::string path = directory / "db";
  const auto is_refused = [](const auto& result) {
    return !result && result.error().code == ErrorCode::kInvalidArgument &&
           result.error().context.contains("wal");
  };
  EXPECT_TRUE(is_refused(OpenOptions({.wal = false}).Set("durability", "disk").Open(path)));
  Database database = Database::Open(path, {.wal = false}).value();
  ASSERT_TRUE(database.Put("key", "1") && database.Add("key", 1));
  const WriteOptions synced{.durability = Durability::kDisk};
  EXPECT_TRUE(is_refused(database.Put("key", "refused", synced)));
  EXPECT_TRUE(is_refused(database.Increment("key", 1, synced)));
  {
    Transaction transaction = database.Begin();
    transaction.Delete("key");
    EXPECT_TRUE(is_refused(transaction.Commit(synced)));
  }
  EXPECT_TRUE(is_refused(database.SetOptions({.durability = Durability::kDisk})));
  database.Close().value();
  EXPECT_EQ(Database::Open(path, {.wal = false})->Get("key").value(), "2");
}

TEST(OpenOptions, HasTheDefaultsOfTheReleasedStructs) {
  EXPECT_EQ(ExtendedOptions().cache_bytes, ArchiveReaderOptions().cache_bytes);
}

TEST(OpenOptions, ExtendedOptionsReachTheEnvironmentOfTheEngine) {
  EXPECT_EQ(SystemEnvironment(OpenOptions().Set("cache_bytes", 7).values()).extended.cache_bytes,
            7U);
}

TEST(OpenOptions, ASizeMayHaveAUnit) {
  EXPECT_EQ(OpenOptions().Set("memory_budget_bytes", "512Mi").options().memory_budget_bytes,
            512U << 20);
  EXPECT_FALSE(OpenOptions().Set("memory_budget_bytes", "much").values().status);
}

TEST(OpenOptions, EveryWayToOpenReportsTheFirstMistake) {
  const TemporaryDirectory directory;
  const auto store = OpenDirectoryStore(directory / "store").value();
  const std::string path = directory / "db";
  OpenOptions options;
  options.Set("sync_interval", 5).Set("colour", "blue");
  const Error first{ErrorCode::kInvalidArgument, "option sync_interval must be a duration"};
  EXPECT_EQ(options.Open(path).error(), first);
  EXPECT_EQ(options.OpenReader(path).error(), first);
  EXPECT_EQ(options.OpenArchiveReader(store).error(), first);
  EXPECT_EQ(options.OpenArchiveAt(store, {}, path).error(), first);
  EXPECT_EQ(options.RestoreArchive(store, path).error(), first);
  EXPECT_EQ(options.SetArchiveStore(store).Open(path).error(), first);
  EXPECT_EQ(OpenOptions().Set("colour", 1).Open(path).error().context, "option colour is unknown");
  EXPECT_FALSE(OpenOptions().Set("level0_bytes_max", -1).Open(path));
  EXPECT_FALSE(std::filesystem::exists(path));
}

TEST(OpenOptions, OneValueServesEveryWayToOpen) {
  const TemporaryDirectory directory;
  const auto store = OpenDirectoryStore(directory / "store").value();
  OpenOptions options;
  options.SetMergeOperator("", {.merge = Join}).SetArchive({.store = store}).SetPollInterval(0ms);
  options.SetArchiveReaderCache(directory / "cache", 1 << 20);
  Database database = options.Open(directory / "db").value();
  ASSERT_TRUE(database.Put("key", "a") && database.Merge("key", "b") && database.SyncArchive());

  EXPECT_EQ(options.OpenReader(directory / "db")->database().Get("key").value(), "ab");
  EXPECT_EQ(options.OpenArchiveReader(store)->database().Get("key").value(), "ab");
  EXPECT_TRUE(std::filesystem::exists(directory / "cache"));
  EXPECT_EQ(options.OpenArchiveAt(store, {}, directory / "scratch")->Get("key").value(), "ab");
  EXPECT_FALSE(OpenOptions({.in_memory = true}).RestoreArchive(store, directory / "restored"));
  ASSERT_TRUE(options.RestoreArchive(store, directory / "restored"));
  const Database restored = options.SetArchiveStore(nullptr).Open(directory / "restored").value();
  EXPECT_EQ(restored.Get("key").value(), "ab");
  EXPECT_FALSE(restored.GetArchiveStatus());
}

}  // namespace
}  // namespace firn::open_options_test
