// SPDX-License-Identifier: Apache-2.0
// A cluster repairs a damaged member by itself, and stops rather than lose a write
// (docs/internals/repair.md).
#include <gtest/gtest.h>

#include "db/tree/lanes.h"
#include "replica/client_testing.h"
#include "replica/damage_testing.h"
#include "replica/state/historical_reader.h"

namespace firn::repair_test {
namespace {

constexpr std::string_view kPrecious = "a value that must survive";

bool Mentions(const std::string& text, std::string_view part) { return text.contains(part); }

// `a` leads at first, and `b` and `c` follow.
class RepairTest : public testing::Test {
 protected:
  explicit RepairTest(std::uint64_t nodes = 3, bool scrubs_often = false)
      : cluster_({.nodes = nodes, .seed = 5, .violation = {}, .scrubs_often = scrubs_often}) {}

  TestReplica& After(TestReplica& node) {
    return cluster_.node(node.id().value % cluster_.size() + 1);
  }
  void Put(const std::string& key, std::string_view value, Condition condition = {}) {
    std::string operations;
    EncodePut(operations, key, value);
    Execute(cluster_, ElectLeader(cluster_), {.condition = condition, .operations = operations});
  }
  void FillTables() {
    for (int i = 0; i < 12; ++i) {
      Put("key" + std::to_string(i), std::to_string(i) + std::string(500, 'v'));
    }
    for (int i = 0; i < 3; ++i) {  // A start reads the last block, which has the cluster level.
      Put("tail" + std::to_string(i), std::string(500, 'v'));
    }
    Put("precious", kPrecious);
    cluster_.Steps(20);
    for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
      if (cluster_.node(id).is_up()) {
        cluster_.node(id).machine().engine().Flush().value();
      }
    }
  }
  // Flips a bit in the last copy of the precious value among these files.
  static std::string DamagePrecious(TestReplica& node, std::string_view files) {
    std::string found;
    for (const std::string& path : FilesOf(node, files)) {
      found = Mentions(ContentOf(node, path), kPrecious.substr(0, 12)) ? path : found;
    }
    FlipBit(node, found, ContentOf(node, found).rfind(kPrecious.substr(0, 12)));
    return found;
  }
  bool Elects() {
    return cluster_.StepUntil([this] { return cluster_.Leader() != nullptr; }, 600);
  }
  void ExpectHealed() {
    for (std::uint64_t id = 1; id <= cluster_.size(); ++id) {
      TestReplica& node = cluster_.node(id);
      bool is_healed = false;
      for (int round = 0; round < 30 && !is_healed; ++round) {
        cluster_.Steps(100);
        is_healed = node.IsIntact() && cluster_.Leader() != nullptr &&
                    node.driver().applied() == cluster_.Leader()->driver().applied();
      }
      ASSERT_TRUE(is_healed) << "node " << id;
      EXPECT_EQ(ValueAt(node, "precious"), kPrecious) << "node " << id;
    }
  }

