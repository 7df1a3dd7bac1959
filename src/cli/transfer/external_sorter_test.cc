// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/external_sorter.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <tuple>

#include "base/random.h"
#include "env/testing/temporary_directory.h"

namespace firn::transfer::external_sorter_test {
namespace {

using Items = std::vector<std::tuple<std::string, std::uint64_t, std::string>>;

// Keys share long prefixes and end in zeros, on which heads tie. Some items exceed the buffers.
Items RandomItems(Random& random, std::uint64_t count) {
  Items items;
  for (std::uint64_t i = 0; i < count; ++i) {
    std::string key;
    for (std::uint64_t parts = random.Below(8); parts > 0; --parts) {
      key.append(random.OneIn(4) ? 1 : 9, "\0a\xff"[random.Below(3)]);
    }
    key.append(random.OneIn(500) ? 40'000 : 0, 'k');
    const std::size_t value_bytes = random.Below(random.OneIn(200) ? 300'000 : 100);
    items.emplace_back(key, count - i, std::string(value_bytes, static_cast<char>(i)));
  }
  return items;
}

Items Visit(ExternalSorter& sorter, ExternalSorter::Content content) {
  Items items;
  sorter
      .ForEach(content,
               [&](const SortItem& item) -> Result<void> {
                 items.emplace_back(item.key, item.rank, item.value);
                 return {};
               })
      .value();
  return items;
}

TEST(ExternalSorter, SortsInMemoryInOnePassAndInSeveral) {
  const TemporaryDirectory directory;
  Random random(1);
  for (const std::size_t memory_bytes : {64U << 20, 1U << 20, 200U << 10, 20U << 10}) {
    for (const std::uint64_t count : {0U, 1U, 3000U}) {
      Items items = RandomItems(random, count);
      ExternalSorter sorter(memory_bytes, directory.path());
      for (const auto& [key, rank, value] : items) {
        sorter.Add({.key = key, .rank = rank, .value = value}).value();
      }
      sorter.Finish().value();
      EXPECT_TRUE(std::filesystem::is_empty(directory.path()));
      std::ranges::sort(items);
      EXPECT_TRUE(std::ranges::equal(
          Visit(sorter, ExternalSorter::Content::kKeys), items,
          [](const auto& a, const auto& b) { return std::get<1>(a) == std::get<1>(b); }));
      EXPECT_TRUE(Visit(sorter, ExternalSorter::Content::kKeysAndValues) == items) << memory_bytes;
    }
  }
}

TEST(ExternalSorter, NeedsItsDirectoryOnlyOnceMemoryIsFull) {
  const TemporaryDirectory directory;
  ExternalSorter sorter(1000, directory / "missing");
  const std::string value(600, 'v');
  EXPECT_TRUE(sorter.Add({.key = "a", .value = value}).has_value());
  const Result<void> added = sorter.Add({.key = "b", .value = value});
  ASSERT_FALSE(added.has_value());
  EXPECT_NE(added.error().context.find("--temp-dir"), std::string::npos);
}

}  // namespace
}  // namespace firn::transfer::external_sorter_test
