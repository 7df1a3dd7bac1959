// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "limits/limit_testing.h"
#include "replica/archived_cluster_testing.h"
#include "replica/state/session_table.h"
#include "replica/types/commit_list.h"
#include "replica/types/database_commands.h"

namespace firn::cold_row_gate_test {

using namespace std::chrono_literals;

// All tables are cold, and no cache has the key "m".
class ColdRowGateTest : public testing::Test, public ArchivedCluster {
 protected:
  ColdRowGateTest() : ArchivedCluster(3, 1) {
    RaiseLevel();
    ExecuteEtcd(world, leader(), etcd::Grant{.lease = 7, .seconds = 3'600});
    for (char letter = 'a'; letter <= 'z'; ++letter) {
      std::string key(8'000, letter);
      for (std::size_t i = 1; i < key.size(); ++i) {
        key[i] = static_cast<char>(world.random().Next());
      }
      ExecuteEtcd(world, leader(), PutOf(key));
    }
    ExecuteEtcd(world, leader(), TxnWith({etcd::Put{.key = "m", .value = "v", .lease = 7}}));
    StepFor(1s);
    for (TestReplica* node : world.hosts()) {
      node->machine().engine().CompactRange({}).value();
    }
    StepFor(3s);
    Restart();
  }

  static etcd::Txn PutOf(std::string_view key) {
    return TxnWith({etcd::Put{.key = key, .value = "v"}});
  }
  void SetOutage(bool is_down) {
    for (const TestReplica* node : world.hosts()) {
      store(*node)->SetUnreachable(is_down);
    }
  }
  CommandStatus Submit(TestReplica& node, const etcd::Command& command) {
    const std::string bytes = etcd::Encode(command);
    std::optional<CommandStatus> status;
    node.Submit({.kind = Command::Kind::kEtcd, .operations = bytes}, true,
                [&status](const CommandReply& reply) { status = reply.status; });
    world.StepUntil([&status] { return status.has_value(); });
    return status.value();
  }
  static bool ReportsColdReads(TestReplica& node) {
    const MemberArchiveStatus status = node.setup().archive->StatusOf(node.machine().engine(), {});
    return status.health.failures.contains(ArchiveDuty::kColdReads);
  }
  void ExpectAllApply() {
    EXPECT_EQ(Submit(follower(), PutOf("new")), CommandStatus::kDone);
    for (const TestReplica* node : world.hosts()) {
      EXPECT_TRUE(CatchesUp(node->id().value));
    }
  }
};

TEST_F(ColdRowGateTest, AnOutageFailsOnlyTheCommandsThatReadColdRows) {
  SetOutage(true);
  const etcd::Command commands[] = {PutOf("m"), etcd::Revoke{.lease = 7},
                                    TxnWith({etcd::Delete{.keys = {"m", "n"}}})};
  for (const etcd::Command& command : commands) {
    EXPECT_EQ(Submit(leader(), command), CommandStatus::kColdRows);
    EXPECT_EQ(Submit(follower(), command), CommandStatus::kColdRows);
  }
  ExpectAllApply();
  EXPECT_TRUE(ReportsColdReads(leader()));

  SetOutage(false);
  StepFor(11s);
  EXPECT_FALSE(ReportsColdReads(leader()));
  for (const etcd::Command& command : commands) {
    EXPECT_EQ(Submit(follower(), command), CommandStatus::kDone);
  }
}

TEST_F(ColdRowGateTest, ACommitThatReadsRowsDelaysNoOtherOfItsList) {
  SetOutage(true);
  const Span key = Span::Key(kDefaultKeyspace, "k");
  std::string list;
  AppendListedCommit(list, Encode(CommitCommand{.checks = {{key}}}));
  AppendListedCommit(list, Encode(CommitCommand{.mutations = {{.span = key, .value = "v"}}}));
  const Outcome outcome =
      Execute(world, follower(), {.kind = Command::Kind::kCommitList, .operations = list});
  EXPECT_EQ(OutcomesOfCommits(outcome).value().at(0).code, Outcome::Code::kNotRun);
  EXPECT_EQ(ValueAt(leader(), "k"), "v");
}

TEST_F(ColdRowGateTest, OnlyAnAddToARecentCounterStaysInItsList) {
  const auto add_to = [](std::string_view key) {
    return Encode(CommitCommand{.mutations = {{.kind = Mutation::Kind::kAdd,
                                               .span = Span::Key(kDefaultKeyspace, key),
                                               .value = "1",
                                               .add_mode = Mutation::AddMode::kChecked}}});
  };
  Execute(world, leader(), {.kind = Command::Kind::kCommit, .operations = add_to("recent")});
  SetOutage(true);
  std::string list;
  AppendListedCommit(list, add_to("other"));
  AppendListedCommit(list, add_to("recent"));
  const Outcome outcome =
      Execute(world, follower(), {.kind = Command::Kind::kCommitList, .operations = list});
  EXPECT_EQ(OutcomesOfCommits(outcome).value().at(0).code, Outcome::Code::kNotRun);
  EXPECT_EQ(ValueAt(leader(), "recent"), "2");
}

TEST_F(ColdRowGateTest, ARowThatOnlyTheLeaderHasDoesNotBlockTheFollowers) {
  ASSERT_TRUE(ValueAt(leader(), etcd::KeyRowName("m")));
  SetOutage(true);
  EXPECT_EQ(Submit(leader(), PutOf("m")), CommandStatus::kColdRows);
  ExpectAllApply();
  EXPECT_FALSE(ReportsColdReads(leader()));
}

TEST_F(ColdRowGateTest, ALeaderThatAloneLacksItsStoreHandsOver) {
  TestReplica& first = leader();
  store(first)->SetUnreachable(true);
  EXPECT_EQ(Submit(first, PutOf("m")), CommandStatus::kNotLeader);
  StepFor(1s);
  EXPECT_NE(&leader(), &first);
}

TEST_F(ColdRowGateTest, LostRequestsAreRepeatedAndADeadMemberIsNotAwaited) {
  follower().Kill();
  const std::string bytes = etcd::Encode(PutOf("m"));
  std::optional<CommandStatus> status;
  leader().Submit({.kind = Command::Kind::kEtcd, .operations = bytes}, false,
                  [&status](const CommandReply& reply) { status = reply.status; });
  world.Turn(leader());
  world.DropMessagesFrom(leader().host());
  StepFor(300ms);
  EXPECT_FALSE(status);
  EXPECT_EQ(Submit(leader(), PutOf("overtakes")), CommandStatus::kDone);
  StepFor(1s);
  EXPECT_EQ(status, CommandStatus::kDone);
}

TEST_F(ColdRowGateTest, AHoldAwaitsAWriteInTheGate) {
  std::string put;
  EncodePut(put, "k", "v");
  leader().Submit({.condition = {.kind = Condition::Kind::kAbsent, .key = "k"}, .operations = put},
                  false, [](const CommandReply&) {});
  ASSERT_EQ(leader().driver().waiting_bytes(), 0U);
  const std::string hold = Encode(HoldCommand{1, 1s, {Span::Key(kDefaultKeyspace, "k")}});
  Execute(world, leader(), {.kind = Command::Kind::kHold, .operations = hold});
  EXPECT_EQ(ValueAt(leader(), "k"), "v");
}

TEST_F(ColdRowGateTest, ALeaseExpiresWhileTheKeysOfAnotherAreAwaited) {
  ExecuteEtcd(world, leader(), etcd::Grant{.lease = 8, .seconds = 3});
  // The reader itself must hang: on one thread, it cannot wait for a read-ahead that does.
  leader().scheduler().HoldLane(kTransferLane, true);
  bool has_hung = false;
  std::size_t leases_left = 0;
  store(leader())->SetHook([&](StoreRequest request, std::string_view) {
    if (request == StoreRequest::kGet && !std::exchange(has_hung, true)) {
      StepFor(5s);
      leases_left = leader().machine().lessor().size();
    }
    return StoreFault::kNone;
  });
  leader().machine().lessor().Grant(7, 0);
  StepFor(1s);
  store(leader())->SetHook({});
  leader().scheduler().ReleaseLanes();
  EXPECT_EQ(leases_left, 1U);
  EXPECT_EQ(leader().machine().lessor().size(), 0U);
}

TEST_F(ColdRowGateTest, MissingObjectsAreNoDamageAndAreAskedForAgain) {
  for (const TestReplica* node : world.hosts()) {
    store(*node)->DropAll(FolderOf(*node).name() + "/tables/");
  }
  EXPECT_EQ(Submit(leader(), PutOf("m")), CommandStatus::kColdRows);
  StepFor(2s);
  for (const TestReplica* node : world.hosts()) {
    EXPECT_FALSE(node->inspect().store_damage());
    store(*node)->BringBack();
  }
  EXPECT_EQ(Submit(leader(), PutOf("m")), CommandStatus::kDone);
  ExpectAllApply();
}

TEST_F(ColdRowGateTest, RecoversFromTooManyRequestsToLoadRows) {
  const ExpectedLimit limit(Limit::kColdRowLoads);
  const std::string put = etcd::Encode(PutOf("m"));
  NeededRows rows;
  rows.Add({.kind = Command::Kind::kEtcd, .operations = put});
  for (std::uint64_t id = 1; id <= 50'001; ++id) {
    std::string request;
    PutLittle(request, id);
    PutNeededRows(request, rows);
    follower().replica().Receive(leader().id(), PeerMessageKind::kLoadRows, request);
  }
  follower().Poll().value();
  follower().scheduler().RunUntilIdle();
  EXPECT_EQ(Submit(follower(), PutOf("m")), CommandStatus::kDone);
}

TEST_F(ColdRowGateTest, MalformedMessagesAreIgnored) {
  std::string request(8, '\1');
  PutNeededRows(request, {.names = {"", "a"}, .ranges = {{"z", "a"}}, .leases = {UINT64_MAX}});
  request += std::string(30, '\xff');
  for (std::size_t size = 0; size <= request.size(); ++size) {
    for (const auto kind :
         {PeerMessageKind::kColdTables, PeerMessageKind::kLoadRows, PeerMessageKind::kRowsLoaded}) {
      leader().replica().Receive(follower().id(), kind, request.substr(0, size));
    }
    world.Step();
  }
  ExpectAllApply();
}

// The gate lets the blind writes of a session overtake its conditional ones, and fetches no
// results.
TEST(ColdRowGate, OnlyARepeatedRequestReadsItsResult) {
  ElectedCluster cluster(1);
  const auto engine = cluster.leader().machine().shared_engine();
  cluster.leader().Stop();
  static_cast<void>(engine->Close());  // Every read fails.
  SessionTable sessions(*engine);
  std::string rows;
  sessions.Open(1, {}, rows);
  for (const std::uint64_t sequence : {3U, 1U, 1'026U, 1'025U, 4U, 9'000U, 7'977U, 8'999U}) {
    const auto known = sessions.Check({1, sequence});
    ASSERT_TRUE(known && !*known) << sequence;
    sessions.Remember({1, sequence}, {}, {}, rows);
    sessions.GroupWritten();
    EXPECT_FALSE(sessions.Check({1, sequence}).has_value()) << sequence;
  }
}

}  // namespace firn::cold_row_gate_test
