// SPDX-License-Identifier: Apache-2.0
#include "wal/sync_group.h"

#include <gtest/gtest.h>

namespace firn::wal::sync_group_test {
namespace {

// Counts the next sync's pauses when a second writer joins after `arrives_after` pauses.
int PausesOfNextSync(SyncGroup& group, int arrives_after) {
  group.Join(false);
  int pauses = 0;
  group.AwaitOthers([&] {
    if (++pauses == arrives_after) {
      group.Join(false);
    }
  });
  group.Begin();
  group.End();
  return pauses;
}

constexpr int kNever = -1;

TEST(SyncGroup, ASingleWriterNeverWaits) {
  SyncGroup group;
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(PausesOfNextSync(group, kNever), 0);
  }
}

TEST(SyncGroup, GroupsAlternatingWriters) {
  SyncGroup group;
  group.Join(false);
  group.Begin();
  group.Join(false);  // Too late for this sync.
  group.End();
  int pauses = 0;
  group.AwaitOthers([&] {
    if (++pauses == 3) {
      group.Join(false);  // The first writer returns.
    }
  });
  EXPECT_EQ(pauses, 3);
  group.Begin();
  group.End();
  EXPECT_EQ(PausesOfNextSync(group, 5), 5);
}

TEST(SyncGroup, CountsWritersCoveredByTheSyncInFlight) {
  SyncGroup group;
  group.Join(false);
  group.Begin();
  group.Join(true);
  group.End();
  EXPECT_EQ(PausesOfNextSync(group, 5), 5);
}

TEST(SyncGroup, BacksOffWhenWaitingDoesNotHelp) {
  SyncGroup group;
  int expected_without = 1;
  for (int wait = 0; wait < 10; ++wait) {
    // Two writers share a sync, so the next one expects two, but only one arrives.
    int without = -1;
    for (int pauses = 0; pauses == 0; ++without) {
      group.Join(false);
      group.Join(false);
      group.Begin();
      group.End();
      pauses = PausesOfNextSync(group, kNever);
      EXPECT_TRUE(pauses == 0 || pauses == SyncGroup::kPauses);
    }
    if (wait > 0) {
      EXPECT_EQ(without, expected_without);
      expected_without = std::min(2 * expected_without + 1, SyncGroup::kSyncsWithoutPauses);
    }
  }
  EXPECT_EQ(expected_without, SyncGroup::kSyncsWithoutPauses);
}

}  // namespace
}  // namespace firn::wal::sync_group_test
