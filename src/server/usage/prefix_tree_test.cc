// SPDX-License-Identifier: Apache-2.0
#include "server/usage/prefix_tree.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

namespace firn::server::prefix_tree_test {
namespace {

class PrefixTree : public testing::Test {
 protected:
  // Adds keys of weight 1: the prefix, a number of four digits, and the suffix.
  void Add(const std::string& prefix, int count, const std::string& suffix = "") {
    for (int i = 0; i < count; ++i) {
      weights_[prefix + std::to_string(10'000 + i).substr(1).append(suffix)] = 1;
    }
  }

  // "a/=3 >a/b/=2" means that a/ has a weight of 3, and contains a/b/.
  std::string Choose(const PrefixChoice& choice = {}, double noise = 0) const {
    std::vector<WeightedKey> keys;
    for (const auto& [key, weight] : weights_) {
      if (key.starts_with(choice.prefix)) {
        keys.push_back({key, static_cast<double>(weight), noise});
      }
    }
    std::string text;
    for (const ChosenPrefix& chosen : ChoosePrefixes(keys, choice)) {
      int weight = 0;
      for (std::size_t i = chosen.begin; i < chosen.end; ++i) {
        weight += static_cast<int>(keys[i].weight);
      }
      text += (text.empty() ? "" : " ") + std::string(static_cast<size_t>(chosen.depth - 1), '>') +
              chosen.prefix + "=" + std::to_string(weight);
    }
    return text;
  }

  std::map<std::string, int> weights_;
};

TEST_F(PrefixTree, ListsOneLevelHeaviestFirst) {
  EXPECT_EQ(Choose(), "");
  Add("user:a:", 30);
  Add("order/a/", 50);
  Add("!logs!", 20);
  EXPECT_EQ(Choose(), "order/=50 user:=30 !logs!=20");
  EXPECT_EQ(Choose({.limit = 2}), "order/=50 user:=30");
  EXPECT_EQ(Choose({.depth = 2, .limit = 4}), "order/=50 >order/a/=50 user:=30 >user:a:=30");
  EXPECT_EQ(Choose({.prefix = "us", .depth = 1}), "user:=30");
}

TEST_F(PrefixTree, GoesOnBelowAPrefixThatHasMostOfTheWeight) {
  Add("/registry/pods/default/", 60);
  Add("/registry/events/default/", 39);
  weights_["compact_rev_key"] = 1;
  EXPECT_EQ(Choose(), "/registry/=99 >/registry/pods/=60 >/registry/events/=39");
  EXPECT_EQ(Choose({.depth = 1}), "/registry/=99");
  EXPECT_EQ(Choose({.prefix = "/registry/pods", .depth = 1}), "/registry/pods/=60");
}

TEST_F(PrefixTree, TakesOtherSeparators) {
  Add("a.b/", 50);
  Add("a.c/", 30);
  EXPECT_EQ(Choose({.depth = 1, .separators = "."}), "a.=80");
}

TEST_F(PrefixTree, DividesKeysWithoutSeparatorsWhereTheyDiffer) {
  Add("user", 600);
  Add("order", 300);
  Add("cfg/", 100);
  EXPECT_EQ(Choose(), "user0=600 order0=300 cfg/=100");
}

TEST_F(PrefixTree, NamesOneHeavyKey) {
  Add("a/", 60);
  weights_["a/hot"] = 40;
  EXPECT_EQ(Choose(), "a/=100 >a/hot=40");
}

TEST_F(PrefixTree, DoesNotNameAPrefixForBeingSampled) {
  Add("a/", 100, "/x");
  Add("a/heavy/", 4);
  EXPECT_EQ(Choose({}, 1), "a/=104 >a/heavy/=4");
}

TEST_F(PrefixTree, NamesOnlyWhatTheCallerMayRead) {
  Add("/apps/mine/a/", 20);
  Add("/apps/theirs/", 40);
  Add("/apps/x", 10);
  Add("/apps/y", 30);
  const auto may_read = [](std::string_view prefix) {
    return prefix.starts_with("/apps/mine/") || prefix.starts_with("/apps/x");
  };
  EXPECT_EQ(Choose({.may_read = may_read}), "/apps/mine/=20 /apps/x000=10");
  EXPECT_EQ(Choose({.depth = 32, .may_read = [](std::string_view) { return false; }}), "");
}

TEST_F(PrefixTree, BoundsTheDepthAndLengthOfPrefixes) {
  std::string deep;
  for (int i = 0; i < 20'000; ++i) {
    deep += "a/";
  }
  Add(deep, 10);
  const std::string text = Choose({.limit = kPrefixCountMax});
  EXPECT_EQ(std::ranges::count(text, '='), kPrefixDepthMax);
  weights_ = {{"", 1}, {std::string(60'000, 'x'), 1}, {std::string(60'001, 'x'), 1}};
  EXPECT_EQ(Choose(), std::string(256, 'x') + "=2");
}

}  // namespace
}  // namespace firn::server::prefix_tree_test
