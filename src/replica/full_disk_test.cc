// SPDX-License-Identifier: Apache-2.0
// How a follower catches up after its disk was full, and how it uses its reserve.
#include <gtest/gtest.h>

#include "replica/client_testing.h"
#include "replica/types/commit_list.h"
#include "replica/types/database_commands.h"

namespace firn::full_disk_test {
namespace {

// One follower has no space for new log segments.
class FullDisk : public ::testing::Test {
 protected:
  FullDisk() {
    cluster.Steps(20);
    full.files().Plant({.kind = OperationKind::kAllocate,
                        .name_part = ".wal",
                        .for_ever = true,
                        .code = ErrorCode::kNoSpace});
  }

  void Write(int count) {
    for (int i = 0; i < count; ++i) {
      client.Put(leader, "key" + std::to_string(i % 100), std::string(1'000, 'v'));
      cluster.Step();
    }
  }
  bool CatchesUp() {
    return cluster.StepUntil([&] { return full.driver().applied() == leader.driver().applied(); });
  }
  std::ptrdiff_t Stores() {
    return std::ranges::count_if(
        full.Listing(), [](const std::string& name) { return name.starts_with("store-"); });
  }

  TestCluster cluster{3, 5};
  TestReplica& leader = ElectLeader(cluster);
  TestReplica& full = cluster.node(leader.id().value % 3 + 1);
  Client client;
};

TEST_F(FullDisk, RetainsTheLogForAResponsiveFollower) {
  Write(300);  // Three times log_bytes_kept.
  ASSERT_LT(full.driver().applied(), leader.driver().applied());
  full.files().ClearFaults();
  EXPECT_TRUE(CatchesUp());
  EXPECT_EQ(full.installs(), 0u);
}

TEST_F(FullDisk, AFollowerIsUnhealthyUntilItHasSpace) {
  Write(300);
  ASSERT_TRUE(cluster.StepUntil([&] { return full.replica().Status().is_unfit; }));
  EXPECT_EQ(WhyWritesFail(full.replica().Status()), Describe(WriteObstacle::kFullDisk));
  full.files().ClearFaults();
  EXPECT_TRUE(cluster.StepUntil([&] { return WhyWritesFail(full.replica().Status()).empty(); }));
}

TEST_F(FullDisk, DoesNotFetchASnapshotThatDoesNotFit) {
  full.files().ClearFaults();
  full.disk().SetFreeBytes(100 << 10);
  cluster.isolated = {full.id()};
  Write(1'000);
  cluster.isolated.clear();
  cluster.Steps(1'000);
  EXPECT_EQ(full.installs(), 0u);
  EXPECT_EQ(Stores(), 1);
  EXPECT_TRUE(full.driver().needs_space());
  cluster.isolated = {full.id()};
  EXPECT_TRUE(cluster.StepUntil([&] { return !full.driver().needs_space(); }, 10'000))
      << "nobody offers it any more";
  cluster.isolated.clear();
  full.disk().SetFreeBytes(100 << 20);
  EXPECT_TRUE(CatchesUp());
  EXPECT_EQ(full.installs(), 1u);
}

TEST_F(FullDisk, NeedsNoSpaceForASnapshotOnceItHasCaughtUpFromALog) {
  TestReplica& next_leader = cluster.node(full.id().value % 3 + 1);
  next_leader.Stop();
  next_leader.log_bytes_kept = 100 << 20;
  next_leader.Start();
  full.files().ClearFaults();
  full.disk().SetFreeBytes(100 << 10);
  cluster.isolated = {full.id()};
  Write(1'000);
  cluster.isolated.clear();
  ASSERT_TRUE(cluster.StepUntil([&] { return full.driver().needs_space(); }));
  cluster.isolated = {full.id()};
  leader.driver().TransferLeadership(next_leader.id());
  ASSERT_TRUE(cluster.StepUntil([&] { return next_leader.inspect().is_leader(); }));
  full.disk().SetFreeBytes(100 << 20);
  cluster.isolated.clear();
  ASSERT_TRUE(CatchesUp());
  ASSERT_EQ(full.installs(), 0u);
  EXPECT_TRUE(cluster.StepUntil([&] { return !full.driver().needs_space(); }, 20));
}

TEST_F(FullDisk, DropsAFetchedSnapshotToMakeRoomForTheLog) {
  Write(1'000);
  ASSERT_TRUE(cluster.StepUntil([&] { return cluster.chunks() > 0; }));
  cluster.Steps(200);
  EXPECT_TRUE(cluster.StepUntil([&] { return Stores() == 1; }));
  full.files().ClearFaults();
  EXPECT_TRUE(CatchesUp());
}

TEST_F(FullDisk, TheReserveServesTheLogBeforeAndAfterASnapshot) {
  full.Stop();
  full.log_reserve_files = 2;
  full.Start();
  const auto holds = [&](const std::string& name) {
    return full.disk().OpenReadable("/node/raft/" + name).has_value();
  };
  for (const std::uint64_t installs : {0u, 1u}) {
    ASSERT_TRUE(CatchesUp());
    ASSERT_EQ(full.installs(), installs);
    EXPECT_FALSE(full.driver().needs_space());

    full.disk().SetFreeBytes(2 << 20);  // Too little for a file and a segment.
    full.files().Plant({.kind = OperationKind::kAllocate,
                        .name_part = ".wal",
                        .for_ever = true,
                        .code = ErrorCode::kNoSpace});
    for (int i = 0; i < 1'000 && holds("RESERVE-0"); ++i) {
      Write(1);
    }
    full.files().ClearFaults();
    ASSERT_TRUE(CatchesUp());
    cluster.Steps(50);
    EXPECT_FALSE(holds("RESERVE-0"));
    EXPECT_TRUE(full.driver().needs_space());

    full.disk().SetFreeBytes(100 << 20);
    EXPECT_TRUE(cluster.StepUntil([&] { return !full.driver().needs_space(); }));
    EXPECT_TRUE(holds("RESERVE-1"));

    if (installs == 0) {
      cluster.isolated = {full.id()};
      Write(1'000);
      cluster.isolated.clear();
    }
  }
}

TEST_F(FullDisk, ALeaderOnItsReserveRetriesAHandOverAndBacksOffWhenItIsHandedBack) {
  full.Stop();
  full.log_reserve_files = 2;
  full.disk().SetFreeBytes(100 << 10);
  full.Start();
  const auto make_it_lead = [&] {
    cluster.Steps(30);
    cluster.Leader()->driver().TransferLeadership(full.id());
    ASSERT_TRUE(cluster.StepUntil([&] { return full.inspect().is_leader(); }));
  };
  const auto hands_over_within = [&](int steps) {
    return cluster.StepUntil([&] { return !full.inspect().is_leader(); }, steps);
  };
  make_it_lead();
  ASSERT_TRUE(full.inspect().needs_space());
  cluster.Steps(40);
  cluster.fault_rates.loss = 100;  // During the first attempt.
  cluster.Steps(15);
  cluster.fault_rates.loss = 0;
  EXPECT_FALSE(hands_over_within(100));
  EXPECT_TRUE(hands_over_within(400));
  make_it_lead();
  EXPECT_TRUE(hands_over_within(400));
  make_it_lead();
  EXPECT_FALSE(hands_over_within(1'000));
  EXPECT_TRUE(hands_over_within(400));

  // It does not back off if it leads again only because the others have crashed.
  for (int crashes = 0; cluster.Leader() != &full; ++crashes) {
    ASSERT_LT(crashes, 20);
    if (TestReplica* other = cluster.Leader()) {
      cluster.Steps(5);
      other->Kill();
      other->Start();
    }
    ASSERT_TRUE(cluster.StepUntil([&] { return cluster.Leader() != nullptr; }));
  }
  EXPECT_TRUE(hands_over_within(400));
}

TEST(LowDisk, AListLosesOnlyTheCommitsThatNeedSpace) {
  TestCluster cluster(1, 5);
  TestReplica& node = ElectLeader(cluster);
  std::string operations = EncodeClusterLevel(kClusterLevel);
  EncodePut(operations, "old", "v");
  Execute(cluster, node, {.operations = operations});
  node.Stop();
  node.log_reserve_files = 2;
  node.disk().SetFreeBytes(100 << 10);
  node.Start();
  ASSERT_TRUE(cluster.StepUntil([&] { return node.driver().needs_space(); }));
  cluster.Steps(100);
  std::string list;
  AppendListedCommit(list, Encode(CommitCommand{.mutations = {{.span = Span::Key(0, "new")}}}));
  AppendListedCommit(
      list, Encode(CommitCommand{.mutations = {{Mutation::Kind::kDelete, Span::Key(0, "old")}}}));
  Execute(cluster, node, {.kind = Command::Kind::kCommitList, .operations = list});
  EXPECT_EQ(ValueAt(node, "new"), std::nullopt);
  EXPECT_EQ(ValueAt(node, "old"), std::nullopt);
}

}  // namespace
}  // namespace firn::full_disk_test
