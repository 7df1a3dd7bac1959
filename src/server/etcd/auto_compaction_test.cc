// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/auto_compaction.h"

#include <gtest/gtest.h>

namespace firn::server::auto_compaction_test {
namespace {

using std::chrono::minutes;

TEST(AutoCompaction, KeepsConfiguredNumberOfRevisions) {
  AutoCompaction compaction({.revisions = 100});
  EXPECT_EQ(compaction.Next(minutes(0), 100, -1), std::nullopt);
  EXPECT_EQ(compaction.Next(minutes(0), 109, -1), std::nullopt) << "a tenth at least";
  EXPECT_EQ(compaction.Next(minutes(0), 115, -1), 15u);
  EXPECT_EQ(compaction.Next(minutes(0), 120, 15), std::nullopt);
  EXPECT_EQ(compaction.Next(minutes(0), 1'000, 15), 900u);
}

TEST(AutoCompaction, KeepsWhatWasWrittenInTheLastHour) {
  AutoCompaction compaction({.time = minutes(60)});
  for (int minute = 0; minute < 60; ++minute) {
    const auto revision = 2 + static_cast<std::uint64_t>(minute);
    EXPECT_EQ(compaction.Next(minutes(minute), revision, -1), std::nullopt) << minute;
  }
  EXPECT_EQ(compaction.Next(minutes(60), 500, -1), 2u);
  EXPECT_EQ(compaction.Next(minutes(61), 500, 2), std::nullopt);
  EXPECT_EQ(compaction.Next(minutes(66), 500, 2), 8u) << "of six minutes after the first";
}

TEST(AutoCompaction, KeepsEverythingByDefault) {
  AutoCompaction compaction({});
  EXPECT_EQ(compaction.Next(minutes(100'000), 1'000'000, -1), std::nullopt);
}

}  // namespace
}  // namespace firn::server::auto_compaction_test
