// SPDX-License-Identifier: Apache-2.0
//
// How a replicated range delete meets the other commands, compactions and state snapshots.
#include <gtest/gtest.h>

#include <deque>
#include <map>

#include "db/engine_core.h"
#include "limits/limit_testing.h"
#include "replica/elected_cluster_testing.h"
#include "replica/state/state_machine_testing.h"
#include "replica/types/commit_list.h"
#include "replica/types/database_commands.h"

namespace firn::range_delete_test {
namespace {

using Code = Outcome::Code;

std::string RangeOf(std::string_view lower, std::optional<std::string_view> upper) {
  std::string operations;
  EncodeRangeDelete(operations, lower, upper);
  return operations;
}

Command DeleteOf(std::string_view range, RequestTag tag = {}) {
  return {.kind = Command::Kind::kDeleteRange, .tag = tag, .operations = range};
}

const std::string kEverything = RangeOf("", kReservedPrefix);

class RangeDelete : public StateMachineTest {
 protected:
  void RunEtcd(const std::string& command) {
    const Outcome outcome = ApplyOne({.kind = Command::Kind::kEtcd, .operations = command});
    ASSERT_EQ(etcd::DecodeResult(outcome.details).value().error, etcd::TxnError::kNone);
  }
  void PutEtcd(std::string_view key, std::string_view value) {
    RunEtcd(etcd::Encode(etcd::Command(TxnWith({etcd::Put{.key = key, .value = value}}))));
  }
  void Fill(int count) {
    for (int i = 0; i < count; ++i) {
      ApplyOne(WriteOf(PutOf("key" + std::to_string(i), std::string(100, 'v'))));
    }
    replica_.engine().Flush().value();
  }
};

TEST_F(RangeDelete, IsOneOperationWhateverItDeletes) {
  for (const int count : {100, 1'000}) {
    Fill(count);
    const Outcome outcome = ApplyOne(DeleteOf(kEverything));
    EXPECT_EQ(outcome, (Outcome{.code = Code::kApplied, .revision = log_.revision(0)}));
    EXPECT_EQ(replica_.engine().CurrentViewReference()->active->entry_count(), 0u);
    EXPECT_TRUE(replica_.Content().empty());
  }
}

TEST_F(RangeDelete, RetryKeepsLaterWrites) {
  const std::uint64_t session = OpenSession();
  const Outcome first = ApplyOne(DeleteOf(kEverything, {session, 1}));
  ApplyOne(WriteOf(PutOf("k", "later")));
  EXPECT_EQ(ApplyOne(DeleteOf(kEverything, {session, 1})), first);
  EXPECT_EQ(Get("k"), "later");
}

TEST_F(RangeDelete, IsNotAppliedAfterRolesHaveChanged) {
  ApplyOne(WriteOf(EncodeClusterLevel(kClusterLevel) + PutOf("k", "v")));
  const etcd::StoreState& state = replica_.machine().state().etcd;
  for (const etcd::ChangeAuth& change : EnablingUsers()) {
    RunEtcd(etcd::Encode(change, state.auth_revision));
  }
  Command command = DeleteOf(kEverything);
  EXPECT_EQ(ApplyOne(command).code, Code::kAuthChanged);
  command.author = {.user = "root", .auth_revision = state.auth_revision - 1};
  EXPECT_EQ(ApplyOne(command).code, Code::kAuthChanged);
  EXPECT_EQ(Get("k"), "v");
  command.author.auth_revision = state.auth_revision;
  EXPECT_EQ(ApplyOne(command).code, Code::kApplied);
  EXPECT_EQ(Get("k"), std::nullopt);
}

TEST_F(RangeDelete, LogEntryCannotReachTheReservedRows) {
  const std::string beyond = std::string(kReservedPrefix) + '\0';
  const std::string put = PutOf("a", "b");
  for (const std::string& operations :
       {RangeOf("a", std::nullopt), RangeOf("a", beyond), RangeOf("b", "a"), put,
        RangeOf("a", "b") + put, std::string()}) {
    std::vector<Command> commands;
    const auto decoded = DecodeGroup(log_.Group({DeleteOf(operations)}).data, commands);
    ASSERT_FALSE(decoded);
    EXPECT_EQ(decoded.error().code, ErrorCode::kCorruption);
  }
}

TEST_F(RangeDelete, IsCompactedAwayWhileEtcdKeepsItsHistory) {
  PutEtcd("key1", "old");
  const SequenceNumber then = replica_.engine().LatestSequence();
  Fill(500);
  PutEtcd("key1", "new");
  std::map<std::string, std::string> reserved = replica_.Content();
  reserved.erase(reserved.begin(), reserved.lower_bound(std::string(kReservedPrefix)));

  ApplyOne(DeleteOf(kEverything));
  replica_.engine().Flush().value();
  replica_.engine().CompactRange({}).value();
  EXPECT_EQ(replica_.Content(), reserved);
  EXPECT_EQ(replica_.engine().Estimate({.upper = std::string(kReservedPrefix)}).value().entries,
            0u);
  EXPECT_TRUE(replica_.engine().core().state.tree.version()->range_tombstones().empty());
  const Snapshot past = replica_.engine().SnapshotAt(then).value();
  const TracedRead row =
      replica_.engine().Get(etcd::KeyRowName("key1"), {.snapshot = &past}).value();
  EXPECT_EQ(etcd::DecodeKeyRow(row.value.value()).value().value, "old");
}

// Applies random groups of conditional writes and range deletes to a replica and to a map.
class RangeDeleteModel {
 public:
  explicit RangeDeleteModel(std::uint64_t seed) : random_(seed), replica_(seed) {}

  void Step() {
    texts_.clear();
    std::vector<Command> commands;
    std::vector<Outcome> expected;
    next_revision_ = (entries_.size() + 2) << kOrdinalBits;
    for (std::uint64_t count = 1 + random_.Below(12); count > 0; --count) {
      commands.push_back(random_.OneIn(5) ? DrawRangeDelete() : DrawPut());
      expected.push_back(Run(commands.back()));
    }
    entries_.push_back(log_.Group(commands));
    ASSERT_EQ(replica_.Apply(entries_.back()), expected);
    if (random_.OneIn(40)) {
      replica_.Crash(entries_, random_);
    }
    std::map<std::string, std::string> values;
    for (const auto& [key, row] : rows_) {
      values[key] = row.value;
    }
    ASSERT_EQ(replica_.Content(), values);
  }

 private:
  struct Row {
    std::string value;
    std::uint64_t revision = 0;
  };

  std::string_view Keep(std::string text) { return texts_.emplace_back(std::move(text)); }
  std::string Key() { return std::to_string(random_.Below(20)); }

  Command DrawRangeDelete() {
    const std::string one = Key();
    const std::string other = Key();
    return DeleteOf(Keep(RangeOf(std::min(one, other), std::max(one, other))));
  }
  // The condition names the last value of its key, which a range delete may have removed since.
  Command DrawPut() {
    const std::string key = Key();
    const Row& last = last_written_[key];
    const Condition condition{.kind = static_cast<Condition::Kind>(random_.Below(4)),
                              .key = Keep(key),
                              .value = Keep(last.value),
                              .revision = last.revision};
    const std::string value = std::to_string(random_.Next()) + std::string(200, 'v');
    return WriteOf(Keep(PutOf(key, value)), {}, condition);
  }

  Outcome Run(const Command& command) {
    const Condition::Kind kind = command.condition.kind;
    const bool exists = rows_.contains(std::string(command.condition.key));
    if (kind != Condition::Kind::kNone && exists == (kind == Condition::Kind::kAbsent)) {
      return {.code = Code::kConditionFailed, .revision = next_revision_ - 1};
    }
    std::string_view rest = command.operations;
    const BatchOperation operation = DecodeOperation(rest).value();
    const std::string key(operation.key);
    const std::string value(operation.value);
    if (command.kind == Command::Kind::kDeleteRange) {
      rows_.erase(rows_.lower_bound(key), rows_.lower_bound(value));
    } else {
      rows_[key] = last_written_[key] = {value, next_revision_};
    }
    return {.code = Code::kApplied, .revision = next_revision_++};
  }

  Random random_;
  Replayer replica_;
  LogWriter log_;
  std::vector<LogEntry> entries_;
  std::deque<std::string> texts_;  // The commands point into these.
  std::map<std::string, Row> rows_;
  std::map<std::string, Row> last_written_;
  std::uint64_t next_revision_ = 0;
};

TEST(RangeDeleteModelTest, ConditionsSeeEarlierRangeDeletesOfTheirGroup) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RangeDeleteModel model(seed);
    for (int step = 0; step < 200 && !testing::Test::HasFatalFailure(); ++step) {
      model.Step();
    }
  }
}

TEST(ReplicatedRangeDelete, StateSnapshotCarriesTheTombstone) {
  ElectedCluster cluster(3);
  TestReplica& away = cluster.world.node(cluster.leader().id().value % 3 + 1);
  cluster.Put("gone", "soon");
  ASSERT_TRUE(cluster.CatchesUp(away.id().value));
  away.LosePower(cluster.world.random());
  const auto stores = away.Listing();
  const Snapshot pin = cluster.leader().machine().engine().TakeSnapshot();  // Keeps the value.
  Execute(cluster.world, cluster.leader(), DeleteOf(RangeOf("g", "h")));
  cluster.Fill(600, 1000, "new");
  away.Start();
  cluster.ExpectSame(away.id().value);
  EXPECT_NE(away.Listing(), stores);
  EXPECT_EQ(ValueAt(away, "gone"), std::nullopt);
  EXPECT_EQ(cluster.leader().machine().engine().Get("gone", {.snapshot = &pin}).value().value,
            "soon");
}

TEST(ReplicatedRangeDelete, LeaderThrottlesOnlyRangeDeletesWhileTombstonesPileUp) {
  const ExpectedLimit limit(Limit::kRangeDeletes);
  ElectedCluster cluster(1);
  Execute(cluster.world, cluster.leader(), WriteOf(EncodeClusterLevel(kClusterLevel)));
  cluster.Put("a", "first");
  cluster.Put("z", "last");
  const std::shared_ptr<Engine> engine = cluster.leader().machine().shared_engine();
  const Snapshot pin = engine->TakeSnapshot();  // No tombstone can be retired.
  int number = 0;
  const auto delete_next = [&] {
    const std::string lower = "m" + std::to_string(++number) + std::string(8 << 10, '-');
    const std::string range = RangeOf(lower, lower + "end");
    std::optional<CommandReply> reply;
    cluster.leader().Submit(DeleteOf(range), false, [&](const CommandReply& got) { reply = got; });
    cluster.world.StepUntil([&] { return reply.has_value(); });
    return reply.value().status;
  };
  while (delete_next() == CommandStatus::kDone) {
    ASSERT_LT(number, 100) << "each takes 16 KiB of a budget of 1 MiB";
  }
  EXPECT_EQ(delete_next(), CommandStatus::kOverloaded);
  const std::string put = PutOf("other", "write");
  EXPECT_EQ(Execute(cluster.world, cluster.leader(), WriteOf(put)).code, Code::kApplied);
  std::string list;
  for (const Span& span : {Span::Range(0, "a", "b"), Span::Key(0, "z")}) {
    AppendListedCommit(list, Encode(CommitCommand{.mutations = {{Mutation::Kind::kDelete, span}}}));
  }
  Execute(cluster.world, cluster.leader(),
          {.kind = Command::Kind::kCommitList, .operations = list});
  EXPECT_EQ(ValueAt(cluster.leader(), "a"), "first");
  EXPECT_EQ(ValueAt(cluster.leader(), "z"), std::nullopt);
  cluster.world.Steps(20);
  EXPECT_EQ(delete_next(), CommandStatus::kDone);
}

}  // namespace
}  // namespace firn::range_delete_test
