// SPDX-License-Identifier: Apache-2.0
#include "replica/state_machine.h"

#include <gtest/gtest.h>

#include <sstream>

#include "base/coding.h"
#include "golden/golden.h"
#include "replica/state_machine_testing.h"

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

TEST_F(StateMachineTest, SessionRequestsMayArriveOutOfOrder) {
  const std::uint64_t session = OpenSession();
  const std::string a = PutOf("k", "a");
  EXPECT_EQ(ApplyOne(WriteOf(a, {session, 7})).code, Outcome::Code::kApplied);
  const Outcome late = ApplyOne(WriteOf(a, {session, 3}));
  EXPECT_EQ(late.code, Outcome::Code::kApplied);
  EXPECT_EQ(ApplyOne(WriteOf(a, {session, 3})), late);
  ApplyOne(WriteOf(a, {session, 7 + SessionTable::kResultsMax}));
  EXPECT_EQ(ApplyOne(WriteOf(a, {session, 4})).code, Outcome::Code::kForgotten);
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
    cut.data.resize(size);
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
    std::string operations;
    for (std::uint64_t count = 1 + random_.Below(4); count > 0; --count) {
      if (random_.OneIn(4)) {
        EncodeDelete(operations, Key());
      } else {
        EncodePut(operations, Key(), std::string(random_.Below(60), 'v'));
      }
    }
    RequestTag tag;
    if (random_.OneIn(2) && !sessions_.empty()) {
      tag = {AnySession(), 1 + random_.Below(40)};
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

TEST(ReplicaStateFormat, RoundTripsAndRejectsMalformedInput) {
  const std::string bytes = Encode(kInitial);
  EXPECT_EQ(DecodeReplicaState(bytes).value(), kInitial);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(DecodeReplicaState(bytes.substr(0, size))) << size;
  }
  EXPECT_FALSE(DecodeReplicaState(bytes + "x"));
  std::string newer = bytes;
  newer[0] = 6;
  EXPECT_EQ(DecodeReplicaState(newer).error().code, ErrorCode::kUnsupported);
}

std::vector<NodeId> NodesOf(const std::string& list) {
  std::vector<NodeId> nodes;
  std::istringstream numbers(list);
  for (std::string number; std::getline(numbers, number, ',');) {
    nodes.push_back({std::stoull(number)});
  }
  return nodes;
}

std::string StateOf(const golden::Command& command) {
  const auto number = [&](const char* name) { return std::stoull(command.Get(name)); };
  ReplicaState state{.index = {number("index")},
                     .term = {number("term")},
                     .membership = {.voters = NodesOf(command.Get("voters")),
                                    .learners = NodesOf(command.Get("learners")),
                                    .outgoing_voters = NodesOf(command.Get("outgoing")),
                                    .leaves_automatically = command.named.contains("outgoing")},
                     .members = {},
                     .largest_node = {number("largest")},
                     .clock_ms = number("clock_ms"),
                     .checksum = number("checksum"),
                     .min_log_segment = {number("min_log_segment")}};
  for (const std::string& line : command.input) {
    NodeId node;
    Member member;
    std::istringstream(line) >> node.value >> member.directory >> member.peer_address >>
        member.client_address;
    state.members[node] = member;
  }
  return golden::HexDump(Encode(state));
}

// The outcomes and checksum after applying one entry, whose data is the input.
std::string ChecksumOf(const golden::Command& command) {
  LogEntry entry{.term = {std::stoull(command.Get("term"))},
                 .index = {std::stoull(command.Get("index"))},
                 .kind = EntryKind::kData,
                 .data = {}};
  for (const std::string& line : command.input) {
    std::istringstream bytes(line);
    for (unsigned byte = 0; bytes >> std::hex >> byte;) {
      entry.data.push_back(static_cast<char>(byte));
    }
  }
  Replayer replica;
  std::string text;
  for (const Outcome& outcome : replica.Apply(entry)) {
    text += "outcome code=" + std::to_string(static_cast<int>(outcome.code)) +
            " revision=" + std::to_string(outcome.revision) + "\n";
  }
  std::string checksum;
  PutLittle(checksum, replica.machine().state().checksum);
  return text + golden::HexDump(checksum);
}

// The rows of a session that is opened and used once.
std::string RowsOf(const golden::Command& command) {
  const auto number = [&](const char* name) { return std::stoull(command.Get(name)); };
  TestEngine engine;
  engine.Open(ReplicaOptions()).value();
  SessionTable table(engine.engine());
  std::string operations;
  const std::string owner = command.Get("owner");
  std::uint64_t count =
      table.Open(number("id"), {.user = owner, .now_ms = number("opened_ms")}, operations);
  count += table.Remember(
      {.session = number("id"), .sequence = number("sequence")},
      {.code = static_cast<Outcome::Code>(number("code")), .revision = number("revision")},
      {.user = owner, .now_ms = number("now_ms")}, operations);
  std::string text;
  VisitOperations(operations, [&](const BatchOperation& put) -> Result<void> {
    text += "key\n" + golden::HexDump(put.key) + "value\n" + golden::HexDump(put.value);
    --count;
    return {};
  }).value();
  EXPECT_EQ(count, 0u);
  return text;
}

// The worked examples of docs/format/replica-state.md.
TEST(ReplicaStateFormat, MatchesTheDocumentation) {
  golden::RunFile(FIRN_SOURCE_ROOT "/docs/format/replica-state.md",
                  [](const golden::Command& command) {
                    if (command.name == "checksum") {
                      return ChecksumOf(command);
                    }
                    return command.name == "session" ? RowsOf(command) : StateOf(command);
                  });
}

// --- etcd commands.

etcd::Txn PutTxn(std::string_view key, std::string_view value) {
  etcd::Txn txn;
  txn.success = {{etcd::Put{.key = key, .value = value}}};
  return txn;
}

class EtcdCommands : public StateMachineTest {
 protected:
  etcd::TxnResult Run(const etcd::Command& command) {
    const std::string bytes = etcd::Encode(command);
    const Outcome outcome = ApplyOne({.kind = Command::Kind::kEtcd, .operations = bytes});
    return etcd::DecodeResult(outcome.details).value();
  }
  // The key's value at a retained revision; "-" if it was absent.
  std::string In(std::string_view key, std::uint64_t revision) {
    const TracedRead row = replica_.engine().Get(etcd::HistoryRowName(revision), {}).value();
    const std::optional<Snapshot> past = replica_.engine().SnapshotAt(row.sequence);
    if (!row.value || !past) {
      return "gone";
    }
    const TracedRead state =
        replica_.engine().Get(etcd::KeyRowName(key), {.snapshot = &*past}).value();
    return state.value ? std::string(etcd::DecodeKeyRow(*state.value).value().value) : "-";
  }
};

TEST_F(EtcdCommands, SeeEarlierCommandsInTheirEntry) {
  etcd::Txn second;
  second.compares = {{.keys = {.key = "a"},
                      .target = etcd::Compare::Target::kValue,
                      .relation = etcd::Compare::Relation::kEqual,
                      .number = 0,
                      .value = "1"}};
  second.success = {{etcd::Delete{.keys = {.key = "a", .end = "c"}}}};
  const std::string one = etcd::Encode(etcd::Command(PutTxn("a", "1")));
  const std::string two = etcd::Encode(etcd::Command(PutTxn("b", "2")));
  const std::string three = etcd::Encode(etcd::Command(second));
  const std::string other = PutOf("a", "of firn.v1");
  const std::vector<Outcome> outcomes =
      replica_.Apply(log_.Group({{.kind = Command::Kind::kEtcd, .operations = one},
                                 WriteOf(other),
                                 {.kind = Command::Kind::kEtcd, .operations = two},
                                 {.kind = Command::Kind::kEtcd, .operations = three}}));
  const etcd::TxnResult result = etcd::DecodeResult(outcomes.at(3).details).value();
  EXPECT_EQ(result.revision, 4u);
  EXPECT_EQ(result.operations.at(0).deleted, 2u);
  EXPECT_EQ(Get("a"), "of firn.v1") << "they have a keyspace of their own";
  EXPECT_EQ(In("a", 2), "1");
  EXPECT_EQ(In("b", 2), "-");
  EXPECT_EQ(In("b", 3), "2");
  EXPECT_EQ(In("a", 4), "-");
}

TEST_F(EtcdCommands, KeepUncompactedRevisionsAcrossCrashes) {
  Random random(7);
  std::vector<LogEntry> log;
  auto run = [&](const etcd::Command& command) {
    const std::string bytes = etcd::Encode(command);
    log.push_back(log_.Group({{.kind = Command::Kind::kEtcd, .operations = bytes}}));
    return etcd::DecodeResult(replica_.Apply(log.back()).at(0).details).value();
  };
  std::map<std::uint64_t, std::string> values;  // Values of "key", by revision.
  std::uint64_t compacted = 0;
  for (std::uint64_t i = 0; i < 3'000; ++i) {
    const std::string value = std::to_string(i) + std::string(random.Below(100), 'v');
    values[run(PutTxn("key", value)).revision] = value;
    if (random.OneIn(200)) {
      compacted = values.rbegin()->first - random.Below(std::min<std::uint64_t>(i, 50) + 1);
      run(etcd::Compact{.revision = static_cast<std::int64_t>(compacted)});
    }
    if (random.OneIn(300)) {
      replica_.Crash(log, random);
    }
    if (random.OneIn(20)) {
      const auto at =
          std::next(values.begin(), static_cast<std::ptrdiff_t>(random.Below(values.size())));
      if (at->first >= compacted) {
        ASSERT_EQ(In("key", at->first), at->second) << at->first;
      }
    }
  }
  EXPECT_EQ(replica_.machine().state().etcd.revision, 3'001u);
}

// History that log replay needs must survive an etcd compaction that is not flushed yet.
TEST_F(EtcdCommands, ReplayAfterHistoryAndTableCompactions) {
  Random random(7);
  std::vector<LogEntry> log;
  const auto run = [&](const etcd::Command& command) {
    const std::string bytes = etcd::Encode(command);
    log.push_back(log_.Group({{.kind = Command::Kind::kEtcd, .operations = bytes}}));
    replica_.Apply(log.back());
  };
  for (int i = 0; i < 40; ++i) {
    run(PutTxn("key", std::to_string(i)));
  }
  replica_.engine().Flush().value();
  run(etcd::Compact{.revision = 10});
  run(etcd::Compact{.revision = 30});
  replica_.engine().CompactLevel(0).value();
  replica_.Crash(log, random);
  EXPECT_EQ(replica_.machine().state().etcd.compacted, 30);
  EXPECT_EQ(In("key", 30), "28");
  replica_.engine().Flush().value();  // Now the history may be dropped.
  replica_.engine().CompactRange({}).value();
  EXPECT_FALSE(replica_.engine().Get(etcd::HistoryRowName(29), {}).value().value);
  EXPECT_EQ(In("key", 30), "28");
}

}  // namespace
}  // namespace firn::state_machine_test
