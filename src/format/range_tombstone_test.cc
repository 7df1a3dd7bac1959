// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "base/random.h"
#include "format/range_history.h"
#include "format/range_set.h"
#include "format/range_tombstone.h"

namespace firn {
namespace {

constexpr int kKeys = 60;

std::string KeyOf(std::uint64_t number) {
  const std::string digits = std::to_string(number);
  return "k" + std::string(3 - digits.size(), '0') + digits;
}

// A brute-force reference model that owns its keys.
struct Model {
  struct Range {
    std::string lower;
    std::optional<std::string> upper;
    SequenceNumber sequence;
  };
  std::vector<Range> ranges;

  void Add(Random& random, SequenceNumber sequence) {
    const std::uint64_t lower = random.Below(kKeys);
    Range range{.lower = random.OneIn(10) ? "" : KeyOf(lower), .upper = {}, .sequence = sequence};
    if (!random.OneIn(12)) {
      range.upper = KeyOf(lower + random.Below(random.OneIn(4) ? kKeys : 6));
    }
    ranges.push_back(std::move(range));
  }
  RangeTombstone At(std::size_t index) const {
    const Range& range = ranges[index];
    return {.lower = range.lower,
            .upper = range.upper ? std::optional<std::string_view>(*range.upper) : std::nullopt,
            .sequence = range.sequence};
  }
  SequenceNumber Newest(const std::string& key, SequenceNumber as_of) const {
    SequenceNumber newest;
    for (const Range& range : ranges) {
      if (range.sequence <= as_of && range.lower <= key && (!range.upper || key < *range.upper)) {
        newest = std::max(newest, range.sequence);
      }
    }
    return newest;
  }
};

// Checks the result for each key, and the range that it claims to cover.
template <typename Ranges>
void ExpectLike(const Model& model, const Ranges& ranges, SequenceNumber as_of) {
  for (int i = 0; i < kKeys; ++i) {
    const std::string key = KeyOf(static_cast<std::uint64_t>(i));
    ASSERT_EQ(ranges.Newest(key, as_of), model.Newest(key, as_of))
        << key << " as of " << as_of.value;
    const RangeCover cover = ranges.At(key, as_of);
    ASSERT_EQ(cover.sequence, model.Newest(key, as_of)) << key << " as of " << as_of.value;
    ASSERT_TRUE(cover.Holds(key));
    for (int j = 0; j < kKeys; ++j) {
      const std::string other = KeyOf(static_cast<std::uint64_t>(j));
      if (cover.Holds(other)) {
        ASSERT_EQ(model.Newest(other, as_of), cover.sequence) << other << " around " << key;
      }
    }
  }
}

bool Always(const RangeTombstone&) { return true; }

TEST(RangeHistory, MatchesModelForEveryReader) {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    Random random(seed);
    Model model;
    RangeHistory history;
    EXPECT_TRUE(history.empty());
    for (std::uint64_t sequence = 1; sequence < 70; ++sequence) {
      model.Add(random, {2 * sequence});
      history.Add(model.At(model.ranges.size() - 1));
    }
    for (const std::uint64_t as_of : {0U, 1U, 2U, 7U, 30U, 31U, 64U, 99U, 138U, 200U}) {
      ExpectLike(model, history, {as_of});
    }
  }
}

TEST(RangeHistory, FindsScatteredRangesInLittleMemory) {
  constexpr std::uint64_t kRanges = 10'003;
  const auto key = [](std::uint64_t i) { return std::to_string(1'000'000 + i * 7919 % kRanges); };
  RangeHistory history;
  for (std::uint64_t i = 1; i <= kRanges; ++i) {
    history.Add({.lower = key(i), .upper = key(i) + "z", .sequence = {i}});
  }
  EXPECT_LT(history.memory_bytes(), kRanges * (RangeHistory::kTombstoneBytes + 15));
  for (std::uint64_t i = 1; i <= kRanges; i += 3) {
    ASSERT_EQ(history.Newest(key(i), {i - 1}).value, 0u);
    ASSERT_EQ(history.Newest(key(i), {i}).value, i);
    ASSERT_EQ(history.Newest(key(i), {2 * i}).value, i);
  }
}

TEST(RangeHistory, ScalesToManyNestedRanges) {
  RangeHistory history;
  // Like the head of a queue: each range contains all earlier ones.
  for (std::uint64_t i = 1; i <= 10'000; ++i) {
    const std::string upper = std::to_string(1'000'000 + i);
    history.Add({.lower = "", .upper = upper, .sequence = {i}});
  }
  EXPECT_LT(history.memory_bytes(), 10'000 * 1000);
  EXPECT_EQ(history.Newest("1000500", {10'000}), SequenceNumber{10'000});
  EXPECT_EQ(history.Newest("1000500", {501}), SequenceNumber{501});
  EXPECT_EQ(history.Newest("1000500", {500}), SequenceNumber{0});
}

TEST(RangeHistory, SupportsConcurrentReadsWhileGrowing) {
  RangeHistory history;
  std::atomic<std::uint64_t> published{0};
  std::thread writer([&] {
    for (std::uint64_t i = 1; i <= 3000; ++i) {
      history.Add({.lower = KeyOf(i % 50), .upper = KeyOf(i % 50 + 5), .sequence = {i}});
      published.store(i, std::memory_order_release);
    }
  });
  for (std::uint64_t seen = 0; seen < 3000;) {
    seen = published.load(std::memory_order_acquire);
    if (seen > 0) {
      EXPECT_EQ(history.Newest(KeyOf(seen % 50), {seen}), SequenceNumber{seen});
    }
  }
  writer.join();
}

TEST(RangeSet, MatchesModelForLiveReadersAfterEveryChange) {
  for (std::uint64_t seed = 0; seed < 40; ++seed) {
    Random random(seed);
    Model model;
    RangeSet set;
    std::vector<SequenceNumber> readers;
    std::uint64_t sequence = 0;
    for (int flush = 0; flush < 8; ++flush) {
      const std::size_t first = model.ranges.size();
      for (std::uint64_t i = random.Below(20); i > 0; --i) {
        model.Add(random, {++sequence});
        if (random.OneIn(12)) {
          readers.push_back({sequence});
        }
      }
      if (readers.empty() || readers.back().value != sequence) {
        readers.push_back({sequence});  // The latest state.
      }
      MappedVector<RangeTombstone> added;
      for (std::size_t i = first; i < model.ranges.size(); ++i) {
        added.push_back(model.At(i));
      }
      set = set.With(RangeSet::Of(std::move(added), readers), readers, Always);
      for (const SequenceNumber reader : readers) {
        ExpectLike(model, set, reader);
      }
      std::erase_if(readers, [&random](SequenceNumber) { return random.OneIn(2); });
    }
  }
}

TEST(RangeSet, DropsUnneededTombstones) {
  const SequenceNumber reader{9};
  const RangeSet all = RangeSet::Of({{.lower = "a", .upper = "d", .sequence = {5}},
                                     {.lower = "c", .upper = "f", .sequence = {7}}},
                                    {&reader, 1});
  const RangeSet rest = all.Only(
      Always, [](const RangeTombstone& range) { return range.sequence != SequenceNumber{7}; });
  EXPECT_EQ(rest.Newest("b", reader), SequenceNumber{5});
  EXPECT_EQ(rest.Newest("c", reader), SequenceNumber{0});
  EXPECT_TRUE(rest.Only(Always, [](const RangeTombstone&) { return false; }).empty());
}

// Keys are so long that a page holds a few fragments, and there is a snapshot after most deletes.
TEST(RangeSet, MatchesModelAcrossPagesAndSnapshots) {
  const std::string padding(8000, ' ');
  for (std::uint64_t seed = 0; seed < 6; ++seed) {
    Random random(seed);
    Model model;
    RangeSet set;
    std::vector<SequenceNumber> readers;
    for (std::uint64_t sequence = 1; sequence < 1000; sequence += 1 + random.Below(12)) {
      model.Add(random, {sequence});
      Model::Range& range = model.ranges.back();
      range.lower += padding;
      range.upper = range.upper ? *range.upper + padding : range.upper;
      std::erase_if(readers, [&random](SequenceNumber) { return random.OneIn(100); });
      readers.push_back({sequence});
      set = set.With(RangeSet::Of({model.At(model.ranges.size() - 1)}, readers), readers, Always);
    }
    for (std::size_t i = 0; i < readers.size(); i += 7) {
      ExpectLike(model, set, readers[i]);
    }
    MappedVector<RangeTombstone> fragments;
    set.ForEach([&fragments](const RangeTombstone& range) { fragments.push_back(range); });
    EXPECT_LE(fragments.size(), 3 * model.ranges.size());
    const SequenceNumber latest = readers.back();
    ExpectLike(model, RangeSet::Of(fragments, {&latest, 1}), latest);  // As after a reopen.
  }
}

// Tombstone `i` has sequence i + 1. Nested ones all begin at the first key, like a queue's.
class NumberedRanges {
 public:
  NumberedRanges(std::size_t count, bool nested) {
    for (std::size_t i = 0; i <= 2 * count; ++i) {
      keys_.push_back(std::to_string(1'000'000 + i));
    }
    for (std::size_t i = 0; i < count; ++i) {
      all.push_back({keys_[nested ? 0 : 2 * i], keys_[2 * i + 1], {i + 1}});
      readers.push_back({i + 1});
    }
  }

  MappedVector<RangeTombstone> all;
  std::vector<SequenceNumber> readers;

 private:
  std::vector<std::string> keys_;
};

TEST(RangeSet, SnapshotsAddLittleMemoryAndFewSearches) {
  for (const std::size_t count : {500U, 5'000U}) {
    const NumberedRanges disjoint(count, false);
    EXPECT_EQ(RangeSet::Of(disjoint.all, disjoint.readers).searches_max(), 1);
    const NumberedRanges nested(count, true);
    const RangeSet set = RangeSet::Of(nested.all, nested.readers);
    EXPECT_LE(set.searches_max(), 14);
    EXPECT_LE(set.memory_bytes(), 40 * count);
    for (const SequenceNumber reader : nested.readers) {
      ASSERT_EQ(set.Newest("1000000", reader), reader);
    }
    const RangeSet released = set.With({}, std::span(nested.readers).last(1), Always);
    EXPECT_EQ(released.searches_max(), 1);
    EXPECT_LE(released.memory_bytes(), 300u);
  }
}

TEST(RangeSet, AChangeCopiesAndExaminesOnlyNearbyFragments) {
  for (const std::size_t count : {10'000U, 100'000U}) {
    const NumberedRanges ranges(count, false);
    const auto live = std::make_shared<std::atomic<std::size_t>>(0);
    RangeSet set = RangeSet::Of(ranges.all, {});
    set.ChargeTo(live);
    const RangeTombstone middle = ranges.all[count / 2];
    std::size_t examined = 0;
    const auto keep = [&](const RangeTombstone& range) { return ++examined, range != middle; };
    const auto spans_middle = [&middle](const RangeTombstone& page) {
      return page.lower <= middle.lower && page.EndsAfter(middle.lower);
    };
    const RangeSet changed =
        set.Only(spans_middle, keep)
            .With(RangeSet::Of({{"1000001a", "1000003", {count + 1}}}, {}), {}, keep);
    changed.ChargeTo(live);
    EXPECT_EQ(changed.Newest(middle.lower, kSequenceMax), SequenceNumber{0});
    EXPECT_EQ(changed.Newest("1000002", kSequenceMax), SequenceNumber{count + 1});
    EXPECT_LT(examined, 2'000u);
    EXPECT_LT(live->load(), set.memory_bytes() + 160'000);
    set = {};
    EXPECT_EQ(live->load(), changed.memory_bytes());
  }
}

TEST(RangeSet, IgnoresEmptyRanges) {
  const MappedVector<RangeTombstone> nothing = {{.lower = "b", .upper = "b", .sequence = {1}},
                                                {.lower = "c", .upper = "a", .sequence = {2}}};
  EXPECT_TRUE(RangeSet::Of(nothing, {}).empty());
}

}  // namespace
}  // namespace firn
