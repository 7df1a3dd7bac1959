// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "replica/elected_cluster_testing.h"
#include "replica/lease_promise.h"

namespace firn::leader_lease_test {
namespace {

using namespace std::chrono_literals;
using enum RaftMessageKind;

class LeasePromiseTest : public testing::Test {
 protected:
  LeasePromiseTest() { clock.Advance(1s); }

  // Returns the promised milliseconds.
  static std::uint64_t Answer(LeasePromise& member, std::uint64_t stamp) {
    member.Receive({.kind = kHeartbeat, .term = {2}, .lease_stamp = stamp});
    RaftMessage reply{.kind = kHeartbeatReply, .term = {2}};
    member.Stamp(reply);
    return reply.hint.value;
  }

  ManualClock clock;
  VoteRecord vote{.term = {2}, .lease = 100ms};
  LeasePromise promise{100ms, clock, vote};
};

TEST_F(LeasePromiseTest, OutlastsTheLeaseOnAClockThatIsATenthFaster) {
  EXPECT_EQ(Answer(promise, 1), 100U);
  EXPECT_FALSE(promise.BlocksUntil({2}));
  clock.Advance(110ms);
  EXPECT_TRUE(promise.BlocksUntil({3}));
  clock.Advance(3ms);
  EXPECT_FALSE(promise.BlocksUntil({3}));
}

TEST_F(LeasePromiseTest, ADelayedHandOverReleasesNoLaterPromise) {
  Answer(promise, 7);
  Answer(promise, 5);
  promise.Receive({.kind = kTimeoutNow, .term = {2}, .lease_stamp = 6});
  promise.Receive({.kind = kVote, .term = {3}, .lease_stamp = 6});
  EXPECT_TRUE(promise.BlocksUntil({3})) << "a later promise is released";
  promise.Receive({.kind = kVote, .term = {3}, .lease_stamp = 8});
  EXPECT_FALSE(promise.BlocksUntil({3}));
}

TEST_F(LeasePromiseTest, SurvivesARestartWithoutTheSetting) {
  LeasePromise restarted(0ms, clock, vote);
  EXPECT_EQ(Answer(restarted, 1), 0U);
  EXPECT_TRUE(restarted.BlocksUntil({3}));
  EXPECT_EQ(restarted.DurationToStore(), 100ms);
  clock.Advance(113ms);
  vote.lease = restarted.DurationToStore();
  EXPECT_FALSE(LeasePromise(0ms, clock, vote).BlocksUntil({3}));
}

TEST_F(LeasePromiseTest, AStartGoesByTheSettingOnlyIfTheRecordIsLost) {
  vote = {};
  EXPECT_FALSE(LeasePromise(100ms, clock, vote).BlocksUntil({3}));
  vote.loss.kind = PossibleLoss::Kind::kVote;
  EXPECT_TRUE(LeasePromise(100ms, clock, vote).BlocksUntil({3}));
}

TEST_F(LeasePromiseTest, IsNoLongerThanItsRecordAndOnlyForALeaderThatAsks) {
  LeasePromise restarted(200ms, clock, vote);
  EXPECT_EQ(Answer(restarted, 0), 0U);
  EXPECT_EQ(Answer(restarted, 1), 100U);
}

TEST_F(LeasePromiseTest, DamageToItsRecordIsDetected) {
  std::string bytes = Encode(VoteSlot{.generation = 2, .record = vote}, 0);
  EXPECT_EQ(DecodeVoteSlot(bytes, 0).value().value().record, vote);
  bytes[134] = 0;
  EXPECT_FALSE(DecodeVoteSlot(bytes, 0).value());
}

class LeaderLeaseTest : public testing::Test, public ElectedCluster {
 protected:
  LeaderLeaseTest() : ElectedCluster(3) {
    for (TestReplica* node : world.hosts()) {
      Restart(*node, 240ms);
    }
    Put("key", "old");
    world.Steps(60);
  }

  // Ticks are too rare to keep the lease.
  static void Restart(TestReplica& node, std::chrono::milliseconds lease) {
    node.configure = [lease](ReplicaSetup& setup) {
      setup.tick = 400ms;
      setup.driver.leader_lease = lease;
    };
    node.Start();
  }
  static std::shared_ptr<bool> Read(TestReplica& node) {
    auto is_done = std::make_shared<bool>(false);
    node.replica().Read(
        [is_done](CommandStatus status) { *is_done = status == CommandStatus::kDone; });
    return is_done;
  }
  // Reads once in each step.
  int CountImmediateReads(TestReplica& node, int steps) {
    int count = 0;
    for (; steps > 0; --steps) {
      count += *Read(node) ? 1 : 0;
      world.Step();
    }
    return count;
  }
};

TEST_F(LeaderLeaseTest, ReadsRenewItAndItEndsWithoutAQuorum) {
  TestReplica& holder = leader();
  EXPECT_GE(CountImmediateReads(holder, 100), 90);
  world.isolated = {holder.host()};
  holder.is_paused = true;
  world.Steps(24);
  EXPECT_FALSE(*Read(holder));
}

TEST_F(LeaderLeaseTest, MembersWithoutTheSettingDoNotCount) {
  TestReplica& holder = leader();
  for (TestReplica* node : world.hosts()) {
    if (node != &holder) {
      Restart(*node, 0ms);
    }
  }
  world.Steps(24);
  EXPECT_EQ(CountImmediateReads(holder, 50), 0);
}

TEST_F(LeaderLeaseTest, AReadWaitsForWhatAFollowerHasAppliedButNeedsNoMessage) {
  TestReplica& holder = leader();
  holder.apply_idle = 100;
  client.Put(holder, "key", "new");
  CountImmediateReads(holder, 20);
  ASSERT_EQ(ValueAt(world.node(holder.id().value % 3 + 1), "key"), "new");
  world.isolated = {holder.host()};
  const auto is_done = Read(holder);
  world.Steps(2);
  EXPECT_FALSE(*is_done);
  holder.apply_idle = 0;
  world.Steps(2);
  EXPECT_TRUE(*is_done);
}

TEST_F(LeaderLeaseTest, CampaignsStayApartAfterALongPromise) {
  for (TestReplica* node : world.hosts()) {
    Restart(*node, 2000ms);
  }
  Put("key", "new");
  world.Steps(60);
  TestReplica& holder = leader();
  const Term term = holder.driver().state().hard.term;
  TestReplica& one = world.node(holder.id().value % 3 + 1);
  TestReplica& other = world.node(one.id().value % 3 + 1);
  holder.Kill();
  world.Steps(3);
  one.driver().PeerUnreachable(holder.id());
  other.driver().PeerUnreachable(holder.id());
  world.Steps(170);
  EXPECT_EQ(one.driver().state().hard.term, term);
  EXPECT_EQ(other.driver().state().hard.term, term);
  ASSERT_TRUE(world.StepUntil([&] { return world.Leader() != nullptr; }));
  EXPECT_EQ(one.driver().state().hard.term, term.Next());
}

TEST_F(LeaderLeaseTest, AHandOverRevokesItAndWaitsForNoPromise) {
  TestReplica& holder = leader();
  world.Steps(24);
  CountImmediateReads(holder, 5);
  holder.replica().TransferLeadership({});
  world.Steps(2);
  world.isolated = {holder.host()};
  EXPECT_EQ(CountImmediateReads(holder, 6), 0);
  EXPECT_NE(world.Leader(), &holder);
}

}  // namespace
}  // namespace firn::leader_lease_test
