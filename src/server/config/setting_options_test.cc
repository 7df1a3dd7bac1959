// SPDX-License-Identifier: Apache-2.0
#include "server/config/setting_options.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>

#include "db/option_table_testing.h"
#include "db/option_values.h"
#include "server/config/config_loader.h"

namespace firn::server::setting_options_test {
namespace {

// Returns the text of the value that `text` sets, or the error.
template <typename T>
std::string RoundTrip(std::string_view text, std::string_view name = "option") {
  T member{};
  const Result<void> parsed = ParseOption({.name = name}, &member, text);
  return parsed ? FormatOption({.name = name}, &member) : parsed.error().context;
}

TEST(SettingOptions, ConvertsEveryTypeOfOption) {
  EXPECT_EQ(RoundTrip<bool>("on"), "true");
  EXPECT_EQ(RoundTrip<unsigned>("2048"), "2048");
  EXPECT_EQ(RoundTrip<unsigned>("2KiB"), "'2KiB' is not a number from 0 to 1000000000");
  EXPECT_EQ(RoundTrip<std::uint64_t>("8192MiB", "some_bytes"), "8GiB");
  EXPECT_EQ(RoundTrip<unsigned>("4GiB", "some_bytes"),
            "'4GiB' is not an integer from 0 to 4294967295");
  EXPECT_EQ(RoundTrip<int>("-7"), "-7");
  EXPECT_EQ(RoundTrip<std::int16_t>("0.5"), "'0.5' is not an integer from -32768 to 32767");
  EXPECT_EQ(RoundTrip<double>("1.25e-1"), "0.125");
  EXPECT_EQ(RoundTrip<double>("1x"), "'1x' is not a finite number");
  EXPECT_EQ(RoundTrip<double>("nan"), "'nan' is not a finite number");
  EXPECT_EQ(RoundTrip<std::chrono::seconds>("1500ms"), "2s");
  EXPECT_EQ(RoundTrip<Compression>("zstd"), "zstd");
  EXPECT_EQ(RoundTrip<Compression>("2"), "'2' is not one of none, lz4, zstd, dense");
  EXPECT_EQ(RoundTrip<std::string>(" a,b "), " a,b ");
  EXPECT_EQ(RoundTrip<std::optional<unsigned>>(""), "");
  EXPECT_EQ(RoundTrip<std::optional<unsigned>>("0"), "0");
}

TEST(SettingOptions, OffersEveryOptionButThoseThatAReplicaCannotHonour) {
  std::string withheld;
  for (const OptionRow& row : OptionTable()) {
    if (row.setting.empty() && row.scope == OptionScope::kAll) {
      withheld.append(row.name).append(" ");
    }
    EXPECT_EQ(std::ranges::count(Settings(), row.setting, &Setting::name),
              row.setting.empty() ? 0 : 1)
        << row.name;
  }
  // A replica creates and writes its store itself, and the Raft log replaces the engine's logs.
  EXPECT_EQ(withheld,
            "create_if_missing error_if_exists in_memory read_only durability wal wal_append "
            "sync_interval keep_changes_for change_retention ");
}

TEST(SettingOptions, EachSettingChangesItsOptionAndNoOther) {
  for (const OptionRow& row : OptionTable()) {
    if (row.setting.empty()) {
      continue;
    }
    const OptionValues expected = WithChanged(row);
    OptionValues shown = expected;
    const Result<LoadedConfig> loaded =
        LoadConfig({.defaults = {{std::string(row.setting), FormatOption(row, row.field(shown))}}});
    ASSERT_TRUE(loaded) << loaded.error().context;
    EXPECT_EQ(Differences({.options = loaded->config.engine, .extended = loaded->config.extended},
                          expected),
              "")
        << row.name;
  }
}

TEST(SettingOptions, AValueOutOfRangeIsReportedByTheNameOfItsSetting) {
  EXPECT_EQ(LoadConfig({.flags = {{"block-size", "2MiB"}}}).error().context,
            "block-size is 2097152, must be in the range 1024 to 1048576");
}

TEST(SettingOptions, ASecretOptionMakesASecretSetting) {
  const OptionRow row = FindOptionRow("cache_directory")->Setting("key", "A key").Secret();
  const Setting setting = SettingOf(row);
  EXPECT_TRUE(setting.is_secret);
  Config config;
  ASSERT_TRUE(setting.set(config, "text"));
  EXPECT_EQ(config.extended.cache_directory, "text");
}

}  // namespace
}  // namespace firn::server::setting_options_test
