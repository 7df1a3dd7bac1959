// SPDX-License-Identifier: Apache-2.0
#include "db/tree/tombstone_skip_cache.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"

namespace firn::tombstone_skip_cache_test {
namespace {

ReadHorizon At(std::uint64_t sequence) { return {.complete = {sequence}, .as_of = {sequence}}; }

EmptyRange Range(std::string lower, std::optional<std::string> upper, std::uint64_t sequence) {
  return {.lower = std::move(lower), .upper = std::move(upper), .seen = At(sequence)};
}

TEST(TombstoneSkipCache, ServesOnlyReadersAtOrAfterItsSequence) {
  TombstoneSkipCache ranges;
  EXPECT_FALSE(ranges.Find("m", At(9)));
  ranges.Add({.lower = "b", .upper = "t", .seen = {.complete = {10}, .as_of = {12}}});
  EXPECT_FALSE(ranges.Find("m", At(11)));
  EXPECT_FALSE(ranges.Find("m", {.complete = {11}, .as_of = {13}}));
  EXPECT_FALSE(ranges.Find("a", At(12)));
  EXPECT_FALSE(ranges.Find("t", At(12)));
  const auto found = ranges.Find("b", At(12));
  ASSERT_TRUE(found);
  EXPECT_EQ(found->upper, "t");
  EXPECT_EQ(found->HidesUpTo(At(12)), SequenceNumber{10});
}

TEST(TombstoneSkipCache, HidesEverythingFromReaderOfSameState) {
  EXPECT_EQ(Range("a", {}, 7).HidesUpTo(At(7)), kSequenceMax);
  EXPECT_EQ(Range("a", {}, 7).HidesUpTo(At(8)), SequenceNumber{7});
}

TEST(TombstoneSkipCache, KeepsRangesOfOldReadersAlongsideNewerOnes) {
  TombstoneSkipCache ranges;
  ranges.Add(Range("a", "m", 20));
  ranges.Add(Range("a", "f", 10));  // An old snapshot, which sees more.
  for (std::uint64_t sequence = 21; sequence < 5'000; ++sequence) {
    ranges.Add(Range("a", "m" + std::to_string(10'000 + sequence), sequence));
    ASSERT_EQ(ranges.Find("b", At(sequence))->seen.as_of.value, sequence);
    ASSERT_EQ(ranges.Find("b", At(sequence - 1))->seen.as_of.value, sequence - 1);
  }
  EXPECT_EQ(ranges.Find("b", At(10))->upper, "f");
  EXPECT_FALSE(ranges.Find("b", At(9)));
  EXPECT_EQ(ranges.count(), 2u);
}

// In any insertion order, each result is part of an added range, and the range just added can be
// found.
TEST(TombstoneSkipCache, TrimsRangesButNeverInventsThem) {
  Random random(3);
  TombstoneSkipCache ranges;
  std::vector<EmptyRange> all;
  const auto key = [&random] { return std::to_string(1000 + random.Below(400)); };
  for (std::uint64_t sequence = 1; sequence < 600; ++sequence) {
    std::string lower = key();
    std::optional<std::string> upper = key();
    if (*upper <= lower) {
      upper.reset();
    }
    const std::uint64_t read_sequence = random.OneIn(4) ? random.Below(sequence) + 1 : sequence;
    all.push_back(Range(lower, upper, read_sequence));
    ranges.Add(all.back());
    ASSERT_TRUE(ranges.Find(lower, At(read_sequence)));
    for (int looks = 0; looks < 20; ++looks) {
      const std::string wanted = key();
      const ReadHorizon reader = At(random.Below(sequence) + 1);
      const auto found = ranges.Find(wanted, reader);
      ASSERT_TRUE(!found || (found->Contains(wanted) && found->seen.as_of <= reader.complete));
      ASSERT_TRUE(!found || std::ranges::any_of(all, [&](const EmptyRange& range) {
        return range.seen.as_of == found->seen.as_of && range.lower <= found->lower &&
               (!range.upper || (found->upper && *found->upper <= *range.upper));
      }));
    }
  }
}

TEST(TombstoneSkipCache, EvictsUnusedRanges) {
  TombstoneSkipCache ranges;
  ranges.Add(Range("hot", "hot;", 1));
  for (std::uint64_t i = 1; i < 20'000; ++i) {
    const std::string key = std::to_string(100'000 + i);
    ranges.Add(Range(key, key + "0", i));
    ASSERT_TRUE(ranges.Find("hot:1", At(i)));
  }
  EXPECT_LE(ranges.count(), 2'000u);
  const std::string large(60'000, 'l');
  for (std::uint64_t i = 20'000; i < 20'100; ++i) {
    ranges.Add(Range(std::to_string(i) + large, std::to_string(i) + large + "0", i));
  }
  EXPECT_LE(ranges.count(), 4u);
}

TEST(TombstoneSkipCache, ReplacingARangeFreesItsBytes) {
  TombstoneSkipCache ranges;
  const std::string queue(100, 'q');
  for (std::uint64_t sequence = 1; sequence < 5'000; ++sequence) {
    ranges.Add(Range(queue, queue + std::to_string(10'000 + sequence), sequence));
    ASSERT_TRUE(ranges.Find(queue, At(sequence))) << sequence;
  }
}

}  // namespace
}  // namespace firn::tombstone_skip_cache_test