  TestCluster cluster_;
  TestReplica& a_ = ElectLeader(cluster_);
  TestReplica& b_ = After(a_);
  TestReplica& c_ = After(b_);
  Random random_{1};
};

enum class Loss {
  kLastRecord,
  kLastRecordAfterPowerLoss,
  kSegment,
  kTruncation,
  kLogFolder,
  kStore
};

class LostAcknowledgement : public RepairTest, public testing::WithParamInterface<Loss> {};

TEST_P(LostAcknowledgement, BlocksAnElectionUntilAMemberWithTheEntryReturns) {
  c_.Kill();
  b_.Kill();
  b_.Start();  // A new segment.
  cluster_.Steps(200);
  Put("precious", kPrecious);
  a_.Kill();
  b_.Kill();
  const std::string segment = FilesOf(b_, ".wal").back();
  if (GetParam() == Loss::kLastRecordAfterPowerLoss) {
    b_.SetDisk(b_.disk().CloneAfterPowerLoss(random_, 0));  // Without the marker.
  }
  if (GetParam() == Loss::kSegment) {
    DeleteFile(b_, segment);
  } else if (GetParam() == Loss::kTruncation) {
    TruncateFile(b_, segment, 4096);
  } else if (GetParam() == Loss::kLogFolder || GetParam() == Loss::kStore) {
    for (const std::string& path : FilesOf(b_, GetParam() == Loss::kStore ? "store-" : "raft/")) {
      DeleteFile(b_, path);
    }
  } else {
    DamagePrecious(b_, ".wal");
  }
  b_.Start();
  c_.Start();
  EXPECT_FALSE(Elects());
  ASSERT_NE(b_.driver().doubt(), nullptr);
  EXPECT_TRUE(Mentions(*b_.driver().doubt(), "/node/")) << *b_.driver().doubt();
  b_.Kill();
  b_.Start();
  EXPECT_FALSE(Elects()) << "the doubt must survive a restart";
  a_.Start();
  ExpectHealed();
}

INSTANTIATE_TEST_SUITE_P(All, LostAcknowledgement,
                         testing::Values(Loss::kLastRecord, Loss::kLastRecordAfterPowerLoss,
                                         Loss::kSegment, Loss::kTruncation, Loss::kLogFolder,
                                         Loss::kStore));

TEST_F(RepairTest, TheLeaderRefillsALogWithoutAnElection) {
  Put("precious", kPrecious);
  cluster_.Steps(20);
  const Term term = a_.driver().state().hard.term;
  b_.Kill();
  DeleteFile(b_, FilesOf(b_, ".wal").back());
  b_.Start();
  ExpectHealed();
  EXPECT_EQ(a_.driver().state().hard.term, term);
  EXPECT_EQ(b_.installs(), 0u);
}

TEST_F(RepairTest, ARefilledLogIsRemembered) {
  Put("precious", kPrecious);
  cluster_.Steps(20);
  b_.Kill();
  DamagePrecious(b_, ".wal");
  b_.Start();
  ASSERT_TRUE(cluster_.StepUntil([&] { return b_.driver().doubt() == nullptr; }));
  EXPECT_EQ(b_.driver().doubts().count, 1u);
  EXPECT_TRUE(Mentions(b_.driver().doubts().last_damage, ".wal"));
  EXPECT_EQ(a_.driver().doubts().count, 0u);
}

TEST_F(RepairTest, OneIntactLogRepairsTwoDamagedOnes) {
  Put("precious", kPrecious);
  cluster_.Steps(20);
  for (TestReplica* node : {&a_, &b_, &c_}) {
    node->Kill();
  }
  DamagePrecious(a_, ".wal");
  DamagePrecious(b_, ".wal");
  b_.Start();
  c_.Start();
  EXPECT_TRUE(Elects()) << "c has all that b may have lost";
  a_.Start();
  ExpectHealed();
}

TEST_F(RepairTest, TheClusterStopsAndNamesTheFileIfNoCopyOfAnEntryRemains) {
  c_.Kill();
  Put("precious", kPrecious);
  for (TestReplica* node : {&a_, &b_}) {
    node->Kill();
    const std::string path = DamagePrecious(*node, ".wal");
    node->Start();
    EXPECT_TRUE(Mentions(*node->driver().doubt(), path.substr(path.rfind('/') + 1)));
  }
  c_.Start();
  EXPECT_FALSE(Elects());
}

TEST_F(RepairTest, TheClusterStartsAfterAPowerLossTearsEveryLog) {
  Put("precious", kPrecious);
  cluster_.Steps(20);
  for (TestReplica* node : {&a_, &b_, &c_}) {
    node->files().Plant({.kind = OperationKind::kSync, .name_part = ".wal"});
  }
  cluster_.on_error = [](TestReplica& node, const Error&) { node.Kill(); };
  Client client;
  client.Put(a_, "torn", std::string(9'000, 'x'));
  ASSERT_TRUE(cluster_.StepUntil([&] { return !a_.is_up() && !b_.is_up() && !c_.is_up(); }));
  for (TestReplica* node : {&a_, &b_, &c_}) {
    const std::string path = FilesOf(*node, ".wal").back();
    std::string content = ContentOf(*node, path);
    node->disk().SetContent(path, content.replace(8'192, 512, 512, '\0'));
    node->Start();
    ASSERT_EQ(node->driver().raft().loss().kind, PossibleLoss::Kind::kTail);
  }
  ExpectHealed();
}

TEST_F(RepairTest, ANodeWithoutItsVoteWaitsForAllOtherVoters) {
  Put("precious", kPrecious);
  b_.Kill();
  DeleteFile(b_, "/node/raft/VOTE");
  cluster_.isolated = {c_.id()};
  b_.Start();
  cluster_.Steps(500);
  EXPECT_EQ(b_.driver().raft().loss().kind, PossibleLoss::Kind::kVote);
  EXPECT_EQ(cluster_.Leader(), nullptr);
  cluster_.isolated.clear();
  ExpectHealed();
}

TEST_F(RepairTest, AFollowerThatCannotApplyKeepsRunningAndReplacesItsStore) {
  FillTables();
  b_.Kill();
  const std::string table = DamagePrecious(b_, ".sst");
  b_.Start();
  Put("other", "x", {.kind = Condition::Kind::kValue, .key = "precious", .value = kPrecious});
  ASSERT_TRUE(cluster_.StepUntil([&] { return b_.driver().fitness().is_apply_stuck; }));
  EXPECT_TRUE(Mentions(b_.driver().store_damage()->context, table.substr(table.rfind('/') + 1)));
  const LogIndex first = b_.driver().raft().log().FirstIndex();
  ExpectHealed();
  EXPECT_EQ(ValueAt(b_, "other"), "x");
  EXPECT_EQ(b_.driver().raft().log().FirstIndex(), first) << "the log is kept";
  EXPECT_EQ(b_.driver().store_repairs().count, 1u);
  EXPECT_TRUE(
      Mentions(b_.driver().store_repairs().last_damage, table.substr(table.rfind('/') + 1)));
}

TEST_F(RepairTest, AStoreThatLosesItsManifestIsReplacedAndSkipsNoEntry) {
  Put("key", "value");
  cluster_.Steps(20);
  b_.apply_idle = 100;
  Put("precious", kPrecious);
  cluster_.Steps(20);  // The entry is on the apply lane when the store fails.
  const LogIndex applied = b_.driver().applied();
  b_.files().Plant(
      {.kind = OperationKind::kWrite, .name_part = "MANIFEST", .code = ErrorCode::kNotFound});
  ASSERT_FALSE(b_.machine().engine().Flush());
  b_.apply_idle = 0;
  cluster_.Steps(5);
  EXPECT_TRUE(b_.driver().fitness().is_apply_stuck);
  EXPECT_EQ(b_.driver().applied(), applied);
  ExpectHealed();
  EXPECT_EQ(b_.driver().store_repairs().count, 1u);
}

TEST_F(RepairTest, AStoreThatFailsRightBeforeAMembershipChangeIsReplaced) {
  Put("precious", kPrecious);
  cluster_.Steps(20);
  const LogIndex applied = b_.driver().applied();
  b_.disk_is_stuck = true;
  a_.driver().ChangeMembership({MembershipRequest::Kind::kAdd, {}, TestReplica::MemberOf({9})},
                               [](const MembershipReply&) {});
  ASSERT_TRUE(cluster_.StepUntil([&] { return b_.driver().raft().commit() > applied; }));
  b_.files().Plant(
      {.kind = OperationKind::kWrite, .name_part = "MANIFEST", .code = ErrorCode::kNotFound});
  ASSERT_FALSE(b_.machine().engine().Flush());
  b_.scheduler().RunUntilIdle();
  ASSERT_TRUE(b_.driver().Turn());  // No tick has noticed the failure.
  EXPECT_EQ(b_.driver().applied(), applied.Next()) << "a change writes no file";
  b_.disk_is_stuck = false;
  ExpectHealed();
}

TEST_F(RepairTest, ALeaderFindsItsDamageWhenAFollowerRejectsItsSnapshot) {
  a_.log_bytes_kept = b_.log_bytes_kept = 1 << 10;
  c_.Kill();
  for (TestReplica* node : {&a_, &b_}) {
    node->Kill();
    node->Start();
  }
  FillTables();
  cluster_.Steps(100);
  TestReplica& leader = ElectLeader(cluster_);
  DamagePrecious(leader, ".sst");
  c_.Start();
  ExpectHealed();
  EXPECT_NE(cluster_.Leader(), &leader);
  ASSERT_FALSE(c_.warnings.empty());
  EXPECT_TRUE(Mentions(c_.warnings.front(), ".sst")) << c_.warnings.front();
}

TEST_F(RepairTest, ARejectedSnapshotRevealsDamageToTheTailOfAnOpenTable) {
  c_.Kill();
  for (int i = 0; i < 20; ++i) {
    Put("large", std::string(a_.log_bytes_kept / 10, 'v'));
  }
  FillTables();
  a_.machine().engine().CompactRange({}).value();
  cluster_.Steps(100);
  ASSERT_GT(a_.inspect().raft().log().FirstIndex(), c_.durable_last().Next());
  ASSERT_EQ(ValueAt(a_, "precious"), kPrecious);
  for (const std::string& path : FilesOf(a_, ".sst")) {
    FlipBit(a_, path, ContentOf(a_, path).size() - 100);
  }
  c_.Start();
  ASSERT_TRUE(cluster_.StepUntil([&] { return a_.inspect().store_damage().has_value(); }));
  ExpectHealed();
}

TEST_F(RepairTest, ADamagedLeaderStepsDownIfItsOnlyFollowerNeedsASnapshot) {
  c_.Kill();
  for (int i = 0; i < 20; ++i) {
    Put("large", std::string(a_.log_bytes_kept / 10, 'v'));
  }
  FillTables();
  cluster_.Steps(100);
  ASSERT_GT(a_.inspect().raft().log().FirstIndex(), c_.durable_last().Next());
  cluster_.cut = {{a_.id(), b_.id()}, {b_.id(), a_.id()}};
  DamagePrecious(a_, ".sst");
  ASSERT_FALSE(a_.machine().engine().Verify());
  c_.Start();
  EXPECT_TRUE(cluster_.StepUntil([&] { return cluster_.Leader() == &b_; }, 600));
}

TEST_F(RepairTest, ALeaderWhoseFlushesHangHandsOverAndRevokesNoLease) {
  ExecuteEtcd(cluster_, a_, etcd::Grant{.lease = 7, .seconds = 2});
  a_.scheduler().HoldLane(kFlushLane, true);
  Client client;
  for (int i = 0; i < 100 && a_.machine().HasRoom(); ++i) {
    client.Put(a_, "key" + std::to_string(i), std::string(20'000, 'v'));
    cluster_.Steps(4);
  }
  client.Put(a_, "stuck", "x");
  ASSERT_TRUE(cluster_.StepUntil([&] { return a_.driver().fitness().is_apply_stuck; }));
  ASSERT_TRUE(cluster_.StepUntil([&] { return cluster_.Leader() && cluster_.Leader() != &a_; }));
  Put("precious", kPrecious);
  EXPECT_TRUE(OpenRows(cluster_.Leader()->machine().engine(), etcd::LeaseRows())->valid());
  a_.scheduler().HoldLane(kFlushLane, false);
  ExpectHealed();
}

class ScrubTest : public RepairTest, public testing::WithParamInterface<const char*> {
 protected:
  ScrubTest() : RepairTest(3, true) {}
};

TEST_P(ScrubTest, RepairsAnIdleLeaderWithoutAReadOrARestart) {
  FillTables();
  const std::string path = FilesOf(a_, GetParam()).back();
  const std::size_t value_at = ContentOf(a_, path).find(kPrecious.substr(0, 12));
  FlipBit(a_, path, value_at == std::string::npos ? 20 : value_at);
  cluster_.Steps(600);
  ExpectHealed();
  const bool is_small = Mentions(path, "VOTE") || Mentions(path, "IDENTITY");
  EXPECT_EQ(cluster_.Leader() == &a_, is_small) << "a damaged leader hands over";
  EXPECT_TRUE(!a_.warnings.empty() || a_.installs() == 1);
}

INSTANTIATE_TEST_SUITE_P(All, ScrubTest,
                         testing::Values(".sst", "MANIFEST", ".wal", "VOTE", "IDENTITY"));

class RunningNodeDamage : public RepairTest {
 protected:
  RunningNodeDamage() : RepairTest(3, true) {}
};

TEST_F(RunningNodeDamage, ALogThatIsLostAfterAnUnflushedTrimBeginsBeyondIt) {
  FillTables();
  b_.scheduler().HoldLane(kFlushLane, true);  // So the trim comes after the last entry.
  for (int i = 0; i < 40; ++i) {
    Put("refused", std::string(10'000, 'r'), {.kind = Condition::Kind::kAbsent, .key = "precious"});
  }
  cluster_.Steps(20);
  b_.scheduler().HoldLane(kFlushLane, false);
  b_.machine().engine().Flush().value();
  cluster_.Steps(20);
  ASSERT_LT(b_.machine().Flushed().value().min_log_segment.Next(),
            b_.machine().state().min_log_segment);
  for (const std::string& path : FilesOf(b_, ".wal")) {
    DeleteFile(b_, path);
  }
  cluster_.Steps(600);
  FillTables();  // This flush releases the segments before the trim.
  ExpectHealed();
}

TEST_F(RunningNodeDamage, ALogOnAFullDiskIsReopenedOnceThereIsSpace) {
  for (const OperationKind kind : {OperationKind::kAllocate, OperationKind::kCreate}) {
    Put("precious", kPrecious);
    cluster_.Steps(20);
    b_.files().Plant({.kind = kind, .for_ever = true, .code = ErrorCode::kNoSpace});
    DamagePrecious(b_, ".wal");
    cluster_.Steps(600);
    EXPECT_TRUE(b_.driver().log_damage());
    b_.files().ClearFaults();
    ExpectHealed();
  }
}

TEST_F(RepairTest, AVoterThatCannotCampaignForgetsASilentLeader) {
  c_.Kill();
  b_.Kill();
  DeleteFile(b_, "/node/raft/VOTE");
  b_.Start();
  ASSERT_TRUE(cluster_.StepUntil([&] { return b_.driver().state().leader == a_.id(); }));
  cluster_.cut = {{a_.id(), b_.id()}};
  cluster_.Steps(300);
  EXPECT_EQ(b_.driver().state().leader, NodeId{});
}

TEST_F(RepairTest, AVoterThatCannotCampaignForgetsALeaderThatAsksForVotes) {
  c_.Kill();
  b_.Kill();
  DeleteFile(b_, "/node/raft/VOTE");
  b_.Start();
  ASSERT_TRUE(cluster_.StepUntil([&] { return b_.inspect().state().leader == a_.id(); }));
  ASSERT_TRUE(cluster_.StepUntil([&] { return !a_.inspect().is_leader(); }));
  EXPECT_TRUE(cluster_.StepUntil([&] { return b_.inspect().state().leader == NodeId{}; }));
}

class FiveNodeRepair : public RepairTest {
 protected:
  FiveNodeRepair() : RepairTest(5) {}
};

TEST_F(FiveNodeRepair, ARemovedVoterInDoubtForgetsALeaderThatAnswersItsReads) {
  c_.Kill();  // So the doubt does not end.
  b_.Kill();
  DeleteFile(b_, "/node/raft/VOTE");
  b_.Start();
  cluster_.Steps(100);
  a_.driver().ChangeMembership({MembershipRequest::Kind::kRemove, b_.id(), {}},
                               [](const MembershipReply&) {});
  ASSERT_TRUE(
      cluster_.StepUntil([&] { return !a_.inspect().raft().membership().HasMember(b_.id()); }));
  ASSERT_TRUE(b_.inspect().raft().membership().HasVoter(b_.id()));
  ASSERT_EQ(b_.inspect().state().leader, a_.id());
  EXPECT_TRUE(cluster_.StepUntil([&] {
    b_.replica().Read([](CommandStatus) {});
    return b_.inspect().state().leader == NodeId{};
  }));
}

TEST_F(RepairTest, TheBootMarkReturnsWithASnapshotAndWithTheScrub) {
  FillTables();
  b_.Kill();
  DeleteFile(b_, FilesOf(b_, "MANIFEST").back());
  b_.Start();
  ASSERT_TRUE(cluster_.StepUntil([&] { return b_.installs() == 1; }));
  DeleteFile(b_, FilesOf(b_, "BOOT-").at(0));
  EXPECT_TRUE(cluster_.StepUntil([&] { return !FilesOf(b_, "BOOT-").empty(); }));
}

TEST_F(RepairTest, AJoiningNodeWithABrokenStoreWaitsForItsSnapshot) {
  FillTables();
  TestReplica& joining = cluster_.AddNode(4);
  joining.files().Plant(
      {.kind = OperationKind::kWrite, .name_part = "MANIFEST", .code = ErrorCode::kNotFound});
  ASSERT_FALSE(joining.machine().FlushWithMinLogSegment({1}));
  cluster_.Steps(20);
  EXPECT_TRUE(joining.driver().fitness().is_apply_stuck);
  a_.driver().ChangeMembership({MembershipRequest::Kind::kAdd, {4}, TestReplica::MemberOf({4})},
                               [](const MembershipReply&) {});
  ExpectHealed();
}

class SingleNodeDamage : public RepairTest {
 protected:
  SingleNodeDamage() : RepairTest(1) {}
};

TEST_F(SingleNodeDamage, StopsTheStartAndChangesNeitherLogNorVote) {
  Put("precious", kPrecious);
  a_.Kill();
  DamagePrecious(a_, ".wal");
  const auto contents = [&] {
    std::vector<std::string> all;
    for (const std::string& path : FilesOf(a_, "raft/")) {
      all.push_back(ContentOf(a_, path));
    }
    return all;
  };
  const std::vector<std::string> before = contents();
  const Error error = a_.TryStart().error();
  EXPECT_TRUE(Mentions(error.context, ".wal") && Mentions(error.context, "firn recover"))
      << error.context;
  EXPECT_EQ(contents(), before);
}

TEST_F(SingleNodeDamage, IsHarmlessInEntriesThatAreFlushed) {
  FillTables();
  a_.Kill();
  DamagePrecious(a_, ".wal");
  a_.Start();
  ExpectHealed();
  EXPECT_EQ(a_.warnings.size(), 1u);
}

TEST_F(SingleNodeDamage, ToItsIdentityNeverLetsANewNodeReplaceIt) {
  FillTables();
  a_.Kill();
  DeleteFile(a_, "/node/IDENTITY");
  a_.Start();
  ExpectHealed();
  a_.Kill();
  DeleteFile(a_, "/node/IDENTITY");
  for (const std::string& path : FilesOf(a_, "raft/")) {
    DeleteFile(a_, path);
  }
  EXPECT_EQ(a_.TryStart().error().code, ErrorCode::kCorruption);
  EXPECT_EQ(CreateNode(a_.setup(), {2, {1}, 3}, {}).error().code, ErrorCode::kAlreadyExists);
}

}  // namespace
}  // namespace firn::repair_test
