// SPDX-License-Identifier: Apache-2.0
// Leader changes as clients and operators see them.
#include <gtest/gtest.h>

#include "limits/limit_testing.h"
#include "replica/client_testing.h"
#include "replica/elected_cluster_testing.h"

namespace firn::driver_leadership_test {
namespace {

bool SeesAllActive(TestReplica& leader) {
  return std::ranges::all_of(leader.driver().progress(), &PeerProgress::recently_active);
}

// Raft resets its activity flags every ten ticks. That must not show, whenever the term began.
TEST(Leadership, LeaderAlwaysKnowsWhichPeersAreActive) {
  TestCluster cluster(3, 5);
  ElectLeader(cluster);
  for (int turn = 0; turn < 12; ++turn) {
    cluster.Steps(55);
    TestReplica& before = ElectLeader(cluster);
    before.driver().TransferLeadership({});
    ASSERT_TRUE(cluster.StepUntil([&] {
      return cluster.Leader() != nullptr && cluster.Leader() != &before;
    })) << "there is always an heir";
    cluster.Steps(25);  // Let the peers reply and the leader refresh its progress.
    for (int step = 0; step < 120; ++step) {
      cluster.Step();
      ASSERT_TRUE(SeesAllActive(ElectLeader(cluster))) << turn << " " << step;
    }
  }
  TestReplica& leader = ElectLeader(cluster);
  cluster.isolated = {{leader.id().value % 3 + 1}};
  EXPECT_TRUE(cluster.StepUntil([&] { return !SeesAllActive(leader); }, 200));
}

TEST(Leadership, AForwardedWriteIsAnsweredSoonAfterItsLeaderIsLost) {
  TestCluster cluster(3, 5);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  TestReplica& follower = cluster.node(leader.id().value % 3 + 1);
  Client client;
  client.forwards = true;
  Write& lost = client.Put(follower, "a", "1");
  leader.Kill();
  ASSERT_TRUE(cluster.StepUntil([&] { return lost.reply.has_value(); }, 220));
  EXPECT_EQ(lost.reply->status, CommandStatus::kUnknown);
  ASSERT_TRUE(cluster.StepUntil([&] { return cluster.Leader() != nullptr; }));
}

TEST(Leadership, WriteFailsFastWhenTheLeaderIsUnreachable) {
  TestCluster cluster(3, 5);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  TestReplica& follower = cluster.node(leader.id().value % 3 + 1);
  leader.Kill();
  follower.driver().PeerUnreachable(leader.id());
  Client client;
  client.forwards = true;
  const Write& write = client.Put(follower, "a", "1");
  ASSERT_TRUE(write.reply.has_value());
  EXPECT_EQ(write.reply->status, CommandStatus::kNotLeader)
      << "it never left, so it may be repeated";
}

TEST(Leadership, LimitsForwardedBytesInFlight) {
  const ExpectedLimit limit(Limit::kForwardQueue);
  TestCluster cluster(3, 5);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  Client client;
  client.forwards = true;
  TestReplica& follower = cluster.node(leader.id().value % 3 + 1);
  const Write& first = client.Put(follower, "a", std::string(std::size_t{5} << 20, 'x'));
  const Write& second = client.Put(follower, "b", std::string(std::size_t{5} << 20, 'x'));
  EXPECT_FALSE(first.reply.has_value());
  ASSERT_TRUE(second.reply.has_value());
  EXPECT_EQ(second.reply->status, CommandStatus::kOverloaded);
}

// A follower that cannot flush its memtables stops applying but still votes.
TEST(Leadership, VotesDoNotWaitForMemtables) {
  TestCluster cluster(3, 5);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  TestReplica& full = cluster.node(leader.id().value % 3 + 1);
  full.files().Plant({.kind = OperationKind::kCreate,
                      .name_part = ".sst",
                      .for_ever = true,
                      .code = ErrorCode::kNoSpace});
  Client client;
  const auto write_some = [&] {
    client.Put(leader, "key" + std::to_string(client.writes().size()), std::string(4'000, 'v'));
    return !full.machine().HasRoom();
  };
  ASSERT_TRUE(cluster.StepUntil(write_some));
  for (int i = 0; i < 50; ++i) {
    write_some();
    cluster.Step();
  }
  ASSERT_LT(full.driver().applied(), leader.driver().applied());
  leader.Kill();
  EXPECT_TRUE(cluster.StepUntil([&] { return cluster.Leader() != nullptr; }, 600));
  EXPECT_FALSE(full.machine().HasRoom());
}

// Raft refuses a change until a new leader has applied the entries from earlier terms.
TEST(Leadership, PrematureMembershipChangeFailsFast) {
  TestCluster cluster(3, 5);
  TestReplica& old = ElectLeader(cluster);
  cluster.Steps(20);
  Client client;
  for (int i = 0; i < 10; ++i) {
    client.Put(old, "key" + std::to_string(i), "v");
    cluster.Steps(2);
  }
  client.Put(old, "key", "not applied anywhere else yet");
  cluster.Steps(2);
  old.Kill();
  ASSERT_TRUE(cluster.StepUntil([&] { return cluster.Leader() != nullptr; }));
  TestReplica& leader = *cluster.Leader();
  std::optional<MembershipReply> reply;
  const auto ask = [&] {
    reply.reset();
    leader.driver().ChangeMembership(
        {.kind = MembershipRequest::Kind::kAdd, .node = {4}, .member = TestReplica::MemberOf({4})},
        [&](const MembershipReply& given) { reply = given; });
  };
  ask();
  ASSERT_TRUE(cluster.StepUntil([&] { return reply.has_value(); }, 100));
  EXPECT_EQ(reply->status, CommandStatus::kOverloaded) << "so this did not test what it is for";
  cluster.Steps(20);
  ask();
  ASSERT_TRUE(cluster.StepUntil([&] { return reply.has_value(); }, 100));
  EXPECT_EQ(reply->status, CommandStatus::kDone);
}

TEST(RemovedLeader, HandsOverAfterCommittingItsOwnRemoval) {
  TestCluster cluster(3, 1);
  TestReplica& first = ElectLeader(cluster);
  cluster.Steps(50);
  TestReplica& removed = cluster.node(first.id().value % 3 + 1);
  const NodeId other{removed.id().value % 3 + 1};
  // Only the member to be removed receives the entry, so only it can win the next election.
  cluster.cut = {{first.id(), other}, {removed.id(), first.id()}};
  first.driver().ChangeMembership(
      {.kind = MembershipRequest::Kind::kRemove, .node = removed.id(), .member = {}},
      [](const MembershipReply&) {});
  cluster.Steps(5);
  first.Kill();
  cluster.cut.clear();
  ASSERT_TRUE(
      cluster.StepUntil([&] { return removed.machine().state().membership.voters.size() == 2; }));
  ASSERT_TRUE(removed.driver().is_leader());
  first.Start();
  EXPECT_TRUE(cluster.StepUntil(
      [&] { return !removed.driver().is_leader() && cluster.Leader() != nullptr; }));
}

TEST(Failover, NeedsNoElectionTimeoutWhenTheLeadersConnectionsClose) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    TestCluster cluster(5, seed);
    TestReplica& old = ElectLeader(cluster);
    cluster.Steps(20);
    old.Kill();
    cluster.Step();
    for (std::uint64_t id = 1; id <= 5; ++id) {
      if (cluster.node(id).is_up()) {
        cluster.node(id).driver().PeerUnreachable(old.id());
      }
    }
    EXPECT_TRUE(cluster.StepUntil([&] { return cluster.Leader() != nullptr; }, 20)) << seed;
  }
}

TEST(Failover, IsNotCausedByOneFollowerThatLosesTheLeader) {
  TestCluster cluster(3, 5);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  const Term term = leader.driver().state().hard.term;
  TestReplica& follower = cluster.node(leader.id().value % 3 + 1);
  cluster.cut = {{leader.id(), follower.id()}};
  cluster.Step();
  follower.driver().PeerUnreachable(leader.id());
  cluster.Steps(200);
  EXPECT_TRUE(leader.driver().is_leader());
  EXPECT_EQ(follower.driver().state().hard.term, term);
}

TEST(RemovedLeader, AppendsNothingThatWouldBlockTheLastVoter) {
  TestCluster cluster(2, 1);
  TestReplica& last = ElectLeader(cluster);
  cluster.Steps(50);
  TestReplica& removed = cluster.node(last.id().value % 2 + 1);
  cluster.cut = {{removed.id(), last.id()}};
  last.driver().ChangeMembership(
      {.kind = MembershipRequest::Kind::kRemove, .node = removed.id(), .member = {}},
      [](const MembershipReply&) {});
  cluster.Steps(5);
  last.Kill();
  cluster.Steps(20);
  last.Start();
  cluster.cut.clear();
  removed.driver().PeerUnreachable(last.id());
  removed.driver().TransferLeadership(removed.id());  // It may have lost its leader already.
  ASSERT_TRUE(cluster.StepUntil([&] { return removed.driver().is_leader(); }));
  cluster.Step();  // Its first entry arrives, and nothing after that.
  cluster.cut = {{removed.id(), last.id()}};
  Client client;
  client.Put(removed, "k", "v");
  ASSERT_TRUE(cluster.StepUntil([&] { return !removed.driver().is_leader(); }));
  ASSERT_FALSE(removed.machine().state().membership.HasMember(removed.id()));
  cluster.cut.clear();
  EXPECT_TRUE(cluster.StepUntil([&] { return last.driver().is_leader(); }));
}

TEST(Removal, SurvivesACrashRightAfterItsAnswer) {
  TestCluster cluster(2, 1);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(50);
  TestReplica& removed = cluster.node(leader.id().value % 2 + 1);
  bool is_done = false;
  leader.driver().ChangeMembership(
      {.kind = MembershipRequest::Kind::kRemove, .node = removed.id(), .member = {}},
      [&](const MembershipReply& reply) { is_done = reply.status == CommandStatus::kDone; });
  ASSERT_TRUE(cluster.StepUntil([&] { return is_done; }));
  removed.Stop();
  leader.Kill();
  leader.Start();
  EXPECT_TRUE(cluster.StepUntil([&] { return leader.driver().is_leader(); }));
}

TEST(Election, SucceedsOnADiskThatIsSlowerThanItsTimeout) {
  TestCluster cluster(1, 1);
  TestReplica& node = cluster.node(1);
  EXPECT_TRUE(cluster.StepUntil([&] {
    node.disk_is_stuck = cluster.now() % 150 != 0;
    return node.driver().is_leader();
  }));
}

TEST(DiskWatchdog, ALeaderWithAStuckDiskHandsOver) {
  ElectedCluster cluster(3);
  TestReplica& stuck = cluster.leader();
  stuck.disk_is_stuck = true;
  cluster.client.Put(stuck, "a", "1");
  const bool handed_over = cluster.world.StepUntil(
      [&] {
        TestReplica* now = cluster.world.Leader();
        return now != nullptr && now->id() != stuck.id();
      },
      200);  // Two seconds: two election timeouts, and an election.
  EXPECT_TRUE(handed_over);
  EXPECT_EQ(cluster.Put("b", "2").status, CommandStatus::kDone);
}

}  // namespace

}  // namespace firn::driver_leadership_test
