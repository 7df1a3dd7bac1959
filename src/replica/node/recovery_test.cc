// SPDX-License-Identifier: Apache-2.0
#include "replica/node/recovery.h"

#include <gtest/gtest.h>

#include <map>

#include "replica/client_testing.h"
#include "replica/node/node_opener.h"

namespace firn::recovery_test {
namespace {

constexpr const char* kOld = "/node";
constexpr const char* kNew = "/new";

class RecoveryTest : public testing::Test {
 protected:
  RecoveryTest() { ElectLeader(world_); }

  CommandReply Submit(TestReplica& node, const Command& command) {
    std::optional<CommandReply> reply;
    node.Submit(command, false, [&](const CommandReply& came) { reply = came; });
    EXPECT_TRUE(world_.StepUntil([&] { return reply.has_value(); }));
    return reply.value_or(CommandReply());
  }
  // Simulates kill -9 and continues with a copy of the node's disk.
  NodeSetup AfterKillOf(TestReplica& node) {
    node.Kill();
    files_ = node.disk().CloneAfterKill();
    return SetupOf(kNew);
  }
  NodeSetup SetupOf(const std::string& directory) {
    return {.environment = {.files = files_,
                            .scheduler = std::make_shared<SteppedScheduler>(1),
                            .seed = 1},
            .directory = directory,
            .engine = SmallOptions()};
  }
  std::map<std::string, std::string> FilesOfOld() {
    std::map<std::string, std::string> content;
    for (const std::string folder : {"", "/store-1", "/raft"}) {
      for (const std::string& name : files_->List(kOld + folder).value()) {
        const std::string path = JoinPath(kOld + folder, name);
        if (Result<std::string> bytes = ReadWholeFile(*files_, path)) {
          content[path] = *std::move(bytes);
        }
      }
    }
    return content;
  }

  TestCluster world_{3, 1};
  Client client_;
  std::shared_ptr<FileSystem> files_;
};

TEST_F(RecoveryTest, KeepsValuesRevisionsAndSessionsAndLeavesTheOldDirectoryAlone) {
  TestReplica& leader = *world_.Leader();
  const std::uint64_t session =
      Submit(leader, {.kind = Command::Kind::kOpenSession}).outcome.revision;
  std::string operations;
  EncodePut(operations, "once", "1");
  const RequestTag tag{.session = session, .sequence = 1};
  const CommandReply once = Submit(leader, {.tag = tag, .operations = operations});
  for (int i = 0; i < 300; ++i) {
    Write& write = client_.Put(leader, "key" + std::to_string(i), std::string(200, 'x'));
    ASSERT_TRUE(world_.StepUntil([&] { return write.reply.has_value(); }));
  }
  world_.Steps(20);
  const ReplicaState before = leader.machine().state();
  const NodeId id = leader.id();
  const NodeSetup setup = AfterKillOf(leader);
  const auto old_files = FilesOfOld();

  const auto recovery = Recovery::Begin(setup, kOld).value();
  EXPECT_EQ(recovery->former().node, id);
  EXPECT_GE(recovery->last().index, before.index);
  const Identity identity = recovery->Finish().value();
  EXPECT_EQ(FilesOfOld(), old_files);
  EXPECT_NE(identity.cluster, recovery->former().cluster);
  EXPECT_NE(identity.directory, recovery->former().directory);

  const NodeParts parts = OpenNode(setup).value();
  EXPECT_EQ(parts.identity, identity);
  const ReplicaState& state = parts.machine->state();
  EXPECT_EQ(state.membership.voters, std::vector{id});
  EXPECT_EQ(state.members.size(), 1u);
  EXPECT_EQ(state.largest_node, NodeId{3});
  EXPECT_GT(state.index.value, before.index.value + 1'000'000);
  EXPECT_EQ(parts.log->LastIndex(), state.index);
  const TracedRead read = parts.machine->engine().Get("once", {}).value();
  EXPECT_EQ(read.value, "1");
  EXPECT_EQ(read.sequence.value, once.outcome.revision);
  for (int i = 0; i < 300; ++i) {
    EXPECT_TRUE(parts.machine->engine().Get("key" + std::to_string(i), {}).value().value) << i;
  }
  EXPECT_EQ(parts.machine->sessions().Check(tag).value(), once.outcome);
}

TEST_F(RecoveryTest, KeepsUncommittedEntries) {
  TestReplica& leader = *world_.Leader();
  Write& known = client_.Put(leader, "known", "1");
  ASSERT_TRUE(world_.StepUntil([&] { return known.reply.has_value(); }));
  world_.isolated = {leader.id()};
  const LogIndex last = leader.durable_last();
  client_.Put(leader, "alone", "1");
  ASSERT_TRUE(world_.StepUntil([&] { return leader.durable_last() > last; }));
  const NodeSetup setup = AfterKillOf(leader);
  const auto recovery = Recovery::Begin(setup, kOld).value();
  EXPECT_EQ(recovery->last().index, last.Next());
  recovery->Finish().value();
  const NodeParts parts = OpenNode(setup).value();
  EXPECT_TRUE(parts.machine->engine().Get("known", {}).value().value);
  EXPECT_TRUE(parts.machine->engine().Get("alone", {}).value().value);
}

TEST_F(RecoveryTest, CleansUpUnlessFinished) {
  const NodeSetup setup = AfterKillOf(*world_.Leader());
  Recovery::Begin(setup, kOld).value().reset();
  EXPECT_EQ(files_->List(kNew).error().code, ErrorCode::kNotFound);

  // After a killed attempt, no node starts in the directory and a retry succeeds.
  files_->CreateDirectory(kNew).value();
  files_->CreateAppendable("/new/RECOVERED").value();
  files_->CreateDirectory("/new/raft").value();
  EXPECT_EQ(CreateNode(setup, {}, {}).error().code, ErrorCode::kAlreadyExists);
  Recovery::Begin(setup, kOld).value()->Finish().value();
  EXPECT_EQ(Recovery::Begin(setup, kOld).error().code, ErrorCode::kAlreadyExists);
  EXPECT_TRUE(OpenNode(setup));
}

TEST_F(RecoveryTest, RejectsAMissingOrRunningNode) {
  const NodeSetup setup = AfterKillOf(*world_.Leader());
  EXPECT_EQ(Recovery::Begin(setup, "/nowhere").error().code, ErrorCode::kNotFound);
  const NodeSetup old = SetupOf(kOld);
  const NodeParts runs = OpenNode(old).value();
  EXPECT_EQ(Recovery::Begin(setup, kOld).error().code, ErrorCode::kBusy);
  EXPECT_EQ(files_->List(kNew).error().code, ErrorCode::kNotFound);
}

TEST_F(RecoveryTest, BumpsEtcdsRevisionAndCompactsItsHistory) {
  ExecuteEtcd(world_, *world_.Leader(), TxnWith({etcd::Put{.key = "key"}}));
  const NodeSetup setup = AfterKillOf(*world_.Leader());
  Recovery::Begin(setup, kOld).value()->Finish().value();
  const etcd::StoreState state = OpenNode(setup).value().machine->state().etcd;
  EXPECT_GT(state.revision, 1'000'000'000u);
  EXPECT_EQ(state.compacted, static_cast<std::int64_t>(state.revision));
}

}  // namespace
}  // namespace firn::recovery_test
