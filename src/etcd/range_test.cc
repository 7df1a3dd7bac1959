// SPDX-License-Identifier: Apache-2.0
#include "etcd/range.h"

#include <gtest/gtest.h>

#include <string>

#include "etcd/rows_testing.h"
#include "etcd/store.h"
#include "etcd/txn.h"

namespace firn::etcd::range_test {
namespace {

class RangeTest : public testing::Test {
 protected:
  RangeTest() {
    const std::string large(kInlineValueBytesMax + 1, 'l');
    for (const auto& [key, value] : {std::pair<std::string, std::string>{"c", "5"},
                                     {"a", "9"},
                                     {"b", large},
                                     {"d", large + "d"},
                                     {"a", "7"}}) {
      Txn txn;
      txn.success = {{Put{.key = key, .value = value}}};
      EXPECT_TRUE(Store(rows_, state_).Run(txn));
    }
  }

  // Keys with the first byte of their value, "+" if there are more, and the count.
  std::string Read(const RangeOptions& options,
                   const KeyInterval& keys = {.key = "a", .end = kOpen}) {
    std::string text;
    const RangeSummary summary = ReadRange(rows_, keys, options, [&](const KeyValue& kv) {
                                   text.append(kv.key).append(kv.value.substr(0, 1)).append(" ");
                                 }).value();
    return text + (summary.has_more ? "+" : "") + std::to_string(summary.count);
  }

  MemoryRows rows_;
  StoreState state_;
};

TEST_F(RangeTest, ReturnsAndCountsKeysInOrder) {
  EXPECT_EQ(Read({}), "a7 bl c5 dl 4");
  EXPECT_EQ(Read({}, {.key = "b", .end = "d"}), "bl c5 2");
  EXPECT_EQ(Read({}, {.key = "b"}), "bl 1");
  EXPECT_EQ(Read({}, {.key = "bb"}), "0");
  EXPECT_EQ(Read({}, {.key = "d", .end = "b"}), "0");
  EXPECT_EQ(Read({.keys_only = true}), "a b c d 4");
  EXPECT_EQ(Read({.count_only = true}), "4");
}

TEST_F(RangeTest, CountsKeysBeyondTheLimit) {
  EXPECT_EQ(Read({.limit = 2}), "a7 bl +4");
  EXPECT_EQ(Read({.limit = 4}), "a7 bl c5 dl 4");
  const auto nine = []() -> Result<std::int64_t> { return 9; };
  EXPECT_EQ(Read({.limit = 2, .count = nine}), "a7 bl +9") << "it is believed";
  EXPECT_EQ(Read({.count_only = true, .count = nine}), "9");
  EXPECT_EQ(Read({.limit = 1, .order = RangeOptions::Order::kDescending}), "dl +4");
}

TEST_F(RangeTest, SortsByRequestedTarget) {
  using enum RangeOptions::Target;
  EXPECT_EQ(Read({.target = kValue}), "c5 a7 bl dl 4");
  EXPECT_EQ(Read({.order = RangeOptions::Order::kDescending, .target = kMod}), "a7 dl bl c5 4");
  EXPECT_EQ(Read({.target = kCreate}), "c5 a7 bl dl 4");
  EXPECT_EQ(Read({.target = kVersion}), "bl c5 dl a7 4") << "equal ones stay in order";
}

TEST_F(RangeTest, FiltersByRevisionBeforeApplyingLimit) {
  EXPECT_EQ(Read({.modified = {.min = 4}}), "a7 bl dl 4");
  EXPECT_EQ(Read({.limit = 2, .modified = {.min = 4}}), "a7 bl +4");
  EXPECT_EQ(Read({.created = {.min = 3, .max = 4}}), "a7 bl 4");
}

}  // namespace
}  // namespace firn::etcd::range_test
