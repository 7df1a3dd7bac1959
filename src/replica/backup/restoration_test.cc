// SPDX-License-Identifier: Apache-2.0
// Backs up and restores a node of a simulated cluster.
#include "replica/backup/restoration.h"

#include <gtest/gtest.h>

#include "replica/backup/backup_source.h"
#include "replica/client_testing.h"
#include "replica/node/node_opener.h"
#include "replica/state/historical_reader.h"

namespace firn::restoration_test {
namespace {

constexpr const char* kNew = "/new";
constexpr int kKeys = 300;

Result<std::string> Drain(BackupSource& source) {
  std::string all;
  while (true) {
    FIRN_TRY_ASSIGN(const std::string bytes, source.Next());
    if (bytes.empty()) {
      return all;
    }
    all += bytes;
  }
}

std::vector<std::string> Checkpoints(FileSystem& files) {
  std::vector<std::string> names = files.List("/node").value();
  std::erase_if(names, [](const std::string& name) { return !name.starts_with("checkpoint-"); });
  return names;
}

class RestorationTest : public testing::Test {
 protected:
  RestorationTest() { ElectLeader(world_); }

  std::uint64_t Put(const std::string& key, const std::string& value) {
    Write& write = client_.Put(*world_.Leader(), key, value);
    EXPECT_TRUE(world_.StepUntil([&] { return write.reply.has_value(); }));
    return write.reply->outcome.revision;
  }
  std::unique_ptr<BackupSource> Begin() {
    return BackupSource::Begin(world_.Leader()->machine().engine(), "/node", 1).value();
  }
  std::string Backup() { return Drain(*Begin()).value(); }

  static NodeSetup SetupOn(std::shared_ptr<FileSystem> files) {
    return {.environment = {.files = std::move(files),
                            .scheduler = std::make_shared<SteppedScheduler>(1),
                            .seed = 1},
            .directory = kNew,
            .engine = SmallOptions()};
  }
  static Result<Identity> Restore(const std::string& backup, const NodeSetup& setup) {
    Restoration restoration(setup, "it");
    FIRN_TRY(restoration.Take(backup));
    return restoration.Finish();
  }

  // The simulated wall clock starts at the end of 2019.
  static NodeParts RestoreAfter(const std::string& backup, std::chrono::nanoseconds elapsed) {
    NodeSetup setup = SetupOn(std::make_shared<MemoryFileSystem>());
    const auto scheduler = std::make_shared<SteppedScheduler>(1);
    scheduler->Advance(elapsed);
    setup.environment.scheduler = scheduler;
    Restore(backup, setup).value();
    return OpenNode(setup).value();
  }

