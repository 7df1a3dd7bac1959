// SPDX-License-Identifier: Apache-2.0
// Commits with more operations than an entry has revisions, in a state machine and in a cluster.
#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "replica/backup/backup_source.h"
#include "replica/backup/restoration.h"
#include "replica/claim_index.h"
#include "replica/elected_cluster_testing.h"
#include "replica/node/node_opener.h"
#include "replica/state/change_reader.h"
#include "replica/state/state_machine_testing.h"
#include "replica/types/wide_commits.h"

namespace firn::wide_commit_test {
namespace {

using namespace std::chrono_literals;

// They take the revisions of more than two entries.
constexpr std::uint64_t kMany = 140'000;

std::string KeyOf(std::uint64_t number) { return "k" + std::to_string(1'000'000 + number); }

std::string CommitOfPuts(std::uint64_t count, std::string_view value = "v",
                         const std::vector<Mutation>& then = {}, const CommitCommand& head = {}) {
  std::string mutations;
  for (std::uint64_t i = 0; i < count; ++i) {
    PutMutation(mutations, {.span = Span::Key(kDefaultKeyspace, KeyOf(i)), .value = value});
  }
  for (const Mutation& mutation : then) {
    PutMutation(mutations, mutation);
  }
  return Encode(SplitCommit{head, {count + then.size(), mutations}});
}

std::string WriteOfPuts(std::uint64_t count) {
  std::string operations;
  for (std::uint64_t i = 0; i < count; ++i) {
    EncodePut(operations, KeyOf(i), "v");
  }
  return operations;
}

Command AsCommit(std::string_view operations, RequestTag tag = {}) {
  return {.kind = Command::Kind::kCommit, .tag = tag, .operations = operations};
}

std::uint64_t CountKeys(Engine& engine) {
  std::uint64_t count = 0;
  Iterator rows = engine.NewIterator({.prefix = "k"});
  for (rows.SeekToFirst(); rows.valid(); rows.Next()) {
    ++count;
  }
  return count;
}

TEST(WideCommits, BeginWhereEarlierReleasesRefusedACommand) {
  EXPECT_FALSE(IsWideCommit(AsCommit(CommitOfPuts(60'000))));
  EXPECT_TRUE(IsWideCommit(AsCommit(CommitOfPuts(60'001))));
  const Mutation range{.kind = Mutation::Kind::kDelete, .span = {.is_range = true}};
  EXPECT_TRUE(IsWideCommit(AsCommit(CommitOfPuts(59'999, "v", {range}))));
  EXPECT_FALSE(IsWideCommit(WriteOf(WriteOfPuts(30'000))));
  EXPECT_TRUE(IsWideCommit(WriteOf(WriteOfPuts(30'001))));
}

TEST(WideCommits, FitTheEngineOnlyWithRoomForEachOperationToGrow) {
  // Only the declared count and the size matter.
  const auto fits = [](std::size_t bytes) {
    const std::string mutations(bytes, '\0');
    return FitsEngineBatch(AsCommit(Encode(SplitCommit{{}, {kWideOperationsMax, mutations}})));
  };
  EXPECT_TRUE(fits(39 << 20));
  EXPECT_FALSE(fits(40 << 20));
}

TEST(WideCommits, ClaimOneIntervalInEachKeyspace) {
  const std::string commit = CommitOfPuts(60'001, "v", {{.span = Span::Key(5, "x")}},
                                          {.hold = 7, .keyspaces = {{5, "space"}}});
  const WrittenKeys written = KeysWrittenBy(AsCommit(commit));
  EXPECT_EQ(written.hold, 7U);
  ASSERT_EQ(written.intervals.size(), 2U);
  EXPECT_EQ(written.intervals[0].lower, (KeyInterval::Bound{0, KeyOf(0)}));
  EXPECT_EQ(written.intervals[0].upper, (KeyInterval::Bound{0, KeyOf(60'000), true}));
  EXPECT_EQ(written.intervals[1].lower, (KeyInterval::Bound{5, "x"}));
  EXPECT_TRUE(RenewedKeysOf(AsCommit(commit)).empty());
}

class WideGroupTest : public testing::Test {
 protected:
  using enum Outcome::Code;

  Outcome Apply(const Command& command) {
    GroupBuilder group({.is_wide = IsWideCommit(command),
                        .proposed_at = LeaderTime{},
                        .time = ClusterTime{.now = 1000h, .floor = 1000h}});
    group.Add(command);
    log_.push_back({.term = {1},
                    .index = replica_.machine().state().index.Next(),
                    .kind = EntryKind::kData,
                    .data = group.Take()});
    return replica_.Apply(log_.back()).at(0);
  }
  StoreView View() { return StoreView(replica_.machine().shared_engine(), UnixTime{}); }
  std::uint64_t OpenSession() { return Apply({.kind = Command::Kind::kOpenSession}).revision; }

  Replayer replica_;
  std::vector<LogEntry> log_;
};

TEST_F(WideGroupTest, AppliesOnceAndKeepsRevisionsGrowingAcrossCrashes) {
  const std::uint64_t session = OpenSession();
  const std::uint64_t first = FirstRevisionAfter(replica_.machine().state());
  const std::string commit =
      CommitOfPuts(kMany, "v", {{Mutation::Kind::kAdd, Span::Key(0, "count"), "1"}});
  const Outcome outcome = Apply(AsCommit(commit, {session, 1}));
  EXPECT_EQ(outcome, (Outcome{.code = kApplied, .revision = first + kMany}));
  const std::uint64_t later_session = OpenSession();
  EXPECT_GT(later_session, outcome.revision);

  // The first crash loses the entry, and the second keeps it with the floor of revisions.
  const ReplicaState before = replica_.machine().state();
  Random random(1);
  for (int crash = 0; crash < 2; ++crash) {
    replica_.Crash(log_, random);
    EXPECT_EQ(replica_.machine().state().checksum, before.checksum);
    EXPECT_EQ(FirstRevisionAfter(replica_.machine().state()), later_session + 1);
    replica_.engine().Flush().value();
  }
  EXPECT_EQ(Apply(AsCommit(commit, {session, 1})), outcome);
  EXPECT_EQ(replica_.engine().Get("count", {}).value().value, "1");
  EXPECT_EQ(CountKeys(replica_.engine()), kMany);
  EXPECT_GT(Apply(WriteOf(PutOf("a", "1"), {later_session, 1})).revision, later_session);
}

TEST_F(WideGroupTest, ReadPointsThatHaveRunAheadStillDetectConflicts) {
  Apply(AsCommit(CommitOfPuts(2 * kMany)));
  const std::string key = KeyOf(2 * kMany - 1);
  const CommitCommand read{.checks = {{Span::Key(0, key), 1, View().revision()}},
                           .mutations = {{.span = Span::Key(0, key), .value = "new"}}};
  EXPECT_EQ(Apply(AsCommit(Encode(read))).code, kApplied);
  EXPECT_EQ(Apply(AsCommit(Encode(read))).code, kConditionFailed);
  EXPECT_NE(replica_.machine().state().revision_floor, 0U);
}

TEST_F(WideGroupTest, ItsLastMutationCanRefuseAllOfIt) {
  const Span key = Span::Key(0, "a");
  const std::vector<Mutation> appends{{Mutation::Kind::kPut, key, "123"},
                                      {Mutation::Kind::kAppend, key, "45"}};
  EXPECT_EQ(Apply(AsCommit(CommitOfPuts(60'000, "v", appends, {.value_bytes_max = 4}))).code,
            kValueTooLarge);
  EXPECT_EQ(CountKeys(replica_.engine()), 0U);
}

TEST_F(WideGroupTest, TheFeedHasEachChangeOnceInPagesOfTheUsualSize) {
  const KeyspaceCommand keep{.kind = KeyspaceCommand::Kind::kKeepChanges, .keep_changes_for = 1h};
  Apply({.kind = Command::Kind::kKeyspace, .operations = Encode(keep)});
  ChangeQuery query{.after = View().revision(), .count_max = SIZE_MAX, .bytes_max = 1 << 20};
  const std::vector<std::uint64_t> ends{Apply(AsCommit(CommitOfPuts(kMany))).revision,
                                        Apply(WriteOf(WriteOfPuts(kMany / 2))).revision,
                                        Apply(WriteOf(WriteOfPuts(1))).revision};
  std::vector<std::uint64_t> seen_ends;
  std::uint64_t last = query.after;
  std::uint64_t in_commit = 0;
  std::uint64_t count = 0;
  const auto visit = [&](const FoundChange& change) {
    count += change.revision > std::exchange(last, change.revision) &&
                     change.mutation.span.start == KeyOf(in_commit++)
                 ? 1
                 : 0;
    if (change.ends_commit) {
      seen_ends.push_back(change.revision);
      in_commit = 0;
    }
  };
  for (ChangePage page{.has_more = true}; page.has_more; query.after = page.revision) {
    const std::uint64_t before = count;
    page = ReadChanges(View(), query, visit).value();
    ASSERT_EQ(page.loss, ChangePage::Loss::kNone);
    EXPECT_LT(count - before, 20'000U);
  }
  EXPECT_EQ(count, kMany + kMany / 2 + 1);
  EXPECT_EQ(seen_ends, ends);
}

class WideClusterTest : public testing::Test, public ElectedCluster {
 protected:
  WideClusterTest() : ElectedCluster(3) { world.Steps(100); }

  std::optional<CommandReply>& Submit(TestReplica& node, const Command& command) {
    std::optional<CommandReply>& reply = replies_->emplace_back();
    node.Submit(command, true,
                [&reply, kept = replies_](const CommandReply& given) { reply = given; });
    return reply;
  }
  CommandReply Await(const std::optional<CommandReply>& reply) {
    EXPECT_TRUE(world.StepUntil([&] { return reply.has_value(); }));
    return reply.value_or(CommandReply());
  }

  TestReplica& first_ = leader();
  TestReplica& follower_ = world.node(first_.id().value % 3 + 1);
  const std::shared_ptr<std::deque<std::optional<CommandReply>>> replies_ =
      std::make_shared<std::deque<std::optional<CommandReply>>>();
};

// A follower answers an etcd command once it has applied the entry that its revision identifies.
TEST_F(WideClusterTest, HasItsOwnEntryBetweenCommandsOfEtcd) {
  const std::string txn = etcd::Encode(TxnWith({etcd::Put{.key = "e", .value = "1"}}));
  const Command put{.kind = Command::Kind::kEtcd, .operations = txn};
  const std::string write = WriteOfPuts(70'000);  // Small enough in bytes to share an entry.
  const std::string commit = CommitOfPuts(kMany);
  const std::uint64_t index = first_.driver().applied().value;
  const auto replies = {&Submit(first_, put), &Submit(first_, WriteOf(write)),
                        &Submit(first_, put)};
  for (const auto* reply : replies) {
    EXPECT_EQ(Await(*reply).status, CommandStatus::kDone);
  }
  EXPECT_EQ(first_.driver().applied().value, index + 3);

  const Outcome wide = Await(Submit(follower_, AsCommit(commit))).outcome;
  const etcd::TxnResult later =
      ExecuteEtcd(world, follower_, TxnWith({etcd::Put{.key = "e", .value = "2"}}));
  EXPECT_EQ(follower_.machine().state().etcd.revision, later.revision);
  EXPECT_GT(follower_.machine().state().etcd.sequence, wide.revision);
  EXPECT_GT(wide.revision >> kOrdinalBits, follower_.driver().applied().value);
}

TEST_F(WideClusterTest, IsWholeOrAbsentAfterPowerLossesAndAppliesOnce) {
  const std::uint64_t session =
      Execute(world, first_, {.kind = Command::Kind::kOpenSession}).revision;
  constexpr std::uint64_t kPuts = 70'000;
  const std::string commit =
      CommitOfPuts(kPuts, "v", {{Mutation::Kind::kAdd, Span::Key(0, "count"), "1"}});
  // Each crash comes later: before the entry is durable, and before and while it is flushed.
  Random random(1);
  for (const int steps : {1, 4, 8, 16}) {
    Submit(leader(), AsCommit(commit, {session, 1}));
    world.Steps(steps);
    for (TestReplica* node : world.hosts()) {
      node->LosePower(random);
      node->Start();
      const std::uint64_t count = CountKeys(node->machine().engine());
      EXPECT_TRUE(count == 0 || count == kPuts) << count;
    }
    leader();
    world.Steps(100);
  }
  EXPECT_EQ(Await(Submit(leader(), AsCommit(commit, {session, 1}))).outcome.code,
            Outcome::Code::kApplied);
  for (TestReplica* node : world.hosts()) {
    ExpectSame(node->id().value);
    EXPECT_EQ(ValueAt(*node, "count"), "1");
    EXPECT_EQ(CountKeys(node->machine().engine()), kPuts);
  }
}

TEST_F(WideClusterTest, ABackupAndASnapshotKeepRevisionsThatHaveRunAhead) {
  follower_.Stop();
  first_.driver().PeerUnreachable(follower_.id());
  const std::uint64_t last = Execute(world, first_, AsCommit(CommitOfPuts(kMany))).revision;

  const auto source = BackupSource::Begin(first_.machine().engine(), kNodeDirectory, 1).value();
  const NodeSetup setup{.environment = {.files = std::make_shared<MemoryFileSystem>(),
                                        .scheduler = std::make_shared<SteppedScheduler>(1),
                                        .seed = 1},
                        .directory = "/new",
                        .engine = SmallOptions()};
  Restoration restoration(setup, "it");
  for (std::string part; !(part = source->Next().value()).empty();) {
    restoration.Take(part).value();
  }
  restoration.Finish().value();
  EXPECT_EQ(restoration.reader().head()->revision, last);
  const NodeParts restored = OpenNode(setup).value();
  EXPECT_EQ(restored.machine->engine().Get(KeyOf(kMany - 1), {}).value().sequence.value, last);
  EXPECT_GT(FirstRevisionAfter(restored.machine->state()), last);

  Fill(1, 100'000, "trims the log");
  world.Steps(200);
  follower_.Start();
  ExpectSame(follower_.id().value);
  EXPECT_EQ(follower_.installs(), 1U);
}

TEST_F(WideClusterTest, GivesAMemberTimeToApplyButNotForEver) {
  Execute(world, first_, AsCommit(CommitOfPuts(60'001, std::string(100, 'v'))));
  ASSERT_TRUE(CatchesUp(follower_.id().value));
  follower_.apply_idle = 100;
  client.Put(first_, "after", "1");
  const auto is_stale = [&] { return follower_.replica().Status().is_stale; };
  EXPECT_FALSE(world.StepUntil(is_stale, 600)) << "it usually takes 400 steps";
  EXPECT_TRUE(world.StepUntil(is_stale));
}

}  // namespace
}  // namespace firn::wide_commit_test
