// SPDX-License-Identifier: Apache-2.0
// How the driver handles an unreadable, full or rolled-back log, and large entries.
#include <gtest/gtest.h>

#include "replica/client_testing.h"
#include "replica/types/lanes.h"

namespace firn::driver_log_test {
namespace {

// At startup, unapplied entries are read back from the log.
TEST(DriverLog, UnreadableLogStopsTheNodeWithTheIoError) {
  TestCluster cluster(1, 2);
  TestReplica& node = ElectLeader(cluster);
  Client client;
  node.files().Plant({.kind = OperationKind::kCreate,
                      .name_part = ".sst",
                      .for_ever = true,
                      .code = ErrorCode::kNoSpace});
  for (int i = 0; i < 40 && node.machine().HasRoom(); ++i) {
    client.Put(node, "key" + std::to_string(i), std::string(1'000, 'v'));
    cluster.Steps(10);
  }
  node.Kill();
  node.Start();
  node.files().Plant({.kind = OperationKind::kOpen, .name_part = ".wal", .for_ever = true});
  std::optional<Error> error;
  cluster.on_error = [&](TestReplica&, const Error& given) { error = given; };
  ASSERT_TRUE(cluster.StepUntil([&] { return error.has_value(); }, 100));
  EXPECT_EQ(error->code, ErrorCode::kIo) << error->Describe();
  cluster.on_error = nullptr;
}

TEST(DriverLog, WaitsIndefinitelyForDiskSpace) {
  TestCluster cluster(3, 4);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  TestReplica& full = cluster.node(leader.id().value % 3 + 1);
  full.files().Plant({.kind = OperationKind::kAllocate,
                      .name_part = ".wal",
                      .for_ever = true,
                      .code = ErrorCode::kNoSpace});
  Client client;
  for (int i = 0; i < 1'500; ++i) {  // Keep the disk full for a long time.
    client.Put(leader, "key" + std::to_string(i), std::string(i < 300 ? 4'000 : 1, 'v'));
    cluster.Step();
  }
  ASSERT_LT(full.driver().applied(), leader.driver().applied());
  full.files().ClearFaults();
  EXPECT_TRUE(cluster.StepUntil(
      [&] { return full.driver().applied() == leader.driver().applied(); }, 1'000));
}

TEST(DriverLog, RolledBackNodeStopsWithInstructions) {
  TestCluster cluster(3, 7);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  TestReplica& node = cluster.node(leader.id().value % 3 + 1);
  node.Kill();
  const std::shared_ptr<MemoryFileSystem> earlier = node.disk().CloneAfterKill();
  node.Start();
  Client client;
  for (int i = 0; i < 20; ++i) {
    client.Put(leader, "key" + std::to_string(i), "acknowledged by all");
    cluster.Steps(10);
  }
  node.SetBack(earlier);
  std::optional<Error> error;
  cluster.on_error = [&](TestReplica& stopped, const Error& given) {
    EXPECT_EQ(&stopped, &node);
    error = given;
    stopped.Stop();
  };
  cluster.cut = {{node.id(), leader.id()}};  // A heartbeat arrives before it can catch up.
  ASSERT_TRUE(cluster.StepUntil([&] { return error.has_value(); }, 100));
  EXPECT_NE(error->context.find("remove member " + std::to_string(node.id().value)),
            std::string::npos)
      << error->context;
}

// Exceeds the leader's limit on unapplied bytes while the disks are slow.
TEST(DriverLog, ThrottledLargeWritesEventuallySucceed) {
  TestCluster cluster(3, 3);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  cluster.fault_rates.disk_idle = 100;
  Client client;
  for (int i = 0; i < 70; ++i) {
    client.Put(leader, "large" + std::to_string(i), std::string(200'000, 'x'));
    if (i % 5 == 4) {
      cluster.Step();
    }
  }
  Write& small = client.Put(leader, "small", "1");
  cluster.fault_rates.disk_idle = 0;
  ASSERT_TRUE(cluster.StepUntil([&] { return small.reply.has_value(); }, 20'000));
  for (const Write& write : client.writes()) {
    ASSERT_TRUE(write.reply.has_value());
    EXPECT_EQ(write.reply->status, CommandStatus::kDone) << write.key;
  }
}

TEST(DriverLog, AFollowerWithFullMemtablesAcknowledgesUpToABacklog) {
  TestCluster cluster(2, 5);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  TestReplica& slow = cluster.node(leader.id().value % 2 + 1);
  slow.files().Plant({.kind = OperationKind::kCreate,
                      .name_part = ".sst",
                      .for_ever = true,
                      .code = ErrorCode::kNoSpace});
  Client client;
  std::size_t bytes_while_full = 0;
  const auto is_answered = [&] { return client.writes().back().reply.has_value(); };
  do {
    bytes_while_full += slow.machine().HasRoom() ? 0 : 4'000;
    ASSERT_LT(bytes_while_full, 2 * kApplyBacklogBytes);
    client.Put(leader, "key", std::string(4'000, 'v'));
  } while (cluster.StepUntil(is_answered, 200));
  EXPECT_GT(bytes_while_full, kApplyBacklogBytes);
  EXPECT_GT(slow.machine().engine().GetStatistics().delay_memtables.count(), 0);
  slow.files().ClearFaults();
  ASSERT_TRUE(cluster.StepUntil(is_answered));
  EXPECT_EQ(client.writes().back().reply->status, CommandStatus::kDone);
}

// As a leader it could make no snapshot, and without a quorum it would never apply and notice.
TEST(DriverLog, AnIdleNodeStopsWhenItsEngineHasFailed) {
  TestCluster cluster(1, 2);
  TestReplica& node = ElectLeader(cluster);
  cluster.Steps(20);
  node.files().Plant({.kind = OperationKind::kSync});
  ASSERT_FALSE(node.machine().engine().Flush());
  EXPECT_FALSE(node.driver().Tick(kTickMs));
}

TEST(DriverLog, ManyBusySessionsCanCloseAtOnce) {
  TestCluster cluster(1, 2);
  TestReplica& node = ElectLeader(cluster);
  WriteBatch batch;
  batch.Put("k", "v");
  std::vector<std::uint64_t> sessions(70);
  for (std::uint64_t& session : sessions) {
    session = Execute(cluster, node, {.kind = Command::Kind::kOpenSession}).revision;
    Execute(cluster, node,
            {.tag = {session, SessionTable::kResultsMax}, .operations = batch.encoded()});
  }
  for (const std::uint64_t session : sessions) {
    node.Submit({.kind = Command::Kind::kCloseSession, .tag = {session, 0}}, false,
                [](const CommandReply&) {});
  }
  EXPECT_TRUE(cluster.StepUntil([&] { return node.machine().sessions().size() == 0; }));
}

TEST(DriverLog, ProcessDurabilitySyncsTheLogDuringALongTransfer) {
  int syncs = 0;
  TestCluster cluster(1, 2);
  TestReplica& node = cluster.node(1);
  node.Stop();
  node.durability = Durability::kProcess;
  node.Start();
  ElectLeader(cluster);
  cluster.Steps(30);
  node.files().SetHook([&](const Operation& operation) {
    syncs += operation.kind == OperationKind::kSync && operation.path.ends_with(".wal") ? 1 : 0;
  });
  int syncs_during_transfer = 0;
  node.scheduler().Submit(kWholeStoreLane, [&] {  // Occupies the lane while the cluster runs.
    Client().Put(node, "key", "value");
    cluster.Steps(15);
    syncs_during_transfer = syncs;
  });
  node.scheduler().RunUntilIdle();
  EXPECT_EQ(ValueAt(node, "key"), "value");
  EXPECT_GT(syncs_during_transfer, 0);
}

TEST(DriverLog, IsTrimmedEvenIfEntriesWriteNothing) {
  TestCluster cluster(1, 2);
  TestReplica& node = ElectLeader(cluster);
  std::string put;
  EncodePut(put, "key", std::string(10'000, 'v'));
  const Command create{.condition = {.kind = Condition::Kind::kAbsent, .key = "key"},
                       .operations = put};
  ASSERT_EQ(Execute(cluster, node, create).code, Outcome::Code::kApplied);
  for (int i = 0; i < 300; ++i) {
    ASSERT_EQ(Execute(cluster, node, create).code, Outcome::Code::kConditionFailed);
  }
  EXPECT_LT(node.segment_count(), 12u) << "of about fifty that were written";
  node.LosePower(cluster.random());
  node.Start();
  EXPECT_EQ(Execute(cluster, ElectLeader(cluster), create).code, Outcome::Code::kConditionFailed);
}

TEST(DriverLog, LeaderThrottlesWritesButNotReadsWhileCompactionIsBehind) {
  TestCluster cluster(1, 2);
  TestReplica& node = ElectLeader(cluster);
  Engine& engine = node.machine().engine();
  ASSERT_TRUE(engine.SetOptions({.auto_compaction = false}));
  Client client;
  const auto is_answered = [&] { return client.writes().back().reply.has_value(); };
  for (int table = 0; table < 30; ++table) {
    client.Put(node, "key", "value");
    ASSERT_TRUE(cluster.StepUntil(is_answered));
    ASSERT_TRUE(engine.Flush());
  }
  node.files().Plant({.kind = OperationKind::kCreate,
                      .name_part = "L1_",
                      .for_ever = true,
                      .code = ErrorCode::kNoSpace});
  ASSERT_TRUE(engine.SetOptions({.auto_compaction = true}));
  std::string batch;
  for (int i = 0; i < 16; ++i) {
    EncodePut(batch, "key" + std::to_string(i), std::string(1 << 20, 'v'));
  }
  Execute(cluster, node, {.operations = batch});
  EXPECT_GT(engine.GetStatistics().delay_level0.count(), 0);

  const LogIndex before = node.driver().raft().log().LastIndex();
  client.Put(node, "key", "later");
  std::optional<CommandStatus> read;
  node.driver().Read([&](CommandStatus status) { read = status; });
  cluster.Steps(5);
  EXPECT_EQ(read, CommandStatus::kDone);
  EXPECT_EQ(node.driver().raft().log().LastIndex(), before);
  ASSERT_TRUE(cluster.StepUntil(is_answered));
  EXPECT_EQ(ValueAt(node, "key"), "later");
}

}  // namespace
}  // namespace firn::driver_log_test
