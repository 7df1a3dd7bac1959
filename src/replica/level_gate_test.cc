// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "replica/elected_cluster_testing.h"

namespace firn::level_gate_test {
namespace {

void ExpectLevel(TestCluster& world, std::uint64_t level) {
  world.Steps(100);
  for (std::uint64_t id = 1; id <= world.size(); ++id) {
    EXPECT_EQ(world.node(id).replica().cluster_level(), level) << id;
    EXPECT_EQ(world.node(id).machine().recorded_origin(), 1U) << id;
  }
}

TEST(LevelGate, RaisesAnIdleClusterToTheBaseLevelAndNoFurther) {
  ElectedCluster cluster(3);
  ExpectLevel(cluster.world, kBaseLevel);
  const LogIndex last = cluster.leader().inspect().applied();
  cluster.world.node(1).Start();
  cluster.world.Steps(300);
  EXPECT_LE(cluster.leader().inspect().applied().value, last.value + 1) << "one for a new leader";
}

TEST(LevelGate, HoldsTheFirstWriteUntilTheLevelHasRisen) {
  for (const std::uint64_t level : {kBaseLevel, kClusterLevel}) {
    TestCluster world(3, level);
    for (std::uint64_t id = 1; id <= 3 && level == kClusterLevel; ++id) {
      world.node(id).replica().AllowNewestLevel();
    }
    TestReplica& leader = ElectLeader(world);
    ASSERT_EQ(leader.replica().cluster_level(), 0U);
    std::string put;
    EncodePut(put, "k", "v");
    const std::uint64_t revision = Execute(world, leader, {.operations = put}).revision;
    EXPECT_EQ(leader.replica().cluster_level(), level);
    EXPECT_EQ(revision >> kOrdinalBits, 4U) << "after the founding, the election and the raise";
  }
}

TEST(LevelGate, RefusesHeldWritesWithoutAQuorum) {
  TestCluster world(3, 1);
  TestReplica& leader = ElectLeader(world);
  world.isolated = {leader.id()};
  Client client;
  const Write& write = client.Put(leader, "k", "v");
  ASSERT_TRUE(world.StepUntil([&] { return write.reply.has_value(); }));
  EXPECT_TRUE(write.reply->status == CommandStatus::kOverloaded ||
              write.reply->status == CommandStatus::kNotLeader);
  world.isolated.clear();
  world.Steps(300);
  ExpectLevel(world, kBaseLevel);
  EXPECT_EQ(ValueAt(leader, "k"), std::nullopt);
}

TEST(LevelGate, RaisesTheLevelWhileUsersAreEnabled) {
  ElectedCluster cluster(3);
  using enum etcd::ChangeAuth::Kind;
  for (const etcd::ChangeAuth& change :
       {etcd::ChangeAuth{.kind = kAddUser, .name = "root", .text = "hash"},
        etcd::ChangeAuth{.kind = kGrantRole, .name = "root", .text = "root"},
        etcd::ChangeAuth{.kind = kEnable, .text = "secret"}}) {
    TestReplica& leader = cluster.leader();
    const std::string command = etcd::Encode(change, leader.replica().etcd().state.auth_revision);
    Execute(cluster.world, leader, {.kind = Command::Kind::kEtcd, .operations = command});
  }
  ASSERT_TRUE(cluster.leader().replica().is_auth_enabled());
  cluster.leader().replica().AllowNewestLevel();
  ExpectLevel(cluster.world, kClusterLevel);
  EXPECT_TRUE(ValueAt(cluster.leader(), std::string(kTokensSinceKey)));
}

// A member may be rolled back meanwhile.
TEST(LevelGate, ForgetsAPermissionThatItCannotUseAtOnce) {
  ElectedCluster cluster(3);
  cluster.world.isolated = {{1}, {2}, {3}};
  cluster.world.Steps(300);
  cluster.world.node(1).replica().AllowNewestLevel();
  cluster.world.Steps(10);
  cluster.world.isolated.clear();
  cluster.world.Steps(300);
  ExpectLevel(cluster.world, kBaseLevel);
}

}  // namespace
}  // namespace firn::level_gate_test
