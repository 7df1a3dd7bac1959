// SPDX-License-Identifier: Apache-2.0
//
// How members of a simulated cluster receive state snapshots.
#include <gtest/gtest.h>

#include "replica/elected_cluster_testing.h"
#include "replica/types/requests.h"

namespace firn::state_snapshot_test {
namespace {

TEST(StateSnapshot, LaggingNodeReceivesASnapshot) {
  ElectedCluster cluster(3);
  TestReplica& away = cluster.world.node(cluster.leader().id().value % 3 + 1);
  away.LosePower(cluster.world.random());
  cluster.Fill(600, 1000, "new");
  away.Start();
  cluster.ExpectSame(away.id().value);
  EXPECT_EQ(cluster.Put("after", "it").status, CommandStatus::kDone);
  // The installed snapshot survives power loss.
  away.LosePower(cluster.world.random());
  away.Start();
  cluster.ExpectSame(away.id().value);
  EXPECT_EQ(std::ranges::count_if(away.Listing(),
                                  [](const auto& name) { return name.starts_with("store-"); }),
            1);
}

TEST(StateSnapshot, HasBlobFiles) {
  ElectedCluster cluster(3);
  TestReplica& away = cluster.world.node(cluster.leader().id().value % 3 + 1);
  away.LosePower(cluster.world.random());
  const auto stores = away.Listing();
  cluster.Fill(100, 6000, "new");
  away.Start();
  cluster.ExpectSame(away.id().value);
  EXPECT_NE(away.Listing(), stores);
  away.LosePower(cluster.world.random());
  away.Start();
  cluster.ExpectSame(away.id().value);
  away.machine().shared_engine()->CompactRange({}).value();
  EXPECT_FALSE(away.machine().shared_engine()->BlobFiles().empty());
  away.machine().shared_engine()->Verify().value();
}

TEST(StateSnapshot, ReadersKeepUsingTheOldStore) {
  ElectedCluster cluster(3);
  cluster.Fill(10, 10, "old");
  TestReplica& away = cluster.world.node(cluster.leader().id().value % 3 + 1);
  ASSERT_TRUE(cluster.CatchesUp(away.id().value));
  const auto engine = away.machine().shared_engine();
  std::optional<Iterator> rows = engine->NewIterator({});
  rows->Seek("key0");
  cluster.world.isolated = {away.id()};
  cluster.Fill(600, 1000, "new");
  cluster.world.isolated.clear();
  cluster.ExpectSame(away.id().value);
  EXPECT_NE(away.machine().shared_engine(), engine);
  ASSERT_TRUE(rows->valid());
  EXPECT_EQ(rows->value().substr(0, 3), "old");
  rows->Next();
  EXPECT_TRUE(rows->valid());
}

TEST(StateSnapshot, OneNodeGrowsToFiveUnderLoad) {
  ElectedCluster cluster(1);
  cluster.Fill(300, 500, "first");
  for (std::uint64_t id = 2; id <= 5; ++id) {
    cluster.world.AddNode(id);
    EXPECT_EQ(cluster.Add(id).status, CommandStatus::kDone);
  }
  for (std::uint64_t id = 2; id <= 5; ++id) {
    for (int i = 0; i < 50; ++i) {
      cluster.client.Put(cluster.leader(), "load" + std::to_string(i), std::string(500, 'y'));
      cluster.world.Step();
    }
    ASSERT_TRUE(cluster.CatchesUp(id));
    cluster.world.Steps(30);
    const MembershipReply promoted = cluster.Promote(id);
    EXPECT_EQ(promoted.status, CommandStatus::kDone) << promoted.reason;
  }
  EXPECT_EQ(cluster.leader().machine().state().membership.voters.size(), 5u);
  for (std::uint64_t id = 1; id <= 5; ++id) {
    cluster.ExpectSame(id);
  }
  // The cluster now tolerates two failures.
  const std::uint64_t leader = cluster.leader().id().value;
  cluster.world.isolated = {{leader}, {leader % 5 + 1}};
  ASSERT_TRUE(cluster.world.StepUntil([&] {
    TestReplica* now = cluster.world.Leader();
    return now != nullptr && now->id().value != leader;
  }));
  EXPECT_EQ(cluster.Put("still", "here").status, CommandStatus::kDone);
}

TEST(StateSnapshot, ALostNodeIsReplaced) {
  ElectedCluster cluster(3);
  cluster.Fill(50, 100, "x");
  TestReplica& lost = cluster.world.node(cluster.leader().id().value % 3 + 1);
  lost.Stop();
  cluster.world.AddNode(4);
  EXPECT_EQ(cluster.Add(4).status, CommandStatus::kDone);
  ASSERT_TRUE(cluster.CatchesUp(4));
  cluster.world.Steps(30);
  EXPECT_EQ(cluster.Promote(4).status, CommandStatus::kRefused) << "four votes with one lost";
  EXPECT_EQ(cluster.Remove(lost.id().value).status, CommandStatus::kDone);
  EXPECT_EQ(cluster.Promote(4).status, CommandStatus::kDone);
  cluster.ExpectSame(4);
  EXPECT_EQ(cluster.leader().machine().state().members.count(lost.id()), 0u);
}

// Repeated power loss during the fetch and installation, on a lossy network.
TEST(StateSnapshot, InstallationSurvivesCrashesAtAnyPoint) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    ElectedCluster cluster(3, seed);
    Random random(seed);
    TestReplica& away = cluster.world.node(cluster.leader().id().value % 3 + 1);
    cluster.world.isolated = {away.id()};
    cluster.Fill(500, 1000, "new");
    cluster.world.isolated.clear();
    cluster.world.fault_rates = {.loss = 10, .duplication = 10, .delay_max = 4, .disk_idle = 50};
    for (int crash = 0; crash < 12; ++crash) {
      cluster.world.Steps(static_cast<int>(random.Below(60)));
      away.LosePower(random);
      cluster.world.Steps(5);
      away.Start();
    }
    cluster.world.fault_rates = {};
    cluster.ExpectSame(away.id().value);
    if (testing::Test::HasFailure()) {
      return;
    }
  }
}

