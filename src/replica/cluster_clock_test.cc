// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>

#include "replica/elected_cluster_testing.h"
#include "replica/state/store_view.h"
#include "replica/types/database_commands.h"

namespace firn {
namespace {

using namespace std::chrono_literals;

constexpr std::chrono::hours kYear{24 * 365};

class ExpiringCluster : public ElectedCluster {
 public:
  explicit ExpiringCluster(std::uint64_t count) : ElectedCluster(count) {
    Execute(world, leader(), {.operations = EncodeClusterLevel(kClusterLevel)});
    Wait(2s);
  }

  TestReplica& follower() { return world.node(leader().id().value % world.size() + 1); }
  void Wait(std::chrono::nanoseconds time) {
    const Clock& clock = leader().scheduler().clock();
    for (const auto end = clock.Now() + time; clock.Now() < end;) {
      world.Step();
    }
  }
  void PutFor(const std::string& key, std::chrono::milliseconds lifetime,
              const std::string& value = "v") {
    const Mutation put{.span = Span::Key(0, key),
                       .value = value,
                       .expiry = Mutation::Expiry::kAfter,
                       .time = lifetime};
    Execute(
        world, leader(),
        {.kind = Command::Kind::kCommit, .operations = Encode(CommitCommand{.mutations = {put}})});
    world.Steps(10);
  }
  bool Has(TestReplica& node, const std::string& key,
           Replica::ViewUse use = Replica::ViewUse::kFirstRead) {
    const StoreView view = node.replica().OpenView();
    std::optional<bool> has_key = view.Get(0, key)->value.has_value();
    if (view.MustReadAgain(view.time())) {
      has_key.reset();
      node.replica().Refresh(view, use, [&](CommandStatus status, const StoreView& fresh) {
        EXPECT_EQ(status, CommandStatus::kDone);
        has_key = fresh.Get(0, key)->value.has_value();
      });
      world.StepUntil([&] { return has_key.has_value(); });
    }
    return has_key.value();
  }
  void ExpectLifetimesToWork() {
    PutFor("short", 10s);
    Wait(8s);
    EXPECT_TRUE(Has(leader(), "short"));
    Wait(3s);
    EXPECT_FALSE(Has(leader(), "short"));
  }
};

TEST(ClusterClock, OnlyAReadOfAnExpiredKeyWritesAMark) {
  using enum Replica::ViewUse;
  ExpiringCluster cluster(3);
  for (const auto use : {kFirstRead, kLaterRead, kStaleRead}) {
    cluster.PutFor("long", 1h);
    cluster.PutFor("short", 2s);
    const LogIndex before = cluster.leader().inspect().applied();
    cluster.Wait(3s);
    EXPECT_TRUE(cluster.Has(cluster.follower(), "long", use));
    EXPECT_FALSE(cluster.Has(cluster.follower(), "short", use));
    EXPECT_FALSE(cluster.Has(cluster.follower(), "short", use));
    EXPECT_EQ(cluster.leader().inspect().applied(), use == kStaleRead ? before : before.Next());
  }
}

TEST(ClusterClock, AWrongLeaderChangesNoLifetimeEvenIfAnotherMemberIsDown) {
  ExpiringCluster cluster(3);
  cluster.PutFor("long", 1h);
  cluster.follower().Stop();
  for (const auto error : {kYear, -kYear}) {
    cluster.leader().scheduler().SetWallClockError(error);
    cluster.ExpectLifetimesToWork();
    EXPECT_TRUE(cluster.Has(cluster.leader(), "long"));
    EXPECT_LT(std::chrono::abs(cluster.leader().replica().Status().clock.own_error - error), 1s);
  }
}

TEST(ClusterClock, AWrongLeaderAwaitsTheLastReadingBeforeItRefusesALifetime) {
  ElectedCluster cluster(3);
  TestReplica& leader = cluster.leader();
  leader.scheduler().SetWallClockError(kYear);
  cluster.world.isolated = {{leader.id().value % 3 + 1}};
  Execute(cluster.world, leader, {.operations = EncodeClusterLevel(kClusterLevel)});
  const Mutation put{.span = Span::Key(0, "k"), .expiry = Mutation::Expiry::kAfter, .time = 1h};
  const std::string commit = Encode(CommitCommand{.mutations = {put}});
  leader.Submit({.kind = Command::Kind::kCommit, .operations = commit}, false,
                [](const CommandReply&) {});
  cluster.world.Steps(20);
  cluster.world.isolated.clear();
  EXPECT_TRUE(cluster.world.StepUntil([&] { return ValueAt(leader, "k").has_value(); }));
}

TEST(ClusterClock, AMemberDoesNotTrustItsOwnClockAfterAStart) {
  ExpiringCluster cluster(3);
  TestReplica& node = cluster.follower();
  cluster.PutFor("short", 2s);
  node.machine().engine().Flush().value();
  node.Stop();
  cluster.Wait(3s);
  node.StartProcess();
  node.scheduler().SetWallClockError(-1h);
  node.OpenReplica().value();
  for (int step = 0; step < 100; ++step) {
    const StoreView view = node.replica().OpenView();
    EXPECT_TRUE(view.Get(0, "short")->value);
    ASSERT_TRUE(view.MustReadAgain(view.time())) << step;
    cluster.world.Step();
  }
}

TEST(ClusterClock, NothingExpiresEarlyWhileTwoClocksDisagree) {
  for (const auto error : {kYear, -kYear}) {
    ExpiringCluster cluster(2);
    cluster.PutFor("before", 1h);
    cluster.leader().scheduler().SetWallClockError(error);
    cluster.PutFor("meanwhile", kYear + 5s);
    cluster.PutFor("hour", 1h);
    EXPECT_TRUE(cluster.Has(cluster.leader(), "before"));
    EXPECT_GT(cluster.leader().replica().Status().clock.uncertainty, 1h);
    cluster.leader().scheduler().SetWallClockError(0h);
    cluster.ExpectLifetimesToWork();
    EXPECT_TRUE(cluster.Has(cluster.leader(), "meanwhile"));
    EXPECT_EQ(cluster.Has(cluster.leader(), "hour"), error < 0h) << "it must not last a year";
  }
}

TEST(ClusterClock, ASingleClockThatIsBrieflyAheadDestroysNothing) {
  ExpiringCluster cluster(1);
  cluster.PutFor("long", 1h);
  TestReplica& node = cluster.leader();
  node.scheduler().SetWallClockError(kYear);
  cluster.Wait(1s);
  EXPECT_FALSE(cluster.Has(node, "long"));
  node.machine().engine().CompactRange({}).value();
  node.scheduler().SetWallClockError(0h);
  cluster.Wait(2s);
  EXPECT_TRUE(cluster.Has(node, "long"));
  cluster.ExpectLifetimesToWork();
}

TEST(ClusterClock, LifetimesWorkWhileASingleClockIsBehindTheFloor) {
  ExpiringCluster cluster(1);
  cluster.PutFor("long", 1h);
  for (const auto error : {-kYear, 0h}) {
    cluster.leader().scheduler().SetWallClockError(error);
    cluster.ExpectLifetimesToWork();
    EXPECT_TRUE(cluster.Has(cluster.leader(), "long"));
    EXPECT_EQ(cluster.leader().replica().Status().clock.time_ahead > 1h, error != 0h);
  }
}

TEST(ClusterClock, MarksAreRareWhileTheLeadersFloorLags) {
  ExpiringCluster cluster(3);
  cluster.PutFor("key", 100s, std::string(2000, 'v'));
  cluster.leader().machine().engine().Flush().value();
  TestReplica& restarted = cluster.follower();
  restarted.Stop();
  cluster.Wait(80s);
  restarted.Start();
  cluster.Wait(2s);
  cluster.leader().driver().TransferLeadership(restarted.id());
  cluster.Wait(2s);
  const LogIndex before = restarted.inspect().applied();
  cluster.Wait(60s);
  EXPECT_GT(restarted.inspect().applied(), before);
  EXPECT_LE(restarted.inspect().applied().value, before.value + 3);
}

TEST(ClusterClock, AnIdleMemberDropsItsExpiredTablesAndThenRests) {
  ExpiringCluster cluster(3);
  Random random(1);
  std::string value;
  while (value.size() < 2000) {
    value += static_cast<char>(random.Below(256));
  }
  for (int i = 0; i < 20; ++i) {
    std::ranges::rotate(value, value.begin() + 1);
    cluster.PutFor("key" + std::to_string(i), 30s, value);
  }
  Engine& engine = cluster.follower().machine().engine();
  engine.Flush().value();
  ScanOptions keys;
  keys.prefix = "key";
  EXPECT_GT(engine.Estimate(keys)->bytes, 2000u);
  cluster.Wait(150s);
  EXPECT_LT(engine.Estimate(keys)->bytes, 1000u);
  const LogIndex before = cluster.leader().inspect().applied();
  cluster.Wait(70s);
  EXPECT_EQ(cluster.leader().inspect().applied(), before);
}

}  // namespace
}  // namespace firn
