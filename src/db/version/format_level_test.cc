// SPDX-License-Identifier: Apache-2.0
#include "db/version/format_level.h"
#include <gtest/gtest.h>
#include <cstddef>
#include <cstdint>

namespace firn::format_level_test {

TEST(FormatLevels, HaveOneRowEachInAscendingOrder) {
  for (std::size_t i = 0; i < kFormats.size(); ++i) {
    const auto level = static_cast<FormatLevel>(i);
    EXPECT_EQ(FormatLevelAt(ClusterLevelOf(level)), level);
    if (i > 0) {
      EXPECT_EQ(FormatLevelAt(ClusterLevelOf(level) - 1), kFormats[i - 1].level);
    }
  }
  EXPECT_EQ(FormatLevelAt(UINT64_MAX), kNewestFormat);
}

TEST(FormatGate, RemembersARefusedRequestAndNeverFalls) {
  FormatGate gate(kOldestFormat);
  EXPECT_FALSE(gate.Allows(FormatLevel::kBlobFiles));
  EXPECT_EQ(gate.requested(), kOldestFormat);
  EXPECT_FALSE(gate.Request(FormatLevel::kBlobFiles));
  EXPECT_EQ(gate.requested(), FormatLevel::kBlobFiles);
  gate.Allow(FormatLevel::kBlobFiles);
  gate.Allow(kOldestFormat);
  EXPECT_TRUE(gate.Request(FormatLevel::kBlobFiles));
}

}  // namespace firn::format_level_test
