// SPDX-License-Identifier: Apache-2.0
//
// What a driver does when its log is not what Raft takes it for, and when entries are large.
#include <gtest/gtest.h>

#include "replica/client_testing.h"

namespace firn::driver_log_test {
namespace {

// What has to be applied at a start is read back from the log.
TEST(DriverLog, ANodeThatCannotReadItsLogStopsWithTheErrorOfTheDisk) {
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

TEST(DriverLog, ANodeWaitsForSpaceAsLongAsItTakes) {
  TestCluster cluster(3, 4);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  TestReplica& full = cluster.node(leader.id().value % 3 + 1);
  full.files().Plant({.kind = OperationKind::kAllocate,
                      .name_part = ".wal",
                      .for_ever = true,
                      .code = ErrorCode::kNoSpace});
  Client client;
  for (int i = 0; i < 1'500; ++i) {  // More than twice the patience with a disk that is silent.
    client.Put(leader, "key" + std::to_string(i), std::string(i < 300 ? 4'000 : 1, 'v'));
    cluster.Step();
  }
  ASSERT_LT(full.driver().applied(), leader.driver().applied());
  full.files().ClearFaults();
  EXPECT_TRUE(cluster.StepUntil(
      [&] { return full.driver().applied() == leader.driver().applied(); }, 1'000));
}

TEST(DriverLog, ANodeWhoseDirectoryWasSetBackStopsAndSaysWhatToDo) {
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
  cluster.cut = {{node.id(), leader.id()}};  // It hears before it can ask for what it lacks.
  ASSERT_TRUE(cluster.StepUntil([&] { return error.has_value(); }, 100));
  EXPECT_NE(error->context.find("remove member " + std::to_string(node.id().value)),
            std::string::npos)
      << error->context;
}

// More than Raft lets a leader have uncommitted, while disks are slow.
TEST(DriverLog, LargeWritesWaitForTheirTurn) {
  TestCluster cluster(3, 3);
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  cluster.weather.disk_idle = 100;
  Client client;
  for (int i = 0; i < 70; ++i) {
    client.Put(leader, "large" + std::to_string(i), std::string(200'000, 'x'));
    if (i % 5 == 4) {
      cluster.Step();
    }
  }
  Write& small = client.Put(leader, "small", "1");
  cluster.weather.disk_idle = 0;
  ASSERT_TRUE(cluster.StepUntil([&] { return small.reply.has_value(); }, 20'000));
  for (const Write& write : client.writes()) {
    ASSERT_TRUE(write.reply.has_value());
    EXPECT_EQ(write.reply->status, CommandStatus::kDone) << write.key;
  }
}

// Tables may hold more than Raft knows to be applied: a follower that goes through a long list of
// entries, and hears of no leader meanwhile, asks for those that are left.
TEST(DriverLog, EntriesStayUntilRaftKnowsThatTheyAreApplied) {
  TestCluster cluster({.nodes = 3, .seed = 5, .log_bytes_kept = 10 << 20, .violation = {}});
  TestReplica& leader = ElectLeader(cluster);
  cluster.Steps(20);
  TestReplica& slow = cluster.node(leader.id().value % 3 + 1);
  slow.log_bytes_kept = 0;
  slow.Kill();
  slow.Start();
  const Fault no_tables{.kind = OperationKind::kCreate,
                        .name_part = ".sst",
                        .for_ever = true,
                        .code = ErrorCode::kNoSpace};
  slow.files().Plant(no_tables);
  Client client;
  for (int i = 0; i < 800; ++i) {
    client.Put(leader, "key" + std::to_string(i), std::string(2'000, 'v'));
    cluster.Step();
  }
  ASSERT_TRUE(cluster.StepUntil([&] { return client.writes().back().reply.has_value(); }));
  cluster.Steps(50);
  ASSERT_FALSE(slow.machine().HasRoom());
  slow.files().ClearFaults();
  const auto tables_hold_more = [&] {
    return slow.machine().Flushed().value().index > slow.driver().Status().applied;
  };
  ASSERT_TRUE(cluster.StepUntil(tables_hold_more));
  slow.files().Plant(no_tables);
  cluster.isolated = {slow.id()};
  cluster.Steps(300);
  ASSERT_TRUE(tables_hold_more()) << "it had an election timeout in the midst of them";
  cluster.isolated.clear();
  slow.files().ClearFaults();
  EXPECT_TRUE(cluster.StepUntil(
      [&] { return slow.driver().applied() == leader.driver().applied(); }, 20'000));
}

}  // namespace
}  // namespace firn::driver_log_test