TEST(StateSnapshot, ASlowDiskSendsEachChunkOnce) {
  const auto chunks_with_pause = [](int steps) {
    ElectedCluster cluster(5);
    TestReplica& leader = cluster.leader();
    const NodeId first{leader.id().value % 5 + 1};
    const NodeId second{first.value % 5 + 1};
    cluster.world.isolated = {first, second};
    cluster.Fill(600, 1000, "new");
    cluster.world.isolated.clear();
    EXPECT_TRUE(cluster.world.StepUntil([&] { return cluster.world.chunks() >= 20; }));
    leader.scheduler().HoldLane(kWholeStoreLane, true);
    cluster.world.Steps(steps);
    leader.scheduler().HoldLane(kWholeStoreLane, false);
    cluster.ExpectSame(first.value);
    cluster.ExpectSame(second.value);
    return cluster.world.chunks();
  };
  EXPECT_EQ(chunks_with_pause(400), chunks_with_pause(0));
}

// The files have several chunks, and a peer gives up after 1,000 steps without one.
TEST(StateSnapshot, TwoPeersTakeTurnsAtASlowDisk) {
  const auto chunks_with_reads_of = [](int steps) {
    ElectedCluster cluster(5);
    TestCluster& world = cluster.world;
    TestReplica& leader = cluster.leader();
    TestReplica& first = world.node(leader.id().value % 5 + 1);
    TestReplica& second = world.node(first.id().value % 5 + 1);
    world.isolated = {first.id(), second.id()};
    cluster.Fill(2, 3 << 20, "new");
    cluster.Fill(200, 1000, "more");
    world.isolated.clear();
    EXPECT_TRUE(world.StepUntil([&] { return world.chunks() >= 2; }));
    for (int read = 0; read < 200 && (first.installs() == 0 || second.installs() == 0); ++read) {
      leader.scheduler().HoldLane(kWholeStoreLane, true);
      world.Steps(steps);
      leader.scheduler().HoldLane(kWholeStoreLane, false);
      const std::uint64_t before = world.chunks();
      world.StepUntil([&] { return world.chunks() > before; }, 20);
    }
    EXPECT_EQ(first.installs() + second.installs(), 2u);
    return world.chunks();
  };
  EXPECT_EQ(chunks_with_reads_of(400), chunks_with_reads_of(1));
}

void FlipByte(FileSystem& disk, const std::string& path, std::size_t at) {
  std::string bytes = ReadWholeFile(disk, path).value();
  ASSERT_LT(at, bytes.size());
  bytes[at] = static_cast<char>(~bytes[at]);
  disk.Delete(path).value();
  disk.CreateAppendable(path).value()->Append(bytes).value();
}

// A node that needs a snapshot is interrupted after 20 chunks. Tests count the chunks it receives
// until it catches up.
class ResumedFetch : public testing::Test {
 protected:
  ResumedFetch() {
    cluster_.world.isolated = {away_.id()};
    cluster_.Fill(600, 1000, "new");
    cluster_.world.isolated.clear();
  }
  std::uint64_t PartsUntilCaughtUp(const std::function<void()>& in_the_middle) {
    EXPECT_TRUE(cluster_.world.StepUntil([&] { return cluster_.world.chunks() >= kBefore; }));
    in_the_middle();
    cluster_.ExpectSame(away_.id().value);
    EXPECT_EQ(away_.installs(), 1u);
    EXPECT_TRUE(cluster_.world.StepUntil([&] { return Stores().size() == 1; }));
    return cluster_.world.chunks();
  }
  std::vector<std::string> Stores() {
    std::vector<std::string> names = away_.Listing();
    std::erase_if(names, [](const auto& name) { return !name.starts_with("store-"); });
    return names;
  }
  // The chunk count of an uninterrupted fetch.
  static std::uint64_t PartsOfAll() {
    ElectedCluster other(3);
    TestReplica& away = other.world.node(other.leader().id().value % 3 + 1);
    other.world.isolated = {away.id()};
    other.Fill(600, 1000, "new");
    other.world.isolated.clear();
    other.ExpectSame(away.id().value);
    return other.world.chunks();
  }
  static constexpr std::uint64_t kBefore = 20;

