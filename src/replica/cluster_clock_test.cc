// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "replica/elected_cluster_testing.h"
#include "replica/state/store_view.h"
#include "replica/types/database_commands.h"

namespace firn {
namespace {

using namespace std::chrono_literals;

constexpr std::chrono::hours kYear{24 * 365};

class ExpiringCluster : public ElectedCluster {
 public:
  explicit ExpiringCluster(std::uint64_t count, std::uint64_t level = kClusterLevel)
      : ElectedCluster(count) {
    Execute(world, leader(), {.operations = EncodeClusterLevel(level)});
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
  void SetAllClocks(std::chrono::milliseconds error) {
    for (TestReplica* node : world.hosts()) {
      node->scheduler().SetWallClockError(error);
    }
    Wait(3s);
  }
  // Stops all members for `downtime`, and starts them with these clocks.
  void Restart(bool reboots, std::chrono::seconds downtime, std::chrono::milliseconds error = {},
               bool is_synchronized = false) {
    for (TestReplica* node : world.hosts()) {
      reboots ? node->Reboot() : node->Stop();
      node->PassTime(downtime);
    }
    for (TestReplica* node : world.hosts()) {
      node->StartProcess();
      node->scheduler().SetWallClockError(error);
      node->scheduler().manual_clock().set_synchronized(is_synchronized);
      node->OpenReplica().value();
    }
    ASSERT_TRUE(world.StepUntil([this] { return world.Leader() != nullptr; }));
    Wait(4s);
  }
  // Reboots all members, but the third stays down. The second one's clock is wrong.
  void RebootTwo(std::chrono::seconds downtime, std::chrono::milliseconds error) {
    for (TestReplica* node : world.hosts()) {
      node->Reboot();
      node->PassTime(downtime);
    }
    for (const std::uint64_t id : {1U, 2U}) {
      world.node(id).StartProcess();
      world.node(id).scheduler().SetWallClockError(id == 2 ? error : 0ms);
      world.node(id).OpenReplica().value();
    }
    ASSERT_TRUE(world.StepUntil([this] { return world.Leader() != nullptr; }));
    Wait(4s);
  }
  void CompactAll() {
    for (TestReplica* node : world.hosts()) {
      node->machine().engine().Flush().value();
      node->machine().engine().CompactRange({}).value();
    }
  }
  std::chrono::milliseconds Unconfirmed() {
    return leader().machine().state().time - leader().machine().state().time_floor;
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

TEST(ClusterClock, LifetimesAreExactWhileTwoClocksDisagree) {
  for (const auto error : {kYear, -kYear}) {
    ExpiringCluster cluster(2);
    cluster.PutFor("before", 1h);
    cluster.leader().scheduler().SetWallClockError(error);
    cluster.ExpectLifetimesToWork();
    EXPECT_TRUE(cluster.Has(cluster.leader(), "before"));
    EXPECT_GT(cluster.leader().replica().Status().clock.uncertainty, 1h);
    EXPECT_EQ(cluster.leader().replica().WallOffset(), 0s);
  }
}

TEST(ClusterClock, AStepOfAllClocksChangesNoLifetime) {
  for (const std::uint64_t members : {1U, 3U}) {
    for (const auto error : {kYear, -kYear}) {
      ExpiringCluster cluster(members);
      cluster.PutFor("long", 3h);
      cluster.SetAllClocks(error);
      EXPECT_LT(std::chrono::abs(cluster.follower().replica().WallOffset() - error), 1s);
      cluster.PutFor("meanwhile", 3h);
      cluster.ExpectLifetimesToWork();
      cluster.Restart(/*reboots=*/false, 1h, error);
      cluster.PutFor("other", 1s);
      cluster.CompactAll();
      EXPECT_TRUE(cluster.Has(cluster.follower(), "long"));
      cluster.SetAllClocks(0h);
      EXPECT_EQ(cluster.follower().replica().WallOffset(), 0s);
      EXPECT_TRUE(cluster.Has(cluster.follower(), "long"));
      EXPECT_TRUE(cluster.Has(cluster.follower(), "meanwhile"));
      cluster.ExpectLifetimesToWork();
    }
  }
}

TEST(ClusterClock, AStopOfAllIsNoRebootIfTheLastLeaderReturnsRightAfterTheElection) {
  ExpiringCluster cluster(3);
  cluster.PutFor("long", 30h);
  cluster.CompactAll();  // The members start with an applied entry of their current term.
  TestReplica& author = cluster.leader();
  const auto start = [](TestReplica& node) {
    node.StartProcess();
    node.scheduler().SetWallClockError(kYear);
    node.OpenReplica().value();
  };
  for (TestReplica* node : cluster.world.hosts()) {
    node->Stop();
  }
  for (TestReplica* node : cluster.world.hosts()) {
    if (node != &author) {
      start(*node);
      cluster.world.StepUntil([&] { return cluster.world.Leader() != nullptr; }, 300);
    }
  }
  cluster.leader();
  cluster.world.Steps(10);
  start(author);
  cluster.Wait(4s);
  EXPECT_TRUE(cluster.Has(cluster.leader(), "long"));
  EXPECT_EQ(cluster.Unconfirmed(), 0s);
}

TEST(ClusterClock, ARebootWithClocksThatAreAheadOnlyHidesKeys) {
  for (const std::uint64_t members : {1U, 3U}) {
    ExpiringCluster cluster(members);
    cluster.PutFor("long", 30h);
    cluster.Restart(/*reboots=*/true, 1s, kYear);
    cluster.Restart(/*reboots=*/false, 1h, kYear);
    EXPECT_FALSE(cluster.Has(cluster.leader(), "long"));
    cluster.CompactAll();
    cluster.SetAllClocks(0h);
    EXPECT_TRUE(cluster.Has(cluster.follower(), "long"));
    cluster.ExpectLifetimesToWork();
  }
}

TEST(ClusterClock, ARebootWithClocksThatAreBehindShortensNoLifetime) {
  ExpiringCluster cluster(3);
  cluster.PutFor("before", 1h);
  cluster.Restart(/*reboots=*/true, 1s, -kYear);
  cluster.PutFor("meanwhile", 1h);
  cluster.SetAllClocks(0h);
  EXPECT_TRUE(cluster.Has(cluster.follower(), "before"));
  EXPECT_TRUE(cluster.Has(cluster.follower(), "meanwhile"));
  cluster.ExpectLifetimesToWork();
}

TEST(ClusterClock, ADowntimeThatOneClockMeasuresTooShortIsCorrectedAndShortensNoLifetime) {
  for (const bool reboots_again : {false, true}) {
    ExpiringCluster cluster(3);
    const auto now = [&] { return cluster.world.node(1).scheduler().clock().UnixNow(); };
    const UnixTime start = now();
    cluster.PutFor("before", 1h);
    cluster.RebootTwo(60s, -20s);
    const UnixTime written = now();
    cluster.PutFor("meanwhile", 1h);
    if (reboots_again) {
      cluster.RebootTwo(1s, 0s);
    } else {
      cluster.world.node(3).Start();
      cluster.Wait(4s);
    }
    const StoreView view = cluster.leader().replica().OpenView();
    EXPECT_EQ(view.wall_offset(), 0s);
    EXPECT_LT(std::chrono::abs(view.Get(0, "before")->trace.expires - (start + 1h)), 300ms);
    EXPECT_LT(std::chrono::abs(view.Get(0, "meanwhile")->trace.expires - (written + 1h)), 300ms);
    cluster.ExpectLifetimesToWork();
  }
}

TEST(ClusterClock, AFirstTimeFromAClockThatIsBehindIsCorrected) {
  ExpiringCluster cluster(3);
  cluster.RebootTwo(1s, -20s);
  const UnixTime written = cluster.world.node(1).scheduler().clock().UnixNow();
  cluster.PutFor("k", 1h);
  cluster.world.node(3).Start();
  cluster.Wait(4s);
  cluster.ExpectLifetimesToWork();
  const StoreView view = cluster.leader().replica().OpenView();
  EXPECT_EQ(view.wall_offset(), 0s);
  EXPECT_LT(std::chrono::abs(view.Get(0, "k")->trace.expires - (written + 1h)), 300ms);
}

TEST(ClusterClock, AClockThatIsFarOffAfterARebootChangesNoLifetime) {
  for (const auto error : {kYear, -kYear}) {
    ExpiringCluster cluster(3);
    cluster.PutFor("before", 1h);
    cluster.RebootTwo(60s, error);
    cluster.ExpectLifetimesToWork();
    EXPECT_TRUE(cluster.Has(cluster.leader(), "before"));
  }
}

TEST(ClusterClock, ADayOfDowntimeIsConfirmedByTheUptimeOrByAWitness) {
  for (const auto& [reboots, is_synchronized] :
       {std::pair{false, false}, {true, true}, {true, false}}) {
    ExpiringCluster cluster(3);
    cluster.Restart(/*reboots=*/false, 1s, {}, is_synchronized);
    cluster.PutFor("hour", 1h);
    cluster.Wait(3s);  // The leader asks its kernel once per election timeout.
    cluster.Restart(reboots, 24h, {}, is_synchronized);
    EXPECT_FALSE(cluster.Has(cluster.follower(), "hour"));
    EXPECT_EQ(cluster.Unconfirmed() > 23h, reboots && !is_synchronized) << reboots;
  }
}

TEST(ClusterClock, RollingRebootsOfAnIdleClusterLeaveNoGap) {
  ExpiringCluster cluster(3);
  cluster.PutFor("long", 1h);
  for (int round = 0; round < 4; ++round) {
    TestReplica& node = cluster.leader();
    node.Reboot();
    ASSERT_TRUE(cluster.world.StepUntil([&] { return cluster.world.Leader() != nullptr; }));
    node.Start();
    cluster.Wait(5s);
  }
  cluster.ExpectLifetimesToWork();
  EXPECT_EQ(cluster.Unconfirmed(), 0s);
}

TEST(ClusterClock, BelowTheNewestLevelAStepHidesKeysAndLogsNoRecord) {
  ExpiringCluster cluster(1, kBaseLevel);
  cluster.PutFor("long", 30h);
  cluster.SetAllClocks(kYear);
  cluster.Restart(/*reboots=*/false, 1h, kYear);
  EXPECT_FALSE(cluster.Has(cluster.leader(), "long"));
  cluster.CompactAll();
  cluster.SetAllClocks(0h);
  EXPECT_TRUE(cluster.Has(cluster.leader(), "long"));
  cluster.ExpectLifetimesToWork();
  EXPECT_FALSE(cluster.leader().machine().state().time_record);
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
