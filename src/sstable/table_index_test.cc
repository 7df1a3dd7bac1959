// SPDX-License-Identifier: Apache-2.0
#include "sstable/table_index.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "sstable/table_testing.h"

namespace firn::table_index_test {
namespace {

using table_testing::RandomBytes;

std::string Separator(std::string_view last, std::string_view next) {
  std::string out;
  ShortestSeparator(last, next, out);
  return out;
}

TEST(Separator, IsAsShortAsTheKeysAllow) {
  EXPECT_EQ(Separator("apple", "banana"), "b");
  EXPECT_EQ(Separator("apple", "b"), "aq");
  EXPECT_EQ(Separator("abc", "abcd"), "abc");
  EXPECT_EQ(Separator("abc1", "abd"), "abc2");
  EXPECT_EQ(Separator("ab\xff\xff", "ac"), "ab\xff\xff");
  EXPECT_EQ(Separator("", "a"), "");
}

TEST(Separator, LiesBetweenAnyTwoKeys) {
  Random random(3);
  for (int i = 0; i < 20'000; ++i) {
    std::string a = RandomBytes(random, random.Below(6), i % 2 == 0 ? 3 : 256);
    std::string b = RandomBytes(random, random.Below(6), i % 2 == 0 ? 3 : 256);
    if (a == b) {
      continue;
    }
    if (b < a) {
      std::swap(a, b);
    }
    const std::string between = Separator(a, b);
    ASSERT_LE(a, between);
    ASSERT_LT(between, b);
    ASSERT_LE(between.size(), std::max(a.size(), b.size()));
  }
}

TEST(TableIndex, RejectsNonContiguousBlocks) {
  TableIndexBuilder builder;
  builder.Add({.offset = 0, .stored_bytes = 100, .raw_bytes = 91}, {"a", {1}, Kind::kPut, ""}, "b");
  builder.AddLast({.offset = 101, .stored_bytes = 100, .raw_bytes = 91}, "c");
  std::string bytes;
  builder.Finish(bytes);
  const auto index = TableIndex::Parse(bytes, 201);
  ASSERT_FALSE(index);
  EXPECT_EQ(index.error().Describe(),
            "corruption: index lists block 1 @101 of 100 bytes, expected @100");
}

TEST(TableIndex, RejectsAnOversizedBlock) {
  TableIndexBuilder builder;
  builder.AddLast({.offset = 0, .stored_bytes = 100, .raw_bytes = UINT32_MAX}, "c");
  std::string bytes;
  builder.Finish(bytes);
  EXPECT_FALSE(TableIndex::Parse(bytes, 100));
}

struct Sizes {
  std::uint32_t stored_bytes_max;
  bool compressed;
};

class CompactedIndex : public testing::TestWithParam<Sizes> {};

INSTANTIATE_TEST_SUITE_P(Sizes, CompactedIndex,
                         testing::Values(Sizes{8000, false}, Sizes{8000, true},
                                         Sizes{60'000'000, false}));

// With the last parameter, the blocks span more than 4 GiB.
TEST_P(CompactedIndex, MatchesTheOriginal) {
  Random random(1);
  const std::uint64_t begin = std::uint64_t{5} << 32;
  table_format::BlockExtent block{.offset = begin};
  TableIndexBuilder builder;
  std::string bytes;
  const auto key = [](std::uint64_t i) { return "user:" + std::to_string(1'000'000 + 13 * i); };
  constexpr std::uint64_t kBlocks = 200;
  for (std::uint64_t i = 0; i < kBlocks; ++i) {
    block.offset = block.end();
    block.stored_bytes =
        static_cast<std::uint32_t>(100 + random.Below(GetParam().stored_bytes_max));
    block.raw_bytes = GetParam().compressed
                          ? block.stored_bytes + 100
                          : block.stored_bytes - std::uint32_t{table_format::kTrailerBytes};
    if (i + 1 < kBlocks) {
      builder.Add(block, {key(i), {1}, Kind::kPut, ""}, key(i + 1));
    } else {
      builder.AddLast(block, key(i));
    }
  }
  builder.Finish(bytes);
  const TableIndex whole = TableIndex::Parse(bytes, block.end(), begin).value();
  const TableIndex compacted = TableIndex::Parse(bytes, block.end(), begin).value().Compacted();
  ASSERT_EQ(compacted.block_count(), kBlocks);
  for (std::uint32_t i = 0; i < kBlocks; ++i) {
    ASSERT_EQ(compacted.extent(i).offset, whole.extent(i).offset) << i;
    ASSERT_EQ(compacted.extent(i).stored_bytes, whole.extent(i).stored_bytes) << i;
    ASSERT_EQ(compacted.extent(i).raw_bytes, whole.extent(i).raw_bytes) << i;
    ASSERT_EQ(compacted.Find(key(i), {1}), whole.Find(key(i), {1}));
    ASSERT_EQ(compacted.Find(key(i) + "a", {1}), whole.Find(key(i) + "a", {1}));
  }
  if (GetParam().stored_bytes_max == 8000) {
    EXPECT_LT(compacted.memory_bytes(), whole.memory_bytes() * 3 / 4);
  }
}

TEST(TableIndex, MapsEachVersionOfASplitKeyToItsBlock) {
  TableIndexBuilder builder;
  builder.Add({.offset = 0, .stored_bytes = 10, .raw_bytes = 1}, {"k", {9}, Kind::kPut, ""}, "k");
  builder.Add({.offset = 10, .stored_bytes = 10, .raw_bytes = 1}, {"k", {5}, Kind::kPut, ""}, "k");
  builder.AddLast({.offset = 20, .stored_bytes = 10, .raw_bytes = 1}, "k");
  std::string bytes;
  builder.Finish(bytes);
  const TableIndex index = TableIndex::Parse(bytes, 30).value();
  EXPECT_EQ(index.Find("k", {10}), 0u);
  EXPECT_EQ(index.Find("k", {9}), 0u);
  EXPECT_EQ(index.Find("k", {8}), 1u);
  EXPECT_EQ(index.Find("k", {5}), 1u);
  EXPECT_EQ(index.Find("k", {4}), 2u);
  EXPECT_EQ(index.Find("a", {4}), 0u);
  EXPECT_EQ(index.Find("l", {4}), 3u);
}

}  // namespace
}  // namespace firn::table_index_test
