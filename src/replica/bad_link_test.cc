// SPDX-License-Identifier: Apache-2.0
// Clusters on narrow links, and on links whose connections are reset.
#include <gtest/gtest.h>

#include "replica/elected_cluster_testing.h"

namespace firn::bad_link_test {
namespace {

// A quarter of the largest value on a quarter of 100 Mbit/s takes as long, and costs less to test.
constexpr std::size_t kLargeBytes = 15 << 18;
constexpr std::uint64_t kLinkBytesPerStep = 125'000 / 4;

class BadLinkTest : public testing::Test {
 protected:
  BadLinkTest() { cluster.client.forwards = true; }

  void ExpectDone(const Write& write) {
    ASSERT_TRUE(world.StepUntil([&] { return write.reply.has_value(); })) << write.key;
    EXPECT_EQ(write.reply->status, CommandStatus::kDone) << write.key;
  }
  void ExpectNoElection() {
    EXPECT_TRUE(leader.driver().is_leader());
    for (std::uint64_t id = 1; id <= world.size(); ++id) {
      EXPECT_EQ(world.node(id).driver().state().hard.term, term);
    }
  }
  // Returns how many copies of the value were sent.
  std::uint64_t PutLargeValue(TestReplica& node) {
    world.link_bytes_per_step = kLinkBytesPerStep;
    const std::uint64_t before = world.data_bytes();
    ExpectDone(cluster.client.Put(node, "large", std::string(kLargeBytes, 'x')));
    EXPECT_TRUE(cluster.CatchesUp(follower.id().value) && cluster.CatchesUp(other.id().value));
    ExpectNoElection();
    return (world.data_bytes() - before) / kLargeBytes;
  }

  ElectedCluster cluster{3};
  TestCluster& world = cluster.world;
  TestReplica& leader = cluster.leader();
  TestReplica& follower = world.node(leader.id().value % 3 + 1);
  TestReplica& other = world.node(follower.id().value % 3 + 1);
  const Term term = leader.driver().state().hard.term;
};

TEST_F(BadLinkTest, LargeValueTravelsOnceToEachFollower) { EXPECT_EQ(PutLargeValue(leader), 2u); }

TEST_F(BadLinkTest, LargeValueTravelsOnceInAProbe) {
  world.ResetConnections();
  EXPECT_EQ(PutLargeValue(leader), 2u);
}

TEST_F(BadLinkTest, ForwardedLargeValueOutlastsTheUsualTimeout) {
  EXPECT_EQ(PutLargeValue(follower), 3u);
}

TEST_F(BadLinkTest, LargeValueSurvivesAResetOnEachOfItsWays) {
  world.link_bytes_per_step = kLinkBytesPerStep;
  const Write& write = cluster.client.Put(follower, "large", std::string(kLargeBytes, 'x'));
  for (const int steps : {30, 150}) {
    world.Steps(steps);
    ASSERT_FALSE(write.reply.has_value());
    world.ResetConnections();
  }
  ExpectDone(write);
  ExpectNoElection();
}

TEST_F(BadLinkTest, LargeValueTravelsBesideASnapshot) {
  other.Kill();
  cluster.Fill(100, 40 << 10, "old");  // The leader keeps no more log than the snapshot holds.
  leader.machine().engine().Flush().value();
  world.Steps(100);
  world.link_bytes_per_step = kLinkBytesPerStep;
  other.Start();
  ASSERT_TRUE(world.StepUntil([&] { return world.chunks() > 1; }));
  ASSERT_EQ(other.installs(), 0u);
  PutLargeValue(leader);
  EXPECT_EQ(other.installs(), 1u);
}

// Returns the chunks that a member receives until it has installed a snapshot.
std::uint64_t ChunksOfASnapshot(std::uint64_t link_bytes_per_step, bool has_reset) {
  ElectedCluster cluster(3);
  TestCluster& world = cluster.world;
  TestReplica& behind = world.node(cluster.leader().id().value % 3 + 1);
  behind.Kill();
  cluster.Fill(8, 600 << 10, "old");
  cluster.leader().machine().engine().Flush().value();
  world.Steps(100);
  world.link_bytes_per_step = link_bytes_per_step;
  behind.Start();
  if (has_reset) {
    EXPECT_TRUE(world.StepUntil([&] { return world.chunks() > 5; }));
    world.Steps(120);
    world.ResetConnections();
  }
  EXPECT_TRUE(world.StepUntil([&] { return behind.installs() > 0; }, 20'000));
  return world.chunks();
}

TEST(NarrowLink, CarriesEachChunkOfASnapshotOnce) {
  constexpr std::uint64_t kMegabit = 1'250;  // A chunk takes four election timeouts.
  const std::uint64_t needed = ChunksOfASnapshot(kWideLink, false);
  ASSERT_GT(needed, 16u);
  EXPECT_EQ(ChunksOfASnapshot(kMegabit, false), needed);
  EXPECT_EQ(ChunksOfASnapshot(kMegabit, true), needed);
}

TEST_F(BadLinkTest, ResetsCostNoElectionAndNoWrite) {
  for (int round = 0; round < 20; ++round) {
    const Write& write = cluster.client.Put(round % 2 == 0 ? leader : follower, "k", "v");
    world.Steps(round / 2);  // Strikes at each stage of the write.
    world.ResetConnections();
    ExpectDone(write);
    world.Steps(round);
  }
  ExpectNoElection();
}

}  // namespace
}  // namespace firn::bad_link_test
