// SPDX-License-Identifier: Apache-2.0
// Members whose disks or stores are slow or stuck, in a simulated cluster.
#include <gtest/gtest.h>

#include "replica/client_testing.h"
#include "replica/elected_cluster_testing.h"

namespace firn::driver_health_test {
namespace {

constexpr int kSecond = 100;  // In steps.

class SlowMembers : public testing::Test {
 protected:
  TestReplica& Follower(std::uint64_t nth = 0) {
    return world_.node((first_.id().value + nth) % 3 + 1);
  }
  bool HadNoElection() { return world_.Leader() == &first_ && TermOf(first_) == term_; }
  static Term TermOf(TestReplica& node) { return node.driver().state().hard.term; }

  // One client writes to the leader, with one write at a time. Returns how many succeeded.
  int WriteFor(int steps) {
    int done = 0;
    const Write* write = nullptr;
    for (int step = 0; step < steps; ++step) {
      if (write != nullptr && write->reply) {
        done += std::exchange(write, nullptr)->reply->status == CommandStatus::kDone ? 1 : 0;
      }
      if (write == nullptr && world_.Leader() != nullptr) {
        write = &cluster_.client.Put(*world_.Leader(), "key", std::to_string(world_.now()));
      }
      world_.Step();
    }
    return done;
  }

  ElectedCluster cluster_{3};
  TestCluster& world_ = cluster_.world;
  TestReplica& first_ = cluster_.leader();
  const Term term_ = TermOf(first_);
};

TEST_F(SlowMembers, ALeaderWhoseStoreHangsKeepsReplicating) {
  first_.apply_idle = 100;
  const Write& write = cluster_.client.Put(first_, "key", "value");
  world_.Steps(3 * kSecond);
  EXPECT_TRUE(HadNoElection());
  EXPECT_EQ(ValueAt(Follower(), "key"), "value");
  EXPECT_FALSE(write.reply.has_value());

  first_.apply_idle = 0;
  ASSERT_TRUE(world_.StepUntil([&] { return write.reply.has_value(); }));
  EXPECT_EQ(write.reply->status, CommandStatus::kDone);
}

TEST_F(SlowMembers, ALeaderAnswersWithoutWaitingForItsOwnDisk) {
  const int healthy = WriteFor(kSecond);
  first_.sync_ms = 400;
  EXPECT_GE(WriteFor(5 * kSecond), 4 * healthy);
  EXPECT_TRUE(HadNoElection());
}

TEST_F(SlowMembers, ALeaderRestartsFromTablesThatAreAheadOfItsLog) {
  first_.sync_ms = 10'000;
  ASSERT_GT(WriteFor(30), 0);
  const std::optional<std::string> value = ValueAt(first_, "key");
  first_.scheduler().HoldLane(kRaftLogLane, true);
  first_.machine().engine().Flush().value();
  first_.scheduler().HoldLane(kRaftLogLane, false);
  ASSERT_GT(first_.machine().engine().AppliedIndex(), first_.durable_last().value);
  first_.LosePower(world_.random());
  first_.sync_ms = 0;
  first_.Start();
  EXPECT_EQ(ValueAt(first_, "key"), value);
  EXPECT_EQ(cluster_.Put("filled", "later").status, CommandStatus::kDone);
  cluster_.ExpectSame(first_.id().value);
  EXPECT_EQ(first_.installs(), 0u);
}

TEST_F(SlowMembers, ALeaderHoldsABoundedAmountForItsStuckDisk) {
  first_.sync_ms = 10'000;
  const LogIndex before = first_.durable_last();
  const Write& write = cluster_.client.Put(first_, "key", std::string(17 << 20, 'v'));
  world_.Step();
  const Write& second = cluster_.client.Put(first_, "key", write.value);
  ASSERT_TRUE(world_.StepUntil([&] { return write.reply.has_value(); }, kSecond / 2));
  cluster_.client.Put(first_, "key", "third");
  world_.Steps(kSecond / 4);
  ASSERT_FALSE(second.reply && second.reply->status != CommandStatus::kDone);
  EXPECT_EQ(first_.driver().raft().log().LastIndex().value, before.value + 2);
}

}  // namespace
}  // namespace firn::driver_health_test
