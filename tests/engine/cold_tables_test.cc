// SPDX-License-Identifier: Apache-2.0
//
// Tests a database whose filters and indexes exceed its memory, so most tables are partitioned.
// Every kind of read is compared with an ordered map.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "db/read/database_iterator.h"
#include "engine/engine_testing.h"

namespace firn::cold_tables_test {
namespace {

class ColdTables : public testing::Test {
 protected:
  static constexpr std::uint64_t kKeys = 30'000;

  // Tables of 256 KiB with two or three entries per block, and a budget of only 64 KiB.
  static Options Tight() {
    Options options = SmallOptions();
    options.memory_budget_bytes = 64 << 10;
    options.table_bytes = 256 << 10;
    return options;
  }

  void SetUp() override {
    engine_.Open(Tight()).value();
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      Write(KeyOf(i * 7919 % kKeys), std::string(300, 'v') + std::to_string(i));
    }
    for (std::uint64_t i = 0; i < kKeys; i += 3) {
      engine_.Delete(KeyOf(i)).value();
      content_.erase(KeyOf(i));
    }
    engine_.scheduler().RunUntilIdle();
  }

  static std::string KeyOf(std::uint64_t i) {
    const std::string digits = std::to_string(i);
    return "key" + std::string(8 - digits.size(), '0') + digits;
  }
  void Write(const std::string& key, const std::string& value) {
    engine_.Put(key, value).value();
    content_[key] = value;
  }

  Random random_{3};
  TestEngine engine_;
  std::map<std::string, std::string> content_;
};

TEST_F(ColdTables, MostTablesArePartitioned) {
  const std::shared_ptr<const Version> version = engine_.engine().CurrentViewReference()->version;
  std::uint64_t partitioned = 0;
  for (int level = 0; level <= version->deepest_level(); ++level) {
    for (const auto& table : version->tables(level)) {
      partitioned += table->partitioned() != nullptr ? 1 : 0;
    }
  }
  EXPECT_GT(partitioned, version->table_count() / 2);
}

TEST_F(ColdTables, AnswerGets) {
  for (int i = 0; i < 5000; ++i) {
    const std::string key = KeyOf(random_.Below(kKeys));
    const auto expected = content_.find(key);
    const std::optional<std::string> found = engine_.Get(key).value();
    ASSERT_EQ(found.has_value(), expected != content_.end()) << key;
    ASSERT_TRUE(!found || *found == expected->second) << key;
  }
  std::vector<std::string> keys;
  keys.reserve(100);
  for (int i = 0; i < 100; ++i) {
    keys.push_back(KeyOf(random_.Below(kKeys)));
  }
  const std::vector<std::string_view> asked(keys.begin(), keys.end());
  const auto values = engine_.engine().MultiGet(asked, {}).value();
  for (std::size_t i = 0; i < keys.size(); ++i) {
    ASSERT_EQ(values[i].has_value(), content_.contains(keys[i])) << keys[i];
  }
}

TEST_F(ColdTables, IterateInBothDirections) {
  Iterator at = engine_.engine().NewIterator({});
  at.SeekToFirst();
  for (const auto& [key, value] : content_) {
    ASSERT_TRUE(at.valid());
    ASSERT_EQ(at.key(), key);
    ASSERT_EQ(at.value(), value);
    at.Next();
  }
  ASSERT_FALSE(at.valid());
  at.SeekToLast();
  for (auto want = content_.rbegin(); want != content_.rend(); ++want) {
    ASSERT_TRUE(at.valid());
    ASSERT_EQ(at.key(), want->first);
    at.Prev();
  }
  ASSERT_FALSE(at.valid());
  ASSERT_TRUE(at.status().has_value());
}

TEST_F(ColdTables, SeekInBothDirections) {
  Iterator at = engine_.engine().NewIterator({});
  for (int i = 0; i < 3000; ++i) {
    const std::string key = KeyOf(random_.Below(kKeys)) + (random_.OneIn(3) ? "x" : "");
    const auto above = content_.lower_bound(key);
    at.Seek(key);
    ASSERT_EQ(at.valid(), above != content_.end());
    ASSERT_TRUE(!at.valid() || at.key() == above->first) << key;
    const auto behind = content_.upper_bound(key);
    at.SeekForPrev(key);
    ASSERT_EQ(at.valid(), behind != content_.begin());
    ASSERT_TRUE(!at.valid() || at.key() == std::prev(behind)->first) << key;
  }
}

}  // namespace
}  // namespace firn::cold_tables_test
