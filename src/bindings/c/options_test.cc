// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <variant>

#include "bindings/c/handles.h"
#include "db/option_table_testing.h"
#include "firn/c.h"

namespace firn::c::options_test {
namespace {

std::string TextOf(firn_error* error) {
  const std::string text = error != nullptr ? firn_error_text(error) : "";
  firn_error_free(error);
  return text;
}

firn_error* Set(firn_options* options, const char* name, const OptionValue& value) {
  if (const auto* text = std::get_if<std::string>(&value)) {
    return firn_options_set_string(options, name, text->data(), text->size());
  }
  if (const auto* real = std::get_if<double>(&value)) {
    return firn_options_set_double(options, name, *real);
  }
  if (const auto* duration = std::get_if<std::chrono::milliseconds>(&value)) {
    return firn_options_set(options, name, static_cast<std::uint64_t>(duration->count()));
  }
  const auto* on = std::get_if<bool>(&value);
  return firn_options_set(options, name, on != nullptr ? *on : std::get<std::uint64_t>(value));
}

TEST(COptions, EachNameChangesItsOptionAndNoOther) {
  for (const OptionRow& row : OptionTable()) {
    firn_options options;
    EXPECT_EQ(TextOf(Set(&options, std::string(row.name).c_str(), ChangedValue(row))), "");
    EXPECT_EQ(Differences(options.open.values(), WithChanged(row)), "") << row.name;
  }
}

TEST(COptions, ARefusedValueIsExplainedAndChangesNothing) {
  firn_options options;
  const std::string start = "invalid argument: option ";
  EXPECT_EQ(TextOf(firn_options_set_double(&options, "level_ratio", 2.5)),
            start + "\"level_ratio\" must be an integer from 0 to 4294967295");
  EXPECT_EQ(TextOf(firn_options_set_string(&options, "compression", nullptr, 0)),
            start + "\"compression\" must be one of none, lz4, zstd, dense");
  EXPECT_EQ(TextOf(firn_options_set(&options, "compression", 3)),
            start + "\"compression\" is out of range: 3");
  EXPECT_EQ(TextOf(firn_options_set(&options, "cache_directory", 1)),
            start + "\"cache_directory\" must be a string");
  EXPECT_EQ(TextOf(firn_options_set_double(&options, "ratio", 1)), start + "\"ratio\" is unknown");
  EXPECT_EQ(Differences(options.open.values(), {}), "");
}

TEST(COptions, OnlySizesTakeAUnit) {
  firn_options options;
  EXPECT_EQ(TextOf(firn_options_set_string(&options, "memtable_bytes", "1.5MiB", 6)), "");
  EXPECT_EQ(options.open.options().memtable_bytes, 3U << 19);
  EXPECT_NE(TextOf(firn_options_set_string(&options, "level_ratio", "1K", 2)), "");
}

TEST(COptions, CompressionAppliesToDatabasesAndKeyspaces) {
  firn_options options;
  EXPECT_EQ(TextOf(firn_options_set_string(&options, "compression", "zstd", 4)), "");
  EXPECT_TRUE(options.open.options().compression == Compression::kZstd);
  EXPECT_TRUE(options.keyspace.compression == Compression::kZstd);
  EXPECT_EQ(TextOf(firn_options_set_string(&options, "compression", "dense", 5)), "");
  EXPECT_TRUE(options.open.options().compression == Compression::kDense);
  EXPECT_TRUE(options.keyspace.compression == Compression::kDense);
}

}  // namespace
}  // namespace firn::c::options_test
