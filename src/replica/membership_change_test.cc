// SPDX-License-Identifier: Apache-2.0
//
// Membership changes in a simulated cluster.

#include <gtest/gtest.h>

#include "replica/client_testing.h"
#include "replica/elected_cluster_testing.h"

namespace firn::membership_change_test {
namespace {

class Replacement : public testing::Test {
 protected:
  Replacement() {
    cluster.Fill(10, 100, "x");
    cluster.world.AddNode(4);
    cluster.Add(4);
    cluster.ExpectSame(4);
    cluster.world.Steps(30);
  }
  static MembershipRequest Replace(NodeId voter) {
    return {
        .kind = MembershipRequest::Kind::kPromote, .node = {4}, .member = {}, .replaces = voter};
  }

  ElectedCluster cluster{3};
  TestReplica& leader = cluster.leader();
  TestReplica& old = cluster.world.node(leader.id().value % 3 + 1);
};

TEST_F(Replacement, SwapsALostVoterInOneStep) {
  old.Stop();
  cluster.world.Steps(100);
  EXPECT_EQ(cluster.Change(Replace({9})).status, CommandStatus::kRefused);
  EXPECT_EQ(cluster.Change(Replace({4})).status, CommandStatus::kRefused);
  EXPECT_EQ(cluster.Change(Replace(old.id())).status, CommandStatus::kDone);
  const ReplicaState& state = leader.machine().state();
  EXPECT_EQ(state.membership.AllMembers(), state.membership.voters);
  EXPECT_TRUE(state.members.size() == 3 && !state.members.contains(old.id()));
  EXPECT_EQ(cluster.Change(Replace(old.id())).status, CommandStatus::kDone) << "a retry";
  EXPECT_EQ(cluster.Change(Replace(leader.id())).status, CommandStatus::kRefused);
}

TEST_F(Replacement, IsCompletedByTheNextLeader) {
  leader.driver().ChangeMembership(Replace(old.id()), [](const MembershipReply&) {});
  ASSERT_TRUE(
      cluster.world.StepUntil([&] { return leader.machine().state().membership.is_joint(); }));
  const Membership joint = leader.machine().state().membership;
  leader.machine().engine().Flush().value();
  cluster.world.isolated = {leader.id()};
  leader.Kill();
  leader.Start();
  EXPECT_EQ(leader.machine().state().membership, joint);
  EXPECT_TRUE(cluster.world.StepUntil([&] {
    return cluster.world.node(4).machine().state().membership == Membership{.voters = joint.voters};
  }));
  cluster.world.Steps(100);
  EXPECT_EQ(cluster.Put("after", "1").status, CommandStatus::kDone);
}

TEST(ChangeMembership, RejectsInvalidChangesWithAReason) {
  ElectedCluster cluster(1);
  EXPECT_EQ(cluster.Promote(9).reason, "node 9 is not a member");
  EXPECT_EQ(cluster.Remove(9).reason, "node 9 is not a member");
  EXPECT_EQ(cluster.Remove(1).reason, "node 1 is the only voter and cannot be removed");
  EXPECT_EQ(
      cluster.Change({.kind = MembershipRequest::Kind::kAdd, .node = {}, .member = {}}).reason,
      "a joining node needs a directory id and a peer address");
  EXPECT_EQ(cluster.Add(2).status, CommandStatus::kDone);
  EXPECT_EQ(cluster.Add(2).status, CommandStatus::kDone) << "asked again, answered the same";
  EXPECT_EQ(cluster.Promote(2).reason, "node 2 is not responding; start it, then retry");
  EXPECT_EQ(cluster.Remove(2).status, CommandStatus::kDone);
  EXPECT_EQ(cluster.Add(2).reason,
            "node 2 was used before, and ids are never reused: choose 3 or above");
  EXPECT_EQ(cluster.Add(0).node, NodeId{3});
  MembershipRequest at_taken_address{MembershipRequest::Kind::kAdd, {}, {"other", "node0:1", ""}};
  EXPECT_EQ(cluster.Change(at_taken_address).error, MembershipError::kUrlsInUse);
  at_taken_address.node = {2};
  EXPECT_TRUE(cluster.Change(at_taken_address).reason.starts_with("node 2 was used before"));
}

TEST(ChangeMembership, RecordsARemovalThatIsAppliedDuringAFailingTransfer) {
  ElectedCluster cluster(5);
  TestReplica& leader = cluster.leader();
  const NodeId removed{leader.id().value % 5 + 1};
  const NodeId successor{removed.value % 5 + 1};
  cluster.world.isolated = {successor};
  std::optional<CommandStatus> status;
  leader.driver().ChangeMembership({MembershipRequest::Kind::kRemove, removed, {}},
                                   [&](const MembershipReply& reply) { status = reply.status; });
  const LogIndex removal = leader.driver().raft().log().LastIndex();
  leader.driver().TransferLeadership(successor);
  ASSERT_TRUE(cluster.world.StepUntil([&] { return status.has_value(); }));
  EXPECT_EQ(status, CommandStatus::kDone);
  leader.Kill();
  leader.Start();
  EXPECT_GE(leader.driver().raft().commit(), removal);
}

TEST(ChangeMembership, AThirdVoterCountsAfterARestartOfAnIdleCluster) {
  ElectedCluster cluster(2);
  TestReplica& leader = cluster.leader();
  TestReplica& third = cluster.world.AddNode(3);
  cluster.Add(3);
  ASSERT_TRUE(cluster.CatchesUp(3));
  cluster.world.Steps(30);
  ASSERT_EQ(cluster.Promote(3).status, CommandStatus::kDone);
  for (TestReplica* node : cluster.world.hosts()) {
    node->Kill();
  }
  leader.Start();
  third.Start();
  EXPECT_TRUE(cluster.world.StepUntil([&] { return cluster.world.Leader() != nullptr; }));
}

TEST(ChangeMembership, LeaderTransfersLeadershipBeforeItsRemoval) {
  ElectedCluster cluster(3);
  const NodeId leader = cluster.leader().id();
  EXPECT_EQ(cluster.Remove(leader.value).status, CommandStatus::kNotLeader);
  ASSERT_TRUE(cluster.world.StepUntil([&] {
    TestReplica* now = cluster.world.Leader();
    return now != nullptr && now->id() != leader &&
           !cluster.world.node(leader.value).driver().is_leader();
  }));
  cluster.world.Steps(30);
  EXPECT_EQ(cluster.Remove(leader.value).status, CommandStatus::kDone);
  EXPECT_EQ(cluster.Put("k", "v").status, CommandStatus::kDone);
}

}  // namespace

}  // namespace firn::membership_change_test