  TestCluster world_{3, 1};
  Client client_;
  std::shared_ptr<MemoryFileSystem> disk_ = std::make_shared<MemoryFileSystem>();
};

TEST_F(RestorationTest, PreservesValuesRevisionsAndSessionsInANewCluster) {
  TestReplica& leader = *world_.Leader();
  std::optional<CommandReply> opened;
  leader.Submit({.kind = Command::Kind::kOpenSession}, false,
                [&](const CommandReply& reply) { opened = reply; });
  ASSERT_TRUE(world_.StepUntil([&] { return opened.has_value(); }));
  const std::string binary("k\0\xff\n", 4);
  const std::uint64_t first = Put(binary, std::string("\0\x80", 2));
  std::uint64_t last = 0;
  for (int i = 0; i < kKeys; ++i) {
    last = Put("key" + std::to_string(i), std::string(200, 'x'));
  }
  const ReplicaState before = leader.machine().state();
  const std::unique_ptr<BackupSource> source = Begin();
  const std::uint64_t later = Put("later", "1");
  const NodeSetup setup = SetupOn(disk_);
  Restoration restoration(setup, "it");
  restoration.Take(Drain(*source).value()).value();
  const Identity identity = restoration.Finish().value();

  const BackupHead head = *restoration.reader().head();
  EXPECT_EQ(head.cluster, 1u);
  EXPECT_EQ(head.index, before.index.value);
  EXPECT_GE(head.revision, last);
  EXPECT_LT(head.revision, later);
  const NodeParts parts = OpenNode(setup).value();
  EXPECT_EQ(parts.identity, identity);
  EXPECT_NE(identity.cluster, 1u);
  EXPECT_EQ(identity.node, NodeId{4}) << "a number that no member had";
  const ReplicaState& state = parts.machine->state();
  EXPECT_EQ(state.membership.voters, std::vector{identity.node});
  EXPECT_EQ(state.members.size(), 1u);
  EXPECT_EQ(state.members.at(identity.node).client_address, "") << "not that of an old node";
  EXPECT_GT(state.index.value, before.index.value + 1'000'000);
  Engine& engine = parts.machine->engine();
  EXPECT_EQ(engine.Get(binary, {}).value().value, std::string("\0\x80", 2));
  EXPECT_EQ(engine.Get(binary, {}).value().sequence.value, first);
  EXPECT_EQ(engine.Get("key" + std::to_string(kKeys - 1), {}).value().sequence.value, last);
  EXPECT_FALSE(engine.Get("later", {}).value().value);
  const RequestTag tag{.session = opened->outcome.revision, .sequence = 1};
  EXPECT_FALSE(parts.machine->sessions().Check(tag).value().has_value());
}

TEST_F(RestorationTest, GivesLeasesTheirFullTime) {
  TestReplica& leader = *world_.Leader();
  ExecuteEtcd(world_, leader, etcd::Grant{.lease = 7, .seconds = 60});
  const etcd::LeaseAge age{.sequence = Put("key", "value"), .idle_ms = 59'000};
  ExecuteEtcd(world_, leader, etcd::AgeLeases{.ages = {age}});
  const NodeParts parts = RestoreAfter(Backup(), std::chrono::seconds(1));
  parts.machine->lessor().BeginToLead();
  EXPECT_EQ(parts.machine->lessor().Answer({.lease = 7}).remaining_seconds, 60u);
}

TEST_F(RestorationTest, RestoresAnEmptyStore) {
  const NodeSetup setup = SetupOn(disk_);
  Restore(Backup(), setup).value();
  EXPECT_EQ(OpenNode(setup).value().machine->state().etcd, etcd::StoreState{});
}

// After a crash at any point, either the node is complete or a retry succeeds.
TEST_F(RestorationTest, CrashNeverLeavesAPartialNode) {
  Put("key", "value");
  const std::string backup = Backup();
  const auto faulty = std::make_shared<FaultyFileSystem>(disk_);
  std::vector<std::shared_ptr<MemoryFileSystem>> after;
  Random random(1);
  faulty->SetHook([&](const Operation& operation) {
    if (operation.kind != OperationKind::kRead) {
      after.push_back(disk_->CloneAfterKill());
      after.push_back(disk_->CloneAfterPowerLoss(random));
    }
  });
  Restore(backup, SetupOn(faulty)).value();
  faulty->SetHook({});
  after.push_back(disk_->CloneAfterPowerLoss(random, 0));
  ASSERT_GT(after.size(), 50u);
  std::size_t whole = 0;
  for (const auto& disk : after) {
    const NodeSetup setup = SetupOn(disk);
    Result<NodeParts> parts = OpenNode(setup);
    if (!parts) {
      const ErrorCode code = parts.error().code;  // IDENTITY may exist without its content.
      EXPECT_TRUE(code == ErrorCode::kNotFound || code == ErrorCode::kCorruption)
          << parts.error().Describe();
      Restore(backup, setup).value();
      parts = OpenNode(setup);
    } else {
      ++whole;
    }
    EXPECT_EQ(parts.value().machine->engine().Get("key", {}).value().value, "value");
  }
  EXPECT_GE(whole, 1u) << "once it has succeeded it survives anything";
  EXPECT_LT(whole, after.size() / 2);
}

TEST_F(RestorationTest, CleansUpAfterATruncatedOrCorruptBackup) {
  Put("key", "value");
  const std::string backup = Backup();
  constexpr std::size_t kStep = 97;
  for (std::size_t at = 0; at < backup.size(); at += kStep) {
    EXPECT_EQ(Restore(backup.substr(0, at), SetupOn(disk_)).error().code, ErrorCode::kCorruption);
    std::string damaged = backup;
    damaged[at] = static_cast<char>(damaged[at] ^ 1);
    EXPECT_FALSE(Restore(damaged, SetupOn(disk_))) << at;
    ASSERT_EQ(disk_->List(kNew).error().code, ErrorCode::kNotFound) << at;
  }
}

TEST_F(RestorationTest, ChecksFreeSpaceBeforeWriting) {
  const std::string backup = Backup();
  disk_->SetFreeBytes(1'000);
  EXPECT_EQ(Restore(backup, SetupOn(disk_)).error().code, ErrorCode::kNoSpace);
  EXPECT_EQ(disk_->List(kNew).error().code, ErrorCode::kNotFound);
}

TEST_F(RestorationTest, RequiresAnEmptyDirectory) {
  const std::string backup = Backup();
  disk_->CreateDirectory(kNew).value();
  disk_->SetContent("/new/letter", "dear");
  EXPECT_EQ(Restore(backup, SetupOn(disk_)).error().code, ErrorCode::kAlreadyExists);
  EXPECT_EQ(disk_->List(kNew).value(), std::vector<std::string>{"letter"});
  disk_->Delete("/new/letter").value();
  disk_->SetContent("/new/.keep", "");
  Restore(backup, SetupOn(disk_)).value();
  EXPECT_EQ(Restore(backup, SetupOn(disk_)).error().code, ErrorCode::kAlreadyExists);
  EXPECT_TRUE(OpenNode(SetupOn(disk_)));
}

TEST_F(RestorationTest, DoesNotDisturbAConcurrentRestore) {
  const std::string backup = Backup();
  Restoration first(SetupOn(disk_), "first");
  first.Take(backup.substr(0, backup.size() / 2)).value();
  EXPECT_EQ(Restore(backup, SetupOn(disk_)).error().code, ErrorCode::kBusy);
  first.Take(backup.substr(backup.size() / 2)).value();
  first.Finish().value();
  EXPECT_TRUE(OpenNode(SetupOn(disk_)));
}

TEST_F(RestorationTest, BackupRemovesItsCheckpoint) {
  TestReplica& leader = *world_.Leader();
  Put("key", "value");
  std::unique_ptr<BackupSource> source = Begin();
  EXPECT_EQ(Checkpoints(leader.disk()).size(), 1u);
  source.reset();
  EXPECT_TRUE(Checkpoints(leader.disk()).empty());
  source = Begin();
  const auto after_kill = leader.disk().CloneAfterKill();
  ASSERT_EQ(Checkpoints(*after_kill).size(), 1u);
  NodeSetup setup = SetupOn(after_kill);
  setup.directory = "/node";
  EXPECT_TRUE(OpenNode(setup));
  EXPECT_TRUE(Checkpoints(*after_kill).empty());
}

TEST_F(RestorationTest, BackupDetectsCorruptTables) {
  TestReplica& leader = *world_.Leader();
  Put("key", std::string(1'000, 'x'));
  leader.machine().engine().Flush().value();
  for (const std::string& name : leader.disk().List("/node/store-1").value()) {
    if (name.ends_with(".sst")) {
      const std::string path = "/node/store-1/" + name;
      std::string content = ReadWholeFile(leader.disk(), path).value();
      content[100] = static_cast<char>(content[100] ^ 1);
      leader.disk().SetContent(path, content);
    }
  }
  EXPECT_EQ(Drain(*Begin()).error().code, ErrorCode::kCorruption);
}

TEST_F(RestorationTest, BumpsEtcdsRevisionAndCompactsItsHistoryEvenIfTheClockIsWrong) {
  ExecuteEtcd(world_, *world_.Leader(), TxnWith({etcd::Put{.key = "key"}}));
  const NodeParts parts = RestoreAfter(Backup(), {});
  const etcd::StoreState& state = parts.machine->state().etcd;
  EXPECT_GT(state.revision, 1'000'000'000u);
  EXPECT_EQ(state.compacted, static_cast<std::int64_t>(state.revision));
  const auto row =
      RowsAt(parts.machine->shared_engine(), state.sequence)->Get(etcd::KeyRowName("key"));
  EXPECT_EQ(etcd::DecodeKeyRow(row.value().value().value).value().mod_revision, 2u);
}

TEST_F(RestorationTest, ASecondRestoreContinuesAboveTheFirst) {
  ExecuteEtcd(world_, *world_.Leader(), TxnWith({etcd::Put{.key = "key"}}));
  std::string backup = Backup();
  std::chrono::nanoseconds now = std::chrono::years(7);
  for (const char* source : {"the original cluster", "a restored cluster"}) {
    const NodeParts first = RestoreAfter(backup, now += std::chrono::minutes(1));
    const NodeParts second = RestoreAfter(backup, now += std::chrono::minutes(1));
    const ReplicaState& lost = first.machine->state();
    EXPECT_GT(second.machine->state().etcd.revision, lost.etcd.revision + 1'000'000) << source;
    EXPECT_GT(second.machine->state().index.value, lost.index.value + 10'000) << source;
    backup = Drain(*BackupSource::Begin(second.machine->engine(), kNew, 2).value()).value();
  }
}

}  // namespace
}  // namespace firn::restoration_test
