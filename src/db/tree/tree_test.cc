// SPDX-License-Identifier: Apache-2.0
#include "db/tree/tree.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>

#include "engine/engine_testing.h"

namespace firn::tree_test {
namespace {

// Builds a tree of several levels and counts its open tables.
class OpeningAhead : public testing::Test {
 protected:
  void Fill(const Options& options, int entries) {
    engine_.Open(options).value();
    for (int i = 0; i < entries; ++i) {
      engine_.Put(std::to_string(std::int64_t{i} * 7'919 % 1'000'003), "value").value();
      if (i % 100 == 0) {
        engine_.scheduler().RunUntilIdle();
      }
    }
    engine_.scheduler().RunUntilIdle();
    ASSERT_GT(version().deepest_level(), 1);
  }
  const Version& version() {
    version_ = engine_.engine().CurrentViewReference()->version;
    return *version_;
  }
  std::uint64_t open_tables() {
    std::uint64_t open = 0;
    for (int level = 0; level <= version().deepest_level(); ++level) {
      for (const auto& table : version_->tables(level)) {
        open += table->opened() != nullptr ? 1 : 0;
      }
    }
    return open;
  }

  TestEngine engine_;

 private:
  std::shared_ptr<const Version> version_;
};

TEST_F(OpeningAhead, OpensEveryTableBeforeFirstRead) {
  Fill(SmallOptions(), 20'000);
  EXPECT_EQ(open_tables(), version().table_count());
}

// Tables opened whole may use a sixth of the cache. The others are partitioned.
TEST_F(OpeningAhead, KeepsWholeOnlyTablesThatFitInMemory) {
  Options options = SmallOptions();
  options.bloom_bits_per_key = 32;
  Fill(options, 100'000);
  EXPECT_LT(open_tables(), version().table_count());
  for (int level = 0; level <= version().deepest_level(); ++level) {
    for (const auto& table : version().tables(level)) {
      EXPECT_NE(table->opened() != nullptr, table->partitioned() != nullptr);
    }
  }
  EXPECT_TRUE(engine_.Get("7919").value().has_value());
}

}  // namespace
}  // namespace firn::tree_test
