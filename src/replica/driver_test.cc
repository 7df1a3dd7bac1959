// SPDX-License-Identifier: Apache-2.0
#include "replica/driver.h"

#include <gtest/gtest.h>

#include "limits/limit_testing.h"
#include "replica/client_testing.h"

namespace firn::driver_test {
namespace {

TEST(Driver, ASingleNodeElectsItselfAndApplies) {
  TestCluster cluster(1, 1);
  Client client;
  Write& write = client.Put(ElectLeader(cluster), "a", "1");
  ASSERT_TRUE(cluster.StepUntil([&] { return write.reply.has_value(); }));
  EXPECT_EQ(write.reply->status, CommandStatus::kDone);
  EXPECT_EQ(ValueAt(cluster.node(1), "a"), "1");
}

TEST(Driver, NothingIsAcknowledgedBeforeItsEntryIsSynced) {
  TestCluster cluster(1, 1);
  TestReplica& leader = ElectLeader(cluster);
  cluster.StepUntil([&] { return leader.driver().applied() == leader.driver().durable_last(); });
  Client client;
  Write& write = client.Put(leader, "a", "1");
  cluster.fault_rates.disk_idle = 100;
  cluster.Steps(20);
  EXPECT_FALSE(write.reply.has_value());
  EXPECT_FALSE(ValueAt(leader, "a")) << "not visible before it is durable";
  EXPECT_GT(leader.driver().write_overdue_ticks(), 2u);
  cluster.fault_rates.disk_idle = 0;
  EXPECT_TRUE(cluster.StepUntil([&] { return write.reply.has_value(); }));
}

TEST(Driver, FiveNodesReachTheSameState) {
  TestCluster cluster(5, 7);
  TestReplica& leader = ElectLeader(cluster);
  Client client;
  for (int i = 0; i < 500; ++i) {
    client.Put(leader, "key" + std::to_string(i % 50), "value" + std::to_string(i));
    if (i % 20 == 0) {
      cluster.Step();
    }
  }
  ASSERT_TRUE(cluster.StepUntil([&] { return client.writes().back().reply.has_value(); }));
  cluster.Steps(20);
  for (std::uint64_t id = 1; id <= 5; ++id) {
    EXPECT_EQ(ValueAt(cluster.node(id), "key49"), "value499") << id;
    EXPECT_EQ(cluster.node(id).machine().state().checksum, leader.machine().state().checksum);
  }
}

TEST(Driver, QueuedCommandsShareAnEntry) {
  TestCluster cluster(3, 3);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  const LogIndex before = leader.driver().applied();
  Client client;
  for (int i = 0; i < 100; ++i) {
    client.Put(leader, "key" + std::to_string(i), "v");
  }
  ASSERT_TRUE(cluster.StepUntil([&] { return client.writes().back().reply.has_value(); }));
  EXPECT_EQ(leader.driver().applied(), before.Next());
  EXPECT_EQ(client.writes()[99].reply->outcome.revision,
            client.writes()[0].reply->outcome.revision + 99);
}

TEST(Driver, AFollowerRefusesWritesAndKnowsTheLeader) {
  TestCluster cluster(3, 3);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  TestReplica& follower = cluster.node(leader.id().value % 3 + 1);
  Client client;
  EXPECT_EQ(client.Put(follower, "a", "1").reply->status, CommandStatus::kNotLeader);
  EXPECT_EQ(follower.driver().state().leader, leader.id());
}

// A slow follower has one write in flight with both a committed entry and an entry that the next
// leader replaces. The committed entry must not be written twice.
TEST(Driver, DoesNotRewriteCommittedEntriesWhenLaterOnesAreReplaced) {
  TestCluster cluster(5, 3);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  TestReplica& slow = cluster.node(leader.id().value % 5 + 1);
  Client client;
  slow.disk_is_stuck = true;
  client.Put(leader, "a", "in the write that is stuck");
  cluster.Steps(20);
  Write& committed = client.Put(leader, "b", "1");
  ASSERT_TRUE(cluster.StepUntil([&] { return committed.reply.has_value(); }));
  for (std::uint64_t id = 1; id <= 5; ++id) {
    if (id != slow.id().value) {
      cluster.cut.insert({leader.id(), {id}});
    }
  }
  client.Put(leader, "b", "never committed");
  cluster.Steps(3);
  const LogIndex before = slow.driver().durable_last();
  ASSERT_TRUE(slow.scheduler().RunOne());
  cluster.Turn(slow);
  ASSERT_EQ(slow.driver().durable_last(), before.Next()) << "the next write holds both others";
  cluster.isolated.push_back(leader.id());
  const auto has_followed_another = [&] {
    const NodeId heard = slow.driver().state().leader;
    return heard != leader.id() && cluster.Leader() != nullptr && cluster.Leader()->id() == heard;
  };
  ASSERT_TRUE(cluster.StepUntil(has_followed_another));
  Write& last = client.Put(*cluster.Leader(), "b", "2");
  ASSERT_TRUE(cluster.StepUntil([&] { return last.reply.has_value(); }));
  slow.disk_is_stuck = false;
  ASSERT_TRUE(cluster.StepUntil([&] { return ValueAt(slow, "b") == "2"; }));
}

TEST(Driver, RejectsCommandsWhenTheQueueIsFull) {
  const ExpectedLimit limit(Limit::kWriteQueue);
  TestCluster cluster(3, 3);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);  // The level rises.
  Client client;
  const std::string large(std::size_t{1} << 20, 'x');
  int refused = 0;
  for (int i = 0; i < 40; ++i) {
    const Write& write = client.Put(leader, "key", large);
    refused += write.reply && write.reply->status == CommandStatus::kOverloaded ? 1 : 0;
  }
  EXPECT_GT(refused, 0);
  EXPECT_LT(refused, 20);
}

TEST(Driver, ReadsSeeEveryWriteAcknowledgedBeforeThem) {
  TestCluster cluster(5, 11);
  TestReplica& leader = ElectLeader(cluster);
  Client client;
  for (int round = 0; round < 20; ++round) {
    Write& write = client.Put(leader, "k", std::to_string(round));
    ASSERT_TRUE(cluster.StepUntil([&] { return write.reply.has_value(); }));
    TestReplica& reader = cluster.node(1 + cluster.random().Below(5));
    std::optional<CommandStatus> status;
    std::optional<std::string> seen;
    reader.driver().Read([&](CommandStatus answer) {
      status = answer;
      seen = ValueAt(reader, "k");
    });
    ASSERT_TRUE(cluster.StepUntil([&] { return status.has_value(); }));
    EXPECT_EQ(status, CommandStatus::kDone);
    EXPECT_EQ(seen, std::to_string(round));
  }
}

// A node resuming from a pause handles requests before its next tick.
TEST(Driver, StaleReadCountsTimeSpentPaused) {
  TestCluster cluster(3, 11);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  TestReplica& follower = cluster.node(leader.id().value % 3 + 1);
  const auto read = [&](std::optional<CommandStatus>& status) {
    follower.driver().ReadStale(100, [&](CommandStatus answer) { status = answer; });
  };
  std::optional<CommandStatus> first;
  read(first);
  ASSERT_TRUE(cluster.StepUntil([&] { return first.has_value(); }));
  std::optional<CommandStatus> again;
  read(again);
  EXPECT_EQ(again, CommandStatus::kDone) << "a round was just confirmed";

  follower.is_paused = true;
  Client client;
  Write& write = client.Put(leader, "a", "during the pause");
  ASSERT_TRUE(cluster.StepUntil([&] { return write.reply.has_value(); }));
  cluster.Steps(20);
  std::optional<CommandStatus> woken;
  read(woken);
  EXPECT_FALSE(woken.has_value()) << "what is known is older than was asked";
  follower.is_paused = false;
  ASSERT_TRUE(cluster.StepUntil([&] { return woken.has_value(); }));
  EXPECT_EQ(ValueAt(follower, "a"), "during the pause");
}

// Writes until the node reports a full disk. Returns the writes still pending.
std::vector<Write*> FillUp(TestCluster& cluster, TestReplica& node, Client& client) {
  std::vector<Write*> pending;
  node.files().SetQuota(0);
  for (int i = 0; i < 100 && node.driver().is_leader(); ++i) {
    Write& write = client.Put(node, "key" + std::to_string(i), std::string(4'000, 'v'));
    cluster.Steps(20);
    if (write.reply && write.reply->status == CommandStatus::kFull) {
      return pending;
    }
    if (!write.reply) {
      pending.push_back(&write);
    }
  }
  ADD_FAILURE() << "never full";
  return pending;
}

TEST(DriverOnAFullDisk, SingleNodeRejectsWritesButServesReads) {
  TestCluster cluster(1, 5);
  TestReplica& node = ElectLeader(cluster);
  Client client;
  const std::vector<Write*> pending = FillUp(cluster, node, client);
  const Write& first = client.writes().front();
  ASSERT_TRUE(first.reply && first.reply->status == CommandStatus::kDone);
  std::optional<CommandStatus> read;
  node.driver().Read([&](CommandStatus status) { read = status; });
  ASSERT_TRUE(cluster.StepUntil([&] { return read.has_value(); }, 100));
  EXPECT_EQ(read, CommandStatus::kDone);
  EXPECT_EQ(ValueAt(node, first.key), first.value);
  EXPECT_TRUE(node.driver().is_leader());

  node.files().SetQuota(std::nullopt);
  Write* write = nullptr;
  ASSERT_TRUE(cluster.StepUntil([&] {
    if (write == nullptr || (write->reply && write->reply->status == CommandStatus::kFull)) {
      write = &client.Put(node, "after", "1");
    }
    return write->reply && write->reply->status == CommandStatus::kDone;
  }));
  for (const Write* early : pending) {
    ASSERT_TRUE(early->reply.has_value());
    EXPECT_EQ(early->reply->status, CommandStatus::kDone);
  }
  for (const Write& asked : client.writes()) {
    const bool was_refused = asked.reply->status == CommandStatus::kFull && asked.key != "after";
    EXPECT_EQ(ValueAt(node, asked.key).has_value(), !was_refused) << asked.key;
  }
}

TEST(DriverOnAFullDisk, LeaderTransfersLeadership) {
  TestCluster cluster(3, 5);
  TestReplica& full = ElectLeader(cluster);
  cluster.Steps(20);
  Client client;
  FillUp(cluster, full, client);
  ASSERT_TRUE(cluster.StepUntil(
      [&] { return cluster.Leader() != nullptr && cluster.Leader() != &full; }, 200));
  Write& write = client.Put(*cluster.Leader(), "after", "1");
  ASSERT_TRUE(cluster.StepUntil([&] { return write.reply.has_value(); }));
  EXPECT_EQ(write.reply->status, CommandStatus::kDone);
  full.files().SetQuota(std::nullopt);
  EXPECT_TRUE(cluster.StepUntil([&] { return ValueAt(full, "after").has_value(); }));
}

TEST(Driver, ReadTimesOutWithoutALeader) {
  TestCluster cluster(3, 5);
  ElectLeader(cluster);
  cluster.isolated = {{1}, {2}, {3}};
  std::optional<CommandStatus> status;
  cluster.Steps(300);
  cluster.node(1).driver().Read([&](CommandStatus answer) { status = answer; });
  EXPECT_TRUE(cluster.StepUntil([&] { return status.has_value(); }));
  EXPECT_EQ(status, CommandStatus::kUnknown);
}

TEST(Driver, IsolatedLeaderRepliesUnknown) {
  TestCluster cluster(3, 9);
  TestReplica& old = ElectLeader(cluster);
  cluster.Steps(20);
  cluster.isolated = {old.id()};
  Client client;
  Write& write = client.Put(old, "a", "lost");
  std::optional<CommandStatus> read;
  old.driver().Read([&](CommandStatus status) { read = status; });
  ASSERT_TRUE(
      cluster.StepUntil([&] { return cluster.Leader() != nullptr && cluster.Leader() != &old; }));
  Write& other = client.Put(*cluster.Leader(), "a", "kept");
  ASSERT_TRUE(cluster.StepUntil([&] { return other.reply && write.reply && read; }));
  EXPECT_EQ(other.reply->status, CommandStatus::kDone);
  EXPECT_EQ(write.reply->status, CommandStatus::kUnknown);
  EXPECT_EQ(read, CommandStatus::kUnknown);
  cluster.isolated.clear();
  cluster.Steps(100);
  EXPECT_EQ(ValueAt(old, "a"), "kept");
}

TEST(Driver, TrimsTheLogAfterFlushes) {
  TestCluster cluster(1, 2);
  TestReplica& leader = ElectLeader(cluster);
  Client client;
  for (int i = 0; i < 2000; ++i) {
    client.Put(leader, "key" + std::to_string(i), std::string(1000, 'x'));
    cluster.Step();
  }
  ASSERT_TRUE(cluster.StepUntil([&] { return client.writes().back().reply.has_value(); }));
  cluster.Steps(20);
  EXPECT_LT(leader.segment_count(), 10u) << "of more than thirty that were written";
  leader.LosePower(cluster.random());
  leader.Start();
  Write& write = client.Put(ElectLeader(cluster), "after", "it");
  ASSERT_TRUE(cluster.StepUntil([&] { return write.reply.has_value(); }));
  EXPECT_EQ(ValueAt(leader, "key1999"), std::string(1000, 'x'));
  EXPECT_EQ(ValueAt(leader, "key0"), std::string(1000, 'x'));
}

TEST(Driver, FailedSyncStopsTheNode) {
  TestCluster cluster(1, 2);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  leader.files().Plant({.kind = OperationKind::kSync});
  Client client;
  Write& write = client.Put(leader, "a", "1");
  Result<void> turned = leader.driver().Turn();
  for (int i = 0; i < 20 && turned; ++i) {
    leader.scheduler().RunOne();
    turned = leader.driver().Turn();
  }
  EXPECT_EQ(turned.error().code, ErrorCode::kIo);
  EXPECT_FALSE(write.reply.has_value());
  leader.Stop();
  EXPECT_EQ(write.reply->status, CommandStatus::kUnknown);
}

// Injects network faults, power loss and partitions, then heals the cluster and checks that every
// node has all acknowledged writes.
class Storm {
 public:
  Storm(std::uint64_t count, std::uint64_t seed) : cluster_(count, seed), random_(seed + 1) {}

  void Rage(int steps) {
    for (int step = 0; step < steps; ++step) {
      if (step % 100 == 0) {
        Change();
      }
      if (random_.OneIn(150)) {
        Crash();
      }
      if (TestReplica* leader = cluster_.Leader(); leader != nullptr && random_.OneIn(3)) {
        client_.Put(*leader, "key" + std::to_string(random_.Below(20)),
                    std::to_string(client_.writes().size()));
      }
      Restart(false);
      cluster_.Step();
    }
  }

  void CalmAndCheck() {
    cluster_.fault_rates = {};
    cluster_.isolated.clear();
    Restart(true);
    bool is_done = false;
    for (int attempt = 0; attempt < 20 && !is_done; ++attempt) {
      ASSERT_TRUE(cluster_.StepUntil([&] { return cluster_.Leader() != nullptr; }));
      Write& last = client_.Put(*cluster_.Leader(), "last", "one");
      ASSERT_TRUE(cluster_.StepUntil([&] { return last.reply.has_value(); }));
      is_done = last.reply->status == CommandStatus::kDone;
    }
    ASSERT_TRUE(is_done);
    cluster_.Steps(400);
    for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
      Check(cluster_.node(id));
    }
  }

  std::uint64_t acknowledged() const {
    return static_cast<std::uint64_t>(std::ranges::count_if(client_.writes(), IsAcknowledged));
  }

 private:
  static bool IsAcknowledged(const Write& write) {
    return write.reply && write.reply->status == CommandStatus::kDone;
  }

  void Change() {
    cluster_.fault_rates = {.loss = static_cast<unsigned>(random_.Below(30)),
                            .duplication = static_cast<unsigned>(random_.Below(20)),
                            .delay_max = 1 + random_.Below(12),
                            .disk_idle = static_cast<unsigned>(random_.Below(95))};
    cluster_.isolated.clear();
    if (random_.OneIn(2)) {
      cluster_.isolated.push_back({1 + random_.Below(cluster_.size())});
    }
  }

  void Crash() {
    TestReplica& node = cluster_.node(1 + random_.Below(cluster_.size()));
    if (node.is_up()) {
      node.LosePower(random_);
    }
  }

  void Restart(bool all) {
    for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
      if (!cluster_.node(id).is_up() && (all || random_.OneIn(60))) {
        cluster_.node(id).Start();
      }
    }
  }

  // Each key must hold its newest acknowledged write, or a later one with unknown status.
  void Check(TestReplica& node) {
    EXPECT_EQ(ValueAt(node, "last"), "one") << node.id().value;
    std::map<std::string, const Write*> newest;
    for (const Write& write : client_.writes()) {
      if (IsAcknowledged(write)) {
        const Write*& known = newest[write.key];
        if (known == nullptr || known->reply->outcome.revision < write.reply->outcome.revision) {
          known = &write;
        }
      }
    }
    for (const auto& [key, write] : newest) {
      const TracedRead read = node.machine().engine().Get(key, {}).value();
      ASSERT_TRUE(read.value.has_value()) << key << " at node " << node.id().value;
      ASSERT_GE(read.sequence.value, write->reply->outcome.revision) << key;
      if (read.sequence.value == write->reply->outcome.revision) {
        ASSERT_EQ(*read.value, write->value) << key;
      }
    }
  }

  TestCluster cluster_;
  Random random_;
  Client client_;
};

TEST(DriverStorm, AcknowledgedWritesSurviveNetworkFaultsAndPowerLoss) {
  std::uint64_t acknowledged = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Storm storm(seed % 3 == 0 ? 3 : 5, seed);
    storm.Rage(1500);
    storm.CalmAndCheck();
    acknowledged += storm.acknowledged();
    if (testing::Test::HasFatalFailure()) {
      return;
    }
  }
  std::printf("%llu writes acknowledged\n", static_cast<unsigned long long>(acknowledged));
  EXPECT_GT(acknowledged, 1000u);
}

}  // namespace
}  // namespace firn::driver_test
