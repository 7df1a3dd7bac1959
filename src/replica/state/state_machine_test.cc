// SPDX-License-Identifier: Apache-2.0
#include "replica/state/state_machine.h"

#include <gtest/gtest.h>

#include "golden/golden.h"
#include "limits/limit_testing.h"
#include "replica/state/state_machine_testing.h"

namespace firn::state_machine_test {
namespace {

TEST_F(StateMachineTest, RevisionIsTheLogPositionAndTheEngineSequence) {
  const std::string one = PutOf("a", "1");
  const std::string three = PutOf("b", "2") + PutOf("c", "3") + PutOf("d", "4");
  const std::vector<Outcome> outcomes = replica_.Apply(log_.Group({WriteOf(one), WriteOf(three)}));
  EXPECT_EQ(outcomes[0].revision, log_.revision(0));
  EXPECT_EQ(outcomes[1].revision, log_.revision(3));
  EXPECT_EQ(replica_.engine().Get("a", {}).value().sequence.value, log_.revision(0));
  EXPECT_EQ(replica_.engine().Get("c", {}).value().sequence.value, log_.revision(2));
}

TEST_F(StateMachineTest, ConditionsSeeEarlierCommandsOfTheirGroup) {
  const std::string a = PutOf("k", "a");
  const std::string b = PutOf("k", "b");
  std::string remove;
  EncodeDelete(remove, "k");
  const Condition absent{.kind = Condition::Kind::kAbsent, .key = "k"};
  const Condition is_a{.kind = Condition::Kind::kValue, .key = "k", .value = "a"};
  const std::vector<Outcome> outcomes = replica_.Apply(
      log_.Group({WriteOf(a, {}, absent), WriteOf(b, {}, absent), WriteOf(b, {}, is_a),
                  WriteOf(a, {}, is_a), WriteOf(remove), WriteOf(a, {}, absent)}));
  std::vector<bool> applied;
  applied.reserve(outcomes.size());
  for (const Outcome& outcome : outcomes) {
    applied.push_back(outcome.code == Outcome::Code::kApplied);
  }
  EXPECT_EQ(applied, (std::vector<bool>{true, false, true, false, true, true}));
  EXPECT_EQ(Get("k"), "a");
}

TEST_F(StateMachineTest, RevisionConditionChecksTheKeysLastWrite) {
  const std::string a = PutOf("k", "a");
  const Outcome written = ApplyOne(WriteOf(a));
  const auto at = [&](std::uint64_t revision) {
    return Condition{.kind = Condition::Kind::kRevision, .key = "k", .revision = revision};
  };
  EXPECT_EQ(ApplyOne(WriteOf(a, {}, at(written.revision + 1))).code,
            Outcome::Code::kConditionFailed);
  EXPECT_EQ(ApplyOne(WriteOf(a, {}, at(written.revision))).code, Outcome::Code::kApplied);
  EXPECT_EQ(ApplyOne(WriteOf(a, {}, at(written.revision))).code, Outcome::Code::kConditionFailed);
}

TEST(StateMachineConditions, ReadAValueOnlyToCompareIt) {
  Options options = ReplicaOptions();
  options.compression = Compression::kNone;
  Replayer replica(1, options);
  LogWriter log;
  const std::string value(100'000, 'v');
  const std::uint64_t revision = replica.Apply(log.Group({WriteOf(PutOf("k", value))}))[0].revision;
  replica.engine().Flush().value();
  const auto bytes_read = [&] { return replica.engine().GetStatistics().table_bytes_read; };
  const std::uint64_t before = bytes_read();
  const std::string other = PutOf("other", "");
  const Command if_absent = WriteOf(other, {}, {.kind = Condition::Kind::kAbsent, .key = "k"});
  const Command if_unchanged =
      WriteOf(other, {}, {.kind = Condition::Kind::kRevision, .key = "k", .revision = revision});
  const std::vector<Outcome> outcomes = replica.Apply(log.Group({if_absent, if_unchanged}));
  EXPECT_EQ(outcomes[0].code, Outcome::Code::kConditionFailed);
  EXPECT_EQ(outcomes[1].code, Outcome::Code::kApplied);
  EXPECT_LT(bytes_read() - before, value.size() / 4);
  const Command if_equal =
      WriteOf(other, {}, {.kind = Condition::Kind::kValue, .key = "k", .value = value});
  EXPECT_EQ(replica.Apply(log.Group({if_equal}))[0].code, Outcome::Code::kApplied);
  EXPECT_GE(bytes_read() - before, value.size());
}

TEST_F(StateMachineTest, RetryReturnsTheRecordedResultWithoutApplying) {
  const std::uint64_t session = OpenSession();
  const std::string a = PutOf("k", "a");
  const std::string b = PutOf("k", "b");
  const Outcome first = ApplyOne(WriteOf(a, {session, 1}));
  ApplyOne(WriteOf(b));
  EXPECT_EQ(ApplyOne(WriteOf(a, {session, 1})), first);
  EXPECT_EQ(Get("k"), "b");
  // Twice in one group, and a failed condition too.
  const Condition absent{.kind = Condition::Kind::kAbsent, .key = "k"};
  const std::vector<Outcome> outcomes = replica_.Apply(
      log_.Group({WriteOf(a, {session, 2}), WriteOf(a, {session, 2}),
                  WriteOf(a, {session, 3}, absent), WriteOf(a, {session, 3}, absent)}));
  EXPECT_EQ(outcomes[0], outcomes[1]);
  EXPECT_EQ(outcomes[2].code, Outcome::Code::kConditionFailed);
  EXPECT_EQ(outcomes[2], outcomes[3]);
}

TEST_F(StateMachineTest, ASessionWithAnOffsetAnswersOnlyToItsOwnId) {
  constexpr std::uint64_t kOffset = 0xfedc'ba98'7654'3211;
  const std::uint64_t earlier = OpenSession();
  const std::uint64_t revision =
      ApplyOne({.kind = Command::Kind::kOpenSession, .tag = {.sequence = kOffset}}).revision;
  const std::uint64_t session = SessionIdOf(kOffset, revision);
  EXPECT_LT(session, std::uint64_t{1} << 53);
  GroupBuilder group({});
  const std::size_t header_bytes = group.size();
  group.Add({.kind = Command::Kind::kOpenSession, .tag = {.sequence = kOffset}});
  EXPECT_EQ(group.Take().at(header_bytes), 10) << "earlier releases must not know the kind";
  const std::string a = PutOf("k", "a");
  for (const std::uint64_t foreign : {revision, SessionIdOf(kOffset + 2, revision)}) {
    EXPECT_EQ(ApplyOne(WriteOf(a, {foreign, 1})).code, Outcome::Code::kUnknownSession);
  }
  for (const std::uint64_t own : {earlier, session}) {
    EXPECT_EQ(ApplyOne(WriteOf(a, {own, 1})).code, Outcome::Code::kApplied);
  }
}

TEST_F(StateMachineTest, SessionRequestsMayArriveOutOfOrder) {
  const ExpectedLimit limit(Limit::kSessionResults);
  const std::uint64_t session = OpenSession();
  const std::string a = PutOf("k", "a");
  EXPECT_EQ(ApplyOne(WriteOf(a, {session, 7})).code, Outcome::Code::kApplied);
  const Outcome late = ApplyOne(WriteOf(a, {session, 3}));
  EXPECT_EQ(late.code, Outcome::Code::kApplied);
  EXPECT_EQ(ApplyOne(WriteOf(a, {session, 3})), late);
  ApplyOne(WriteOf(a, {session, 7 + SessionTable::kResultsMax}));
  EXPECT_EQ(ApplyOne(WriteOf(a, {session, 4})).code, Outcome::Code::kForgotten);
}

TEST_F(StateMachineTest, EvictsTheOldestSessionAtTheLimit) {
  const ExpectedLimit limit(Limit::kSessions);
  const std::uint64_t oldest = OpenSession();
  const std::vector<Command> opens(100, {.kind = Command::Kind::kOpenSession});
  for (std::uint64_t count = 0; count < SessionTable::kSessionsMax; count += opens.size()) {
    replica_.Apply(log_.Group(opens));
  }
  const std::uint64_t newest = OpenSession();
  const std::string a = PutOf("k", "a");
  EXPECT_EQ(ApplyOne(WriteOf(a, {oldest, 1})).code, Outcome::Code::kUnknownSession);
  EXPECT_EQ(ApplyOne(WriteOf(a, {newest, 1})).code, Outcome::Code::kApplied);
}

TEST_F(StateMachineTest, EvictionOfAnIdleSessionReachesTheLimitOnlyIfItsResultIsMissed) {
  const ExpectedLimit limit(Limit::kSessions);
  const std::string a = PutOf("k", "a");
  const std::uint64_t idle = OpenSession();
  ApplyOne(WriteOf(a, {idle, 1}));
  for (std::uint64_t ms = 0; ms <= 2 * SessionTable::kUseGranuleMs; ms += kElapsedMax) {
    ApplyOne(WriteOf(a), 10 * kElapsedMax);
  }
  // These clients leave without closing their sessions.
  const std::vector<Command> opens(100, {.kind = Command::Kind::kOpenSession});
  for (std::uint64_t count = 0; count <= SessionTable::kSessionsMax; count += opens.size()) {
    replica_.Apply(log_.Group(opens));
  }
  EXPECT_EQ(ApplyOne(WriteOf(a, {idle, 2})).code, Outcome::Code::kUnknownSession);
  EXPECT_FALSE(limit.is_reached());
  EXPECT_EQ(ApplyOne(WriteOf(a, {idle, 1})).code, Outcome::Code::kUnknownSession);
}

TEST_F(StateMachineTest, RejectsUnknownClosedAndExpiredSessions) {
  const std::string a = PutOf("k", "a");
  EXPECT_EQ(ApplyOne(WriteOf(a, {12345, 1})).code, Outcome::Code::kUnknownSession);
  const std::uint64_t closed = OpenSession();
  const std::uint64_t used = OpenSession();
  ApplyOne(WriteOf(a, {closed, 1}));
  EXPECT_EQ(ApplyOne({.kind = Command::Kind::kCloseSession, .tag = {closed, 0}}).code,
            Outcome::Code::kApplied);
  EXPECT_EQ(ApplyOne(WriteOf(a, {closed, 1})).code, Outcome::Code::kUnknownSession);
  const std::uint64_t idle = OpenSession();
  // Two hours in steps no larger than what an entry may add; one session is used meanwhile.
  std::uint64_t sequence = 0;
  for (std::uint64_t ms = 0; ms < 2 * SessionTable::kExpiryMs; ms += kElapsedMax) {
    ApplyOne(WriteOf(a, {used, ++sequence}), 10 * kElapsedMax);
  }
  EXPECT_EQ(ApplyOne(WriteOf(a, {idle, 1})).code, Outcome::Code::kUnknownSession);
  EXPECT_EQ(ApplyOne(WriteOf(a, {used, ++sequence})).code, Outcome::Code::kApplied);
  EXPECT_EQ(replica_.machine().sessions().size(), 1u);
  EXPECT_EQ(replica_.Content().size(), 1 + 1 + SessionTable::kResultsMax)
      << "the key, one session and its results";
}

TEST_F(StateMachineTest, EntriesWithoutWritesAdvanceTheIndex) {
  LogEntry empty{.term = {3}, .index = {2}, .kind = EntryKind::kData, .data = {}};
  EXPECT_TRUE(replica_.Apply(empty).empty());
  const LogEntry change{.term = {3}, .index = {3}, .kind = EntryKind::kMembership, .data = {}};
  const Member member{"other", "h:1", "h:2"};
  const Membership membership{.voters = {{1}}, .learners = {{2}}};
  replica_.machine()
      .ApplyChange(change, {.steps = {{MembershipChange::Kind::kAddLearner, {2}}},
                            .context = Encode(member)})
      .value();
  replica_.engine().Flush().value();
  const ReplicaState flushed = replica_.machine().Flushed().value();
  EXPECT_EQ(flushed, replica_.machine().state());
  EXPECT_EQ(flushed.index, (LogIndex{3}));
  EXPECT_EQ(flushed.members.at({2}), member);
  EXPECT_EQ(flushed.membership, membership);
}

TEST_F(StateMachineTest, MalformedGroupIsAnError) {
  const std::string put = PutOf("a", "1");
  Command write = WriteOf(put);
  write.author = {.user = "ann", .auth_revision = 300};
  const LogEntry entry = log_.Group({write});
  for (std::size_t size = 1; size < entry.data.size(); ++size) {
    LogEntry cut = entry;
    cut.data = std::string(entry.view().data.substr(0, size));
    EXPECT_FALSE(Replayer().machine().Apply(cut)) << size;
  }
}

// Applies random groups to three nodes with different options and crash times. Their outcomes,
// checksums and contents must agree.
class StateMachineModel {
 public:
  explicit StateMachineModel(std::uint64_t seed) : random_(seed) {
    for (std::uint64_t node = 0; node < 3; ++node) {
      Options options = ReplicaOptions();
      options.memtable_bytes = std::size_t{4 << 10} << (2 * node);
      options.auto_compaction = node != 1;
      nodes_.push_back(std::make_unique<Replayer>(seed * 10 + node, options));
    }
    if (seed % 2 == 0) {
      const std::string level = EncodeClusterLevel(kClusterLevel);
      ApplyToAll({WriteOf(level)});
      for (const etcd::ChangeAuth& change : EnablingUsers()) {
        const std::string command = etcd::Encode(change, auth_revision());
        ApplyToAll({{.kind = Command::Kind::kEtcd, .operations = command}});
      }
    }
  }

  void Step() {
    DrawCommands();
    const LogEntry entry = log_.Group(commands_, random_.Below(100'000));
    entries_.push_back(entry);
    std::optional<std::vector<Outcome>> agreed;
    for (auto& node : nodes_) {
      const std::vector<Outcome> outcomes = node->Apply(entry);
      ASSERT_EQ(outcomes, agreed.value_or(outcomes));
      agreed = outcomes;
      ASSERT_EQ(node->machine().state().checksum, nodes_[0]->machine().state().checksum);
      if (random_.OneIn(60)) {
        node->Crash(entries_, random_);
        ASSERT_EQ(node->machine().state(), [&] {
          ReplicaState state = nodes_[0]->machine().state();
          state.min_log_segment = node->machine().state().min_log_segment;
          return state;
        }());
      }
    }
    for (std::size_t i = 0; i < commands_.size(); ++i) {
      if (commands_[i].kind == Command::Kind::kOpenSession &&
          (*agreed)[i].code == Outcome::Code::kApplied) {
        sessions_.push_back((*agreed)[i].revision);
      }
    }
  }

  void CheckContents() {
    const auto content = nodes_[0]->Content();
    EXPECT_FALSE(content.empty());
    for (auto& node : nodes_) {
      EXPECT_EQ(node->Content(), content);
    }
  }

 private:
  void ApplyToAll(const std::vector<Command>& commands) {
    entries_.push_back(log_.Group(commands));
    for (auto& node : nodes_) {
      node->Apply(entries_.back());
    }
  }
  std::uint64_t auth_revision() { return nodes_[0]->machine().state().etcd.auth_revision; }

  std::string Key() { return "key" + std::to_string(random_.Below(30)); }

  // Views of commands point into texts_.
  std::string_view Keep(std::string text) { return texts_.emplace_back(std::move(text)); }

  void DrawCommands() {
    commands_.clear();
    texts_.clear();
    for (std::uint64_t count = 1 + random_.Below(5); count > 0; --count) {
      commands_.push_back(DrawCommand());
      if (random_.OneIn(10)) {
        commands_.push_back(commands_.back());
      }
    }
  }

  Command DrawCommand() {
    if (auth_revision() != 0 && random_.OneIn(30)) {
      const std::string_view name = Keep("user" + std::to_string(random_.Next()));
      const etcd::ChangeAuth change{
          .kind = etcd::ChangeAuth::Kind::kAddUser, .name = name, .text = "hash"};
      return {.kind = Command::Kind::kEtcd,
              .operations = Keep(etcd::Encode(change, auth_revision()))};
    }
    Command command = DrawPlainCommand();
    if (auth_revision() != 0 && !random_.OneIn(10)) {
      command.author = {.user = random_.OneIn(3) ? "ann" : "bob",
                        .auth_revision = auth_revision() - (random_.OneIn(10) ? 1 : 0)};
    }
    return command;
  }

  Command DrawPlainCommand() {
    if (random_.OneIn(20)) {
      return {.kind = Command::Kind::kOpenSession};
    }
    if (random_.OneIn(60) && !sessions_.empty()) {
      return {.kind = Command::Kind::kCloseSession, .tag = {AnySession(), 0}};
    }
    RequestTag tag;
    if (random_.OneIn(2) && !sessions_.empty()) {
      tag = {AnySession(), 1 + random_.Below(40)};
    }
    std::string operations;
    if (random_.OneIn(20)) {
      const std::string lower = Key();
      EncodeRangeDelete(operations, lower, std::max(lower, Key()));
      return {.kind = Command::Kind::kDeleteRange,
              .tag = tag,
              .operations = Keep(std::move(operations))};
    }
    for (std::uint64_t count = 1 + random_.Below(4); count > 0; --count) {
      if (random_.OneIn(4)) {
        EncodeDelete(operations, Key());
      } else {
        EncodePut(operations, Key(), std::string(random_.Below(60), 'v'));
      }
    }
    Condition condition;
    condition.kind = static_cast<Condition::Kind>(random_.Below(4));
    condition.key = Keep(Key());
    if (condition.kind == Condition::Kind::kValue) {
      condition.value = Keep(std::string(random_.Below(60), 'v'));
    }
    return WriteOf(Keep(std::move(operations)), tag, condition);
  }

  std::uint64_t AnySession() { return sessions_[random_.Below(sessions_.size())]; }

  Random random_;
  LogWriter log_;
  std::vector<std::unique_ptr<Replayer>> nodes_;
  std::vector<LogEntry> entries_;
  std::vector<Command> commands_;
  std::deque<std::string> texts_;
  std::vector<std::uint64_t> sessions_;
};

TEST(StateMachineModelTest, NodesThatApplyTheSameLogAgreeThroughCrashes) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    StateMachineModel model(seed);
    for (int step = 0; step < 400 && !testing::Test::HasFatalFailure(); ++step) {
      model.Step();
    }
    model.CheckContents();
  }
}

}  // namespace

}  // namespace firn::state_machine_test
