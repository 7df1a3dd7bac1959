// SPDX-License-Identifier: Apache-2.0
// A member that cannot apply entries hurts no more than a dead one.
#include <gtest/gtest.h>

#include "replica/elected_cluster_testing.h"

namespace firn::unfit_member_test {
namespace {

class StuckMembers : public testing::Test {
 protected:
  // In the order of their IDs.
  TestReplica& Follower(std::uint64_t nth) {
    return world_.node(nth + (nth + 1 < first_.id().value ? 1 : 2));
  }
  void Stall(std::uint64_t count) {
    for (std::uint64_t nth = 0; nth < count; ++nth) {
      Follower(nth).apply_idle = 100;
    }
    cluster_.Put("key", "value");
    ASSERT_TRUE(world_.StepUntil([&] { return Follower(0).driver().is_stale(); }));
    world_.Steps(10);
  }
  void KillLeader() {
    first_.Kill();
    for (std::uint64_t nth = 0; nth < 4; ++nth) {
      Follower(nth).driver().PeerUnreachable(first_.id());
    }
  }

  ElectedCluster cluster_{5};
  TestCluster& world_ = cluster_.world;
  TestReplica& first_ = cluster_.leader();
};

TEST_F(StuckMembers, CampaignLast) {
  Stall(3);
  KillLeader();
  EXPECT_EQ(cluster_.leader().id(), Follower(3).id());
}

TEST_F(StuckMembers, StillCampaignIfNoOtherDoes) {
  Stall(4);
  KillLeader();
  EXPECT_TRUE(world_.StepUntil([&] { return world_.Leader() != nullptr; }, 300));
}

TEST_F(StuckMembers, HandOverAtOnceAndNotToEachOther) {
  Stall(3);
  const Term term = first_.driver().state().hard.term;
  first_.driver().TransferLeadership(Follower(0).id());
  ASSERT_TRUE(world_.StepUntil([&] { return world_.Leader() == &Follower(0); }));
  first_.Kill();
  EXPECT_TRUE(world_.StepUntil([&] { return world_.Leader() == &Follower(3); }, 40));
  EXPECT_EQ(Follower(3).driver().state().hard.term, term.Next().Next());
}

}  // namespace
}  // namespace firn::unfit_member_test