  ElectedCluster cluster_{3};
  TestReplica& away_ = cluster_.world.node(cluster_.leader().id().value % 3 + 1);
};

TEST_F(ResumedFetch, ReusesFetchedFilesAfterAKill) {
  const std::uint64_t parts = PartsUntilCaughtUp([&] {
    away_.Kill();
    away_.Start();
  });
  EXPECT_GE(PartsOfAll(), 2 * kBefore);
  EXPECT_LE(parts, PartsOfAll() + kBefore / 2);
}

TEST_F(ResumedFetch, ReusesFetchedFilesAfterPowerLoss) {
  const std::uint64_t parts = PartsUntilCaughtUp([&] {
    away_.LosePower(cluster_.world.random());
    away_.Start();
  });
  EXPECT_LE(parts, PartsOfAll() + kBefore / 2);
}

TEST_F(ResumedFetch, SwitchesToANewLeaderWithoutWaitingForATimeout) {
  PartsUntilCaughtUp([&] {
    cluster_.leader().Kill();
    cluster_.leader();
    const std::uint64_t before = cluster_.world.chunks();
    EXPECT_TRUE(
        cluster_.world.StepUntil([&] { return cluster_.world.chunks() > before + 2; }, 100));
  });
}

TEST_F(ResumedFetch, UnreadableEntryAfterTheCachedCheckpointCausesANewCheckpoint) {
  cluster_.ExpectSame(away_.id().value);
  cluster_.world.isolated = {away_.id()};
  cluster_.Fill(40, 1000, "newer");  // More than the log caches, less than it retains.
  cluster_.leader().files().Plant(
      {.kind = OperationKind::kOpen, .name_part = ".wal", .for_ever = true});
  cluster_.world.isolated.clear();
  cluster_.ExpectSame(away_.id().value);
  EXPECT_EQ(away_.installs(), 2u);
}

// The file's mark still matches, but verifying the store finds the corruption.
TEST_F(ResumedFetch, DoesNotReuseACorruptFile) {
  const std::uint64_t parts = PartsUntilCaughtUp([&] {
    away_.Kill();
    const std::vector<std::string> stores = Stores();
    ASSERT_EQ(stores.size(), 2u);
    const std::string path = "/node/" + stores.back();
    for (const std::string& name : away_.disk().List(path).value()) {
      if (name.ends_with(".sst") || name.ends_with(".blob")) {
        FlipByte(away_.disk(), JoinPath(path, name), 100);
      }
    }
    away_.Start();
  });
  EXPECT_GT(parts, PartsOfAll() + kBefore / 2) << "all of it was fetched again";
}

TEST(StateSnapshot, EventuallyRemovesUnusedFetchLeftovers) {
  ElectedCluster cluster(3);
  TestReplica& node = cluster.world.node(1);
  node.Kill();
  node.disk().CreateDirectory("/node/store-7").value();
  node.disk().CreateAppendable("/node/store-7/L0_001.sst").value();
  node.Start();
  const auto is_there = [&] {
    const std::vector<std::string> names = node.Listing();
    return std::ranges::find(names, "store-7") != names.end();
  };
  EXPECT_TRUE(is_there());
  EXPECT_TRUE(cluster.world.StepUntil([&] { return !is_there(); }, 10'000));
}

TEST(StateSnapshot, SurvivesLeaderFailureDuringATransfer) {
  ElectedCluster cluster(3);
  const std::uint64_t first = cluster.leader().id().value;
  TestReplica& away = cluster.world.node(first % 3 + 1);
  cluster.world.isolated = {away.id()};
  cluster.Fill(600, 1000, "new");
  cluster.world.isolated.clear();
  cluster.world.Steps(12);
  cluster.world.node(first).LosePower(cluster.world.random());
  ASSERT_TRUE(cluster.world.StepUntil([&] { return cluster.world.Leader() != nullptr; }));
  cluster.ExpectSame(away.id().value);
  cluster.world.node(first).Start();
  cluster.ExpectSame(first);
}

}  // namespace

}  // namespace firn::state_snapshot_test
