// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "keys.h"
#include "workloads.h"

namespace firn::bench::keys_test {
namespace {

TEST(EntryMaker, KeysSortNumerically) {
  EntryMaker entries({.key_bytes = 16, .value_bytes = 100});
  EXPECT_EQ(entries.Key(0), "0000000000000000");
  std::string last(entries.Key(0));
  for (const std::uint64_t number : {1U, 9U, 10U, 99U, 100U, 101U, 12'345U, 4'000'000U}) {
    const std::string key(entries.Key(number));
    EXPECT_EQ(key, std::string(16 - std::to_string(number).size(), '0') + std::to_string(number));
    EXPECT_LT(last, key);
    last = key;
  }
}

TEST(EntryMaker, FillsKeysOfAnOddLength) {
  EntryMaker entries({.key_bytes = 13, .value_bytes = 1});
  EXPECT_EQ(entries.Key(1'234'567'890'123), "1234567890123");
  EXPECT_EQ(entries.Key(7), "0000000000007");
}

TEST(EntryMaker, NeverPutsAMissingKey) {
  EntryMaker entries(EntryFormat{});
  std::set<std::string> keys;
  for (std::uint64_t number = 0; number < 1000; ++number) {
    keys.emplace(entries.Key(number));
  }
  for (std::uint64_t number = 0; number < 1000; ++number) {
    EXPECT_FALSE(keys.contains(std::string(entries.MissingKey(number))));
  }
}

TEST(EntryMaker, ScattersKeysWithoutCollisions) {
  const EntryFormat format{.scattered = true};
  EntryMaker entries(format);
  std::set<std::string> keys;
  for (std::uint64_t number = 0; number < 10'000; ++number) {
    keys.emplace(entries.Key(number));
  }
  EXPECT_EQ(keys.size(), 10'000U);
  EXPECT_EQ(keys.begin()->size() + format.value_bytes, format.bytes());
}

TEST(EntryMaker, ValuesHaveTheRequestedSize) {
  const EntryMaker entries({.key_bytes = 16, .value_bytes = 100'000});
  for (std::uint64_t i = 0; i < 1000; ++i) {
    EXPECT_EQ(entries.Value(i).size(), 100'000U);
  }
  EXPECT_NE(entries.Value(1).substr(0, 50), entries.Value(2).substr(0, 50));
}

TEST(KeySequence, ShufflesEachKeyOnceAmongItsThreads) {
  std::multiset<std::uint64_t> all;
  for (unsigned index = 0; index < 3; ++index) {
    KeySequence numbers({.order = KeyOrder::kShuffled,
                         .entries = 1000,
                         .count = 334,
                         .index = index,
                         .parts = 3,
                         .seed = 5});
    const std::uint64_t count = 1000 * (index + 1) / 3 - 1000 * index / 3;
    for (std::uint64_t i = 0; i < count; ++i) {
      all.insert(numbers.Next());
    }
  }
  EXPECT_EQ(all.size(), 1000U);
  for (std::uint64_t number = 0; number < 1000; ++number) {
    EXPECT_EQ(all.count(number), 1U);
  }
}

TEST(KeySequence, DrawsTheSameKeysFromTheSameSeed) {
  for (const KeyOrder order : {KeyOrder::kUniform, KeyOrder::kHot, KeyOrder::kZipfian,
                               KeyOrder::kLatest, KeyOrder::kShuffled}) {
    const KeyPlan plan{.order = order, .entries = 500, .count = 100, .seed = 9};
    KeySequence one(plan);
    KeySequence other(plan);
    for (int i = 0; i < 300; ++i) {  // More than were precomputed, so it wraps around.
      const std::uint64_t number = one.Next();
      EXPECT_EQ(number, other.Next());
      EXPECT_LT(number, 500U);
    }
  }
}

TEST(KeySequence, WrapsAroundInOrder) {
  KeySequence numbers({.order = KeyOrder::kSequential, .entries = 3, .count = 5});
  for (const std::uint64_t wanted : {0U, 1U, 2U, 0U, 1U}) {
    EXPECT_EQ(numbers.Next(), wanted);
  }
}

TEST(KeySequence, PrefersFewKeysWhenZipfian) {
  KeySequence numbers({.order = KeyOrder::kZipfian, .entries = 10'000, .count = 100'000});
  std::map<std::uint64_t, int> counts;
  for (int i = 0; i < 100'000; ++i) {
    ++counts[numbers.Next()];
  }
  int most = 0;
  for (const auto& [number, count] : counts) {
    most = std::max(most, count);
  }
  // The top key of 10,000 gets 1 / zeta(10,000, 0.99) = 9.7% of the draws.
  EXPECT_GT(most, 9'000);
  EXPECT_LT(most, 10'500);
}

TEST(Zipfian, StaysInRangeForTinySets) {
  for (const std::uint64_t entries : {1U, 2U, 3U}) {
    KeyChooser ranks(KeyOrder::kLatest, entries, 3);
    for (int i = 0; i < 1000; ++i) {
      EXPECT_LT(ranks.Next(), entries);
    }
  }
}

TEST(Families, HaveUniqueRowNames) {
  for (const Family& family : kEqualSettingsFamilies) {
    std::set<std::string_view> names;
    for (const Workload& workload : family.workloads) {
      EXPECT_TRUE(names.insert(workload.name).second) << family.name << " " << workload.name;
    }
  }
}

TEST(Families, MixesAddUpToAHundred) {
  for (const Family& family : kEqualSettingsFamilies) {
    for (const Workload& workload : family.workloads) {
      const Mix& mix = workload.mix;
      if (workload.action == Action::kMix) {
        EXPECT_EQ(mix.read + mix.update + mix.insert + mix.scan + mix.read_modify_write, 100U)
            << workload.name;
      }
    }
  }
}

std::vector<std::uint64_t> CountsOf(KeyOrder distribution, std::uint64_t keys, int draws) {
  KeyChooser chooser(distribution, keys, 42);
  std::vector<std::uint64_t> counts(keys);
  for (int i = 0; i < draws; ++i) {
    ++counts.at(chooser.Next());
  }
  return counts;
}

TEST(KeyChooser, ChoosesKeysEvenlyWhenUniform) {
  const auto counts = CountsOf(KeyOrder::kUniform, 100, 100'000);
  EXPECT_GT(*std::ranges::min_element(counts), 800U);
  EXPECT_LT(*std::ranges::max_element(counts), 1'200U);
}

// With theta 0.99 and 1,000 keys, the top key gets 1/zeta(1000) = 12.9% of the draws.
TEST(KeyChooser, HasPopularKeysWhenZipfian) {
  auto counts = CountsOf(KeyOrder::kZipfian, 1'000, 100'000);
  std::ranges::sort(counts, std::greater<>());
  EXPECT_GT(counts[0], 11'500U);
  EXPECT_LT(counts[0], 14'500U);
  EXPECT_GT(counts[0], counts[1]);
  EXPECT_GT(counts[1], counts[10]);
  EXPECT_GT(counts[10], counts[100]);
}

TEST(KeyChooser, ScattersThePopularKeys) {
  const auto counts = CountsOf(KeyOrder::kZipfian, 1'000, 10'000);
  EXPECT_NE(std::ranges::max_element(counts), counts.begin());
}

TEST(KeyChooser, StaysWithinTheKeySpaceHoweverSmall) {
  for (const std::uint64_t keys : {1U, 2U, 3U}) {
    for (const KeyOrder distribution : {KeyOrder::kUniform, KeyOrder::kZipfian}) {
      EXPECT_EQ(CountsOf(distribution, keys, 1'000).size(), keys);
    }
  }
}

TEST(KeyChooser, IsDeterministicForASeed) {
  KeyChooser one(KeyOrder::kZipfian, 1'000, 3);
  KeyChooser same(KeyOrder::kZipfian, 1'000, 3);
  KeyChooser other(KeyOrder::kZipfian, 1'000, 4);
  bool differs = false;
  for (int i = 0; i < 100; ++i) {
    const std::uint64_t key = one.Next();
    EXPECT_EQ(key, same.Next());
    differs |= key != other.Next();
  }
  EXPECT_TRUE(differs);
}

}  // namespace
}  // namespace firn::bench::keys_test
