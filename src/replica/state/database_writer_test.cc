// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "limits/limit_testing.h"
#include "replica/consistency_checker.h"
#include "replica/state/change_reader.h"
#include "replica/state/needed_rows.h"
#include "replica/state/recent_changes.h"
#include "replica/state/state_machine_testing.h"
#include "replica/state/store_view.h"
#include "replica/types/commit_list.h"

namespace firn {
namespace {

using namespace std::chrono_literals;

class DatabaseWriterTest : public testing::Test {
 protected:
  using enum Outcome::Code;
  using enum Mutation::Kind;
  using Loss = ChangePage::Loss;

  static constexpr Span kAll{.is_range = true};
  static Span Key(std::string_view key) { return Span::Key(kDefaultKeyspace, key); }
  static Mutation Expiring(Mutation mutation, std::chrono::milliseconds lifetime) {
    mutation.expiry = Mutation::Expiry::kAfter;
    mutation.time = lifetime;
    return mutation;
  }

  std::string_view Keep(std::string bytes) { return bytes_.emplace_back(std::move(bytes)); }
  Command CommitOf(const CommitCommand& commit, RequestTag tag = {}) {
    return {.kind = Command::Kind::kCommit, .tag = tag, .operations = Keep(Encode(commit))};
  }
  std::vector<Outcome> ApplyGroup(const std::vector<Command>& commands) {
    GroupBuilder group({.proposed_at = LeaderTime{}, .time = time_});
    for (const Command& command : commands) {
      group.Add(command);
    }
    log_.push_back({.term = {1},
                    .index = replica_.machine().state().index.Next(),
                    .kind = EntryKind::kData,
                    .data = group.Take()});
    return replica_.Apply(log_.back());
  }
  Outcome::Code Apply(const Command& command) { return ApplyGroup({command}).at(0).code; }
  Outcome::Code Commit(const CommitCommand& commit) { return Apply(CommitOf(commit)); }
  void Mutate(std::vector<Mutation> mutations) {
    EXPECT_EQ(Commit({.mutations = std::move(mutations)}), kApplied);
  }
  Outcome::Code Manage(const KeyspaceCommand& command) {
    return Apply({.kind = Command::Kind::kKeyspace, .operations = Keep(Encode(command))});
  }
  void KeepChanges(std::chrono::milliseconds time) {
    Manage({.kind = KeyspaceCommand::Kind::kKeepChanges, .keep_changes_for = time});
  }
  void PassTime(std::chrono::milliseconds time) {
    time_.floor = time_.now += time;
    Mutate({});
  }

  StoreView View(UnixTime now = {}) {
    return StoreView(replica_.machine().shared_engine(), now, {},
                     replica_.machine().recent_changes());
  }
  static std::string Content(const StoreView& view, const Span& span = kAll, bool reverse = false) {
    std::string text;
    for (SpanCursor rows = view.Scan(span, {.reverse = reverse}); rows.valid(); rows.Next()) {
      text.append(rows.key()).append("=").append(rows.value()).append(" ");
    }
    return text;
  }
  CommitCommand ReadOf(const Span& span) {
    const StoreView view = View();
    const auto count = static_cast<std::uint64_t>(std::ranges::count(Content(view, span), '='));
    return {.read_time = view.time(), .checks = {{span, count, view.revision()}}};
  }
  // Lists the keys, with a full stop after each commit.
  std::string Follow(ChangeQuery query, Loss loss = Loss::kNone) {
    std::string text;
    ChangePage page;
    do {
      page = ReadChanges(View(), query, [&](const FoundChange& change) {
               text.append(change.mutation.span.start).append(change.ends_commit ? "." : "");
             }).value();
      query.after = page.revision;
    } while (page.has_more);
    EXPECT_EQ(page.loss, loss);
    return text;
  }

  Mutation RandomMutation(Random& random) {
    Mutation mutation{static_cast<Mutation::Kind>(random.Below(4)), RandomSpan(random)};
    if (mutation.kind != kDelete) {
      mutation.span = Key(mutation.span.start);
      mutation.value = Keep(std::string(random.Below(3) == 0 ? 400 : 1, '1'));
    }
    return random.Below(2) == 0 ? mutation : Expiring(mutation, 1s * (1 + random.Below(20)));
  }
  Span RandomSpan(Random& random) {
    const auto first = static_cast<char>('a' + random.Below(12));
    const std::string_view start = Keep({first});
    return random.Below(3) > 0 ? Key(start)
                               : Span::Range(0, start, Keep({static_cast<char>(first + 3)}));
  }

  Replayer replica_;
  ClusterTime time_{.now = 1000h, .floor = 1000h};  // Decades before the local clock.
  std::vector<LogEntry> log_;
  std::deque<std::string> bytes_;
};

class CommitListTest : public DatabaseWriterTest {
 protected:
  // A commit without checks and mutations is left out.
  Command ListOf(const std::vector<CommitCommand>& commits, RequestTag tag = {}) {
    std::string list;
    for (const CommitCommand& commit : commits) {
      AppendListedCommit(list, commit == CommitCommand{} ? "" : Encode(commit));
    }
    return {.kind = Command::Kind::kCommitList, .tag = tag, .operations = Keep(list)};
  }
  static CommitCommand AddTo(std::string_view key) {
    return {.mutations = {{kAdd, Key(key), "1"}}};
  }
  std::uint64_t OpenSession() {
    return ApplyGroup({{.kind = Command::Kind::kOpenSession}}).at(0).revision;
  }
};

TEST_F(CommitListTest, EachCommitHasItsOwnOutcomeAndItsOwnChanges) {
  KeepChanges(1h);
  const std::uint64_t before = View().revision();
  CommitCommand outdated = ReadOf(Key("a"));
  outdated.mutations = AddTo("x").mutations;
  const CommitCommand dropped{.keyspaces = {{1, "gone"}}, .mutations = {{kPut, Span::Key(1, "k")}}};
  const CommitCommand pair{.mutations = {{kPut, Key("b"), "2"}, {kPut, Key("c"), "3"}}};
  const Outcome list = ApplyGroup({ListOf({AddTo("a"), outdated, {}, dropped, pair})}).at(0);
  const std::vector<Outcome> outcomes = OutcomesOfCommits(list).value();
  EXPECT_TRUE(std::ranges::equal(
      outcomes, std::array{kApplied, kConditionFailed, kNotRun, kNoKeyspace, kApplied}, {},
      &Outcome::code));
  EXPECT_EQ(Content(View()), "a=1 b=2 c=3 ");
  EXPECT_EQ(outcomes.front().revision, View().Scan(Key("a"), {}).revision());
  EXPECT_EQ(outcomes.back().revision, View().Scan(Key("c"), {}).revision());
  EXPECT_EQ(Follow({.after = before}), "a.bc.");
}

TEST_F(CommitListTest, ARepetitionGetsTheFirstOutcomesWhateverItLeavesOut) {
  const RequestTag tag{OpenSession(), 1};
  const Command repeated = ListOf({{}, AddTo("b")}, tag);
  const std::vector<Outcome> first = ApplyGroup({ListOf({AddTo("a"), {}}, tag), repeated});
  EXPECT_EQ(first.at(1), first.at(0)) << "in the same entry";
  EXPECT_EQ(ApplyGroup({repeated}).at(0), first.at(0)) << "from the session's row";
  EXPECT_EQ(ApplyGroup({CommitOf(AddTo("b"), tag)}).at(0), first.at(0));
  EXPECT_EQ(Content(View()), "a=1 ");
}

TEST_F(CommitListTest, SimilarCommitsTakeFewBytesOfTheSession) {
  KeepChanges(1h);
  const Outcome list = ApplyGroup({ListOf(std::vector(kListedCommitsMax, AddTo("a")))}).at(0);
  EXPECT_EQ(OutcomesOfCommits(list).value().size(), kListedCommitsMax);
  EXPECT_LT(list.details.size(), 16U);
  EXPECT_EQ(Content(View()), "a=1024 ");
}

// Otherwise a group of lists could take the revisions of the next entry.
TEST_F(CommitListTest, TheEstimateCoversTheRowsOfEachCommit) {
  KeepChanges(1h);
  for (const CommitCommand& commit : {AddTo("a"), ReadOf(Key("absent"))}) {
    const Command list = ListOf(std::vector(100, commit));
    const std::uint64_t first = FirstRevisionAfter(replica_.machine().state());
    EXPECT_LT(ApplyGroup({list}).at(0).revision - first, EstimateWrites(list).operations);
  }
}

TEST_F(CommitListTest, MalformedListsAndOutcomesAreRefused) {
  const std::string valid(ListOf({AddTo("a")}).operations);
  for (const std::string& list : {std::string(), valid.substr(0, valid.size() - 1), valid + "\1x",
                                  std::string(kListedCommitsMax + 1, '\0')}) {
    EXPECT_FALSE(CheckDatabaseCommand({.kind = Command::Kind::kCommitList, .operations = list}));
  }
  using namespace std::string_literals;
  for (const std::string& details :
       {""s, "\0\0\0"s, "\1\0"s, "\1\x0c\0"s, "\x81\x08\0\0"s, "\1\x0f\0"s, "\2\x80\0\1x"s}) {
    EXPECT_FALSE(OutcomesOfCommits({.code = kListed, .details = details}));
  }
}

class CheckedAddTest : public CommitListTest {
 protected:
  using Sums = std::vector<std::int64_t>;

  static Mutation Increment(std::string_view key, std::string_view number = "1") {
    return {kAdd, Key(key), number, {}, {}, Mutation::AddMode::kReturnsSum};
  }
  Outcome Run(std::vector<Mutation> mutations) {
    return ApplyGroup({CommitOf({.mutations = std::move(mutations)})}).at(0);
  }
  Sums SumsOf(std::vector<Mutation> mutations) {
    const Outcome outcome = Run(std::move(mutations));
    EXPECT_EQ(outcome.code, kApplied);
    return DecodeSums(outcome.details);
  }
};

TEST_F(CheckedAddTest, FailsItsWholeCommitAndNoOther) {
  Mutate({{kPut, Key("json"), "{}"}, {kPut, Key("max"), "9223372036854775807"}});
  const std::vector<CommitCommand> commits = {
      {.mutations = {Increment("a")}},
      {.mutations = {{kPut, Key("lost"), "x"}, Increment("a"), Increment("json")}},
      {.mutations = {Increment("max")}},
      {.mutations = {Increment("a", "-3"), Increment("max", "-1")}}};
  const std::vector<Outcome> outcomes =
      OutcomesOfCommits(ApplyGroup({ListOf(commits)}).at(0)).value();
  EXPECT_TRUE(std::ranges::equal(
      outcomes, std::array{kApplied, kNotAnInteger, kSumOverflows, kApplied}, {}, &Outcome::code));
  EXPECT_EQ(DecodeRefusedKey(outcomes.at(1).details), "json");
  EXPECT_EQ(DecodeSums(outcomes.at(3).details), (Sums{-2, INT64_MAX - 1}));
  EXPECT_EQ(Content(View()), "a=-2 json={} max=9223372036854775806 ");
}

TEST_F(CheckedAddTest, MeetsWhatItsCommitHasWrittenBefore) {
  for (const Mutation& repair :
       std::vector<Mutation>{{kPut, Key("k"), " +0\n"},
                             {kDelete, Key("k")},
                             {kDelete, Span::Range(0, "k", "l")},
                             {kPut, Key("k"), "x", Mutation::Expiry::kAt, 1ms}}) {
    Mutate({{kPut, Key("k"), "text"}});
    EXPECT_EQ(SumsOf({repair, Increment("k"), {kAppend, Key("k"), "0"}, Increment("k")}),
              (Sums{1, 11}));
  }
  EXPECT_EQ(SumsOf({{kDelete, Span::Range(0, "a", "k")}, Increment("k")}), Sums{12});
  const Mutation clear{kDelete, Span::Range(0, "k", "l")};
  EXPECT_EQ(SumsOf({Increment("l"), Increment("k"), clear, Increment("k"), Increment("j"), clear,
                    Increment("k"), Increment("l"), Increment("j")}),
            (Sums{1, 13, 1, 1, 1, 2, 2}));
  EXPECT_EQ(Run({{kAppend, Key("k"), "x"}, Increment("k"), {kDelete, Key("k")}}).code,
            kNotAnInteger);
}

TEST_F(CheckedAddTest, KeepsAnExpiryAndStartsAnewAfterIt) {
  Manage({.name = "s", .options = {.expire_after = 5s}});
  Mutation increment = Increment("k");
  increment.span.keyspace = 1;
  for (const std::int64_t sum : {1, 2, 3, 1}) {
    const Command commit = CommitOf({.keyspaces = {{1, "s"}}, .mutations = {increment}});
    EXPECT_EQ(DecodeSums(ApplyGroup({commit}).at(0).details), Sums{sum});
    PassTime(2s);
  }
}

TEST_F(CheckedAddTest, ARepetitionGetsTheFirstSumsAfterARestart) {
  const std::uint64_t session = OpenSession();
  const CommitCommand commit{.mutations = {Increment("a", "-9223372036854775808")}};
  const std::vector commands = {CommitOf(commit, {session, 1}),
                                ListOf({commit, {.mutations = {Increment("a")}}}, {session, 2})};
  const std::vector<Outcome> first = ApplyGroup(commands);
  EXPECT_EQ(DecodeSums(first.at(0).details), Sums{INT64_MIN});
  replica_.engine().Flush().value();
  Random random(1);
  replica_.Crash(log_, random);
  EXPECT_EQ(ApplyGroup(commands), first);
  EXPECT_EQ(Content(View()), "a=-9223372036854775807 ");
}

TEST_F(CheckedAddTest, AFollowerGetsAPutWhereItWouldMiscountTheAdd) {
  Mutate({Expiring({kPut, Key("k"), " +100\n"}, 1h)});
  ChangeQuery query{.after = View().revision(), .accepts_recent = true};
  Mutate({Increment("k"), Increment("k")});
  std::vector<Mutation> changes;
  ReadChanges(View(), query, [&](const FoundChange& change) {
    changes.push_back(change.mutation);
    changes.back().span = Key("k");
    changes.back().value = Keep(std::string(change.mutation.value));
  }).value();
  EXPECT_EQ(changes,
            (std::vector<Mutation>{{kPut, Key("k"), "101", Mutation::Expiry::kAt, time_.now + 1h},
                                   {kAdd, Key("k"), "1", Mutation::Expiry::kNever}}));
}

TEST_F(CheckedAddTest, AnUncheckedOneKeepsItsMeaningAndNeedsNoRow) {
  Mutate({{kPut, Key("a"), "100\n"}, {kAdd, Key("a"), "1"}});
  EXPECT_EQ(Content(View()), "a=1 ");
  NeededRows rows;
  rows.Add(ListOf({AddTo("a"), {.mutations = {Increment("b"), Increment("b")}}}));
  EXPECT_EQ(rows.names, std::vector<std::string>{"b"});
}

TEST_F(DatabaseWriterTest, ConditionsSeeTheRevisionsOfWritesBetweenOtherRows) {
  KeepChanges(1h);
  const std::uint64_t session = ApplyGroup({{.kind = Command::Kind::kOpenSession}}).at(0).revision;
  const std::uint64_t first = FirstRevisionAfter(replica_.machine().state());
  const auto put_if = [&](std::string_view key, std::uint64_t ordinal) {
    return WriteOf(Keep(PutOf("e", "1")), {},
                   {.kind = Condition::Kind::kRevision, .key = key, .revision = first + ordinal});
  };
  // Each command adds a row of changes, and each request of the session a result.
  const std::vector<Outcome> outcomes = ApplyGroup(
      {WriteOf(Keep(PutOf("a", "1") + PutOf("b", "1")), {session, 1}),
       CommitOf({.mutations = {{kPut, Key("c"), "1"}, {kPut, Key("d"), "1"}}}, {session, 2}),
       put_if("b", 1), put_if("d", 5), put_if("e", 10), put_if("e", 10)});
  EXPECT_EQ(outcomes.at(4), (Outcome{.code = kApplied, .revision = first + 12}));
  EXPECT_EQ(outcomes.at(5).code, kConditionFailed);
}

TEST_F(DatabaseWriterTest, RetriesFindTheirResultsAmongThoseOfOtherSessions) {
  const auto sessions = ApplyGroup(std::vector<Command>(2, {.kind = Command::Kind::kOpenSession}));
  std::vector<Command> sent;
  std::vector<Outcome> results;
  // Each group has six new requests, and then retries those of all groups so far.
  for (const std::uint64_t base : {0u, 3u, 1021u}) {
    for (const std::uint64_t sequence : {base + 2, base + 1, base + 3}) {
      for (const Outcome& session : sessions) {
        sent.push_back(
            CommitOf({.mutations = {{kAdd, Key("n"), "1"}}}, {session.revision, sequence}));
      }
    }
    std::vector<Command> group(sent.end() - 6, sent.end());
    group.insert(group.end(), sent.begin(), sent.end());
    const std::vector<Outcome> outcomes = ApplyGroup(group);
    results.insert(results.end(), outcomes.begin(), outcomes.begin() + 6);
    EXPECT_EQ(std::vector(outcomes.begin() + 6, outcomes.end()), results);
  }
  EXPECT_EQ(Content(View()), "n=18 ");
}

TEST_F(DatabaseWriterTest, AnyChangeOfWhatWasReadIsAConflict) {
  const std::vector<std::vector<Mutation>> changes = {{{kPut, Key("b"), "1"}},
                                                      {{kAdd, Key("b"), "0"}},
                                                      {{kDelete, Key("b")}},
                                                      {{kDelete, kAll}},
                                                      {{kDelete, Key("b")}, {kPut, Key("c"), "1"}}};
  for (const std::vector<Mutation>& change : changes) {
    for (const Span& span : {Key("b"), Span::Range(0, "a", "d")}) {
      Mutate({{kDelete, kAll}, {kPut, Key("b"), "1"}});
      const Command check = CommitOf(ReadOf(span));
      const auto outcomes = ApplyGroup({CommitOf({.mutations = {{kPut, Key("d"), "1"}}}), check,
                                        CommitOf({.mutations = change}), check});
      EXPECT_EQ(outcomes.at(1).code, kApplied);
      EXPECT_EQ(outcomes.at(3).code, kConditionFailed);
      replica_.engine().CompactRange({}).value();
      EXPECT_EQ(Apply(check), kConditionFailed);
    }
  }
}

TEST_F(DatabaseWriterTest, APhantomIsAConflictOnlyWhileItExists) {
  const CommitCommand read = ReadOf(kAll);
  Mutate({{kPut, Key("a"), "1"}});
  EXPECT_EQ(Commit(read), kConditionFailed);
  Mutate({{kDelete, Key("a")}});
  EXPECT_EQ(Commit(read), kApplied);
}

TEST_F(DatabaseWriterTest, OverlappingChecksHoldIfEachDoesAndReadAKeyOnce) {
  Random random(3);
  for (int round = 0; round < 300; ++round) {
    CommitCommand all;
    for (int i = 0; i < 6; ++i) {
      all.checks.push_back(ReadOf(random.Below(20) == 0 ? kAll : RandomSpan(random)).checks[0]);
    }
    Mutate({RandomMutation(random)});
    const auto holds = [&](const ReadCheck& check) {
      return Commit({.checks = {check}}) == kApplied;
    };
    ASSERT_EQ(Commit(all) == kApplied, std::ranges::all_of(all.checks, holds)) << round;
  }
  const std::vector<ReadCheck> repeated(1000, ReadOf(Key("a")).checks[0]);
  const std::uint64_t gets = replica_.engine().GetStatistics().gets;
  EXPECT_EQ(Commit({.checks = repeated}), kApplied);
  EXPECT_EQ(replica_.engine().GetStatistics().gets, gets + 1);
}

TEST_F(DatabaseWriterTest, AResentCommitGetsItsFirstResult) {
  const std::uint64_t session = ApplyGroup({{.kind = Command::Kind::kOpenSession}}).at(0).revision;
  CommitCommand commit = ReadOf(Key("n"));
  commit.mutations = {{kAdd, Key("n"), "5"}};
  const Command command = CommitOf(commit, {session, 1});
  const std::vector<Outcome> outcomes = ApplyGroup({command, command});
  EXPECT_EQ(outcomes.at(1), outcomes.at(0));
  EXPECT_EQ(ApplyGroup({command}).at(0), outcomes.at(0));
  EXPECT_EQ(Content(View()), "n=5 ");
}

TEST_F(DatabaseWriterTest, AConditionSeesTheOperandsAndExpiriesOfItsGroup) {
  Mutate({{kPut, Key("n"), "1"}, {kPut, Key("old"), "1"}});
  const std::string put = PutOf("x", "1");
  for (const Outcome& outcome :
       ApplyGroup({CommitOf({.mutations = {{kAdd, Key("n"), "2"},
                                           {kAppend, Key("n"), "0"},
                                           {kPut, Key("old"), "2", Mutation::Expiry::kAt, 1ms}}}),
                   WriteOf(put, {}, {.kind = Condition::Kind::kValue, .key = "n", .value = "30"}),
                   WriteOf(put, {}, {.kind = Condition::Kind::kAbsent, .key = "old"})})) {
    EXPECT_EQ(outcome.code, kApplied);
  }
}

TEST_F(DatabaseWriterTest, TheFirstTimeIsItsOwnFloor) {
  time_.floor = {};
  Mutate({});
  EXPECT_EQ(replica_.machine().state().time_floor, time_.now);
}

TEST_F(DatabaseWriterTest, AViewKeepsItsKeysAfterTheyExpire) {
  Mutate({Expiring({kPut, Key("a"), "1"}, 5s), Expiring({kAdd, Key("b"), "2"}, 5s)});
  const CommitCommand read = ReadOf(kAll);
  const StoreView view = View();
  PassTime(5s);
  replica_.engine().CompactRange({}).value();
  EXPECT_EQ(Content(view), "a=1 b=2 ");
  EXPECT_EQ(view.Get(0, "b")->trace.expires, time_.now);
  EXPECT_EQ(Content(View()), "");
  EXPECT_EQ(Commit(read), kConditionFailed);
}

TEST_F(DatabaseWriterTest, AViewCatchesUpOnlyToTheNextWrite) {
  Mutate({Expiring({kPut, Key("a"), "1"}, 1s), Expiring({kPut, Key("b"), "1"}, 5s)});
  const StoreView view = View(time_.now + 10s);
  EXPECT_FALSE(view.MustReadAgain(view.time()));
  EXPECT_EQ(Content(view), "a=1 b=1 ");
  EXPECT_TRUE(view.MustReadAgain(view.time()));
  time_.now += 2s;
  Mutate({{kPut, Key("b"), "renewed"}});
  PassTime(8s);
  view.CatchUpWithLog();
  EXPECT_EQ(Content(view), "b=1 ");
  EXPECT_FALSE(view.MustReadAgain(view.time()));
}

TEST_F(DatabaseWriterTest, AKeyThatReturnsWithTheTimeHidesNoDelete) {
  Mutate({Expiring({kPut, Key("a"), "1"}, 1h), {kPut, Key("b"), "1"}});
  time_.now += 2h;
  Mutate({});
  const CommitCommand read = ReadOf(kAll);
  replica_.engine().CompactRange({}).value();
  time_.now -= 2h;
  Mutate({{kDelete, Key("b")}});
  EXPECT_EQ(Content(View()), "a=1 ");
  EXPECT_EQ(Commit(read), kConditionFailed);
}

TEST_F(DatabaseWriterTest, ClientsGiveAndGetTheWallClocksTimes) {
  time_.record = {.confirmed = time_.now, .offset = 5h};
  const UnixTime wall = time_.now + 5h;
  Mutate({{.span = Key("a"), .value = "1", .expiry = Mutation::Expiry::kAt, .time = wall + 1h},
          {.span = Key("b"), .value = "1", .expiry = Mutation::Expiry::kAt, .time = UnixTime{1}}});
  EXPECT_EQ(Content(View()), "a=1 ");
  EXPECT_EQ(WallTimeOf(View().Get(0, "a")->trace.expires, View().wall_offset()), wall + 1h);
  EXPECT_EQ(Commit({.read_time = wall}), kApplied);
  EXPECT_EQ(Commit({.read_time = wall + 1s}), kConditionFailed);
  EXPECT_EQ(DecodeReplicaState(Encode(replica_.machine().state()))->time_record, time_.record);
  PassTime(1h);
  EXPECT_EQ(Content(View()), "");
}

TEST_F(DatabaseWriterTest, KeyspacesAreOutOfReachOfTheDefaultOne) {
  const std::string marked = StoredKeyOf(1, "k");
  EXPECT_EQ(Apply(WriteOf(PutOf(marked, "1"))), kApplied);
  EXPECT_EQ(Content(View()), marked + "=1 ");
  EXPECT_EQ(Manage({.name = "users"}), Outcome::Code::kKeysUnderMark);
  Mutate({{kDelete, kAll}, {kPut, Key("a"), "1"}, {kPut, Key("\xff\xf2"), "2"}});
  EXPECT_EQ(Manage({.name = "users"}), kApplied);
  const CommitCommand read = ReadOf(kAll);
  Commit({.keyspaces = {{1, "users"}}, .mutations = {{kPut, Span::Key(1, "k"), "3"}}});
  EXPECT_EQ(Commit(read), kApplied);
  EXPECT_EQ(Content(View(), kAll, true), "\xff\xf2=2 a=1 ");
  EXPECT_FALSE(View().Get(0, marked));
  EXPECT_EQ(Apply(WriteOf(PutOf(marked, "1"))), kReservedKey);
  EXPECT_EQ(Commit({.checks = {{Key(marked)}}}), kReservedKey);
  std::string everything;
  EncodeRangeDelete(everything, "", kReservedPrefix);
  Apply({.kind = Command::Kind::kDeleteRange, .operations = everything});
  EXPECT_EQ(Content(View()), "");
  EXPECT_EQ(View().Get(1, "k")->value, "3");
}

TEST_F(DatabaseWriterTest, OnlyAValueOfItsGroupPreventsTheFirstKeyspace) {
  const Command create{.kind = Command::Kind::kKeyspace,
                       .operations = Keep(Encode(KeyspaceCommand{.name = "users"}))};
  const std::vector<Outcome> outcomes =
      ApplyGroup({CommitOf({.mutations = {{kAdd, Key(kKeyspaceMark), "1"}}}), create,
                  CommitOf({.mutations = {{kDelete, kAll}}}), create});
  EXPECT_EQ(outcomes[1].code, Outcome::Code::kKeysUnderMark);
  EXPECT_EQ(outcomes[3].code, kApplied);
}

TEST_F(DatabaseWriterTest, ADroppedKeyspaceStaysDropped) {
  Manage({.name = "users", .options = {.expire_after = 5s}});
  const CommitCommand put{.keyspaces = {{1, "users"}},
                          .mutations = {{kPut, Span::Key(1, ""), "1"}}};
  EXPECT_EQ(Commit(put), kApplied);
  EXPECT_EQ(View().Get(1, "")->trace.expires, time_.now + 5s);
  const KeyspaceCommand drop{.kind = KeyspaceCommand::Kind::kDrop, .name = "users", .number = 1};
  EXPECT_EQ(Manage(drop), kApplied);
  Manage({.name = "users"});
  EXPECT_EQ(Commit(put), kNoKeyspace);
  EXPECT_EQ(Manage(drop), kNoKeyspace);
  EXPECT_FALSE(View().Get(1, "")->value);
  EXPECT_EQ(View().ListKeyspaces()->at(0).row, KeyspaceRow{.number = 2});
}

TEST_F(DatabaseWriterTest, KeyspacesAreLimitedAndCostACommitNoRead) {
  const ExpectedLimit limit(Limit::kKeyspaces);
  for (int count = 0; count < 100'000;) {
    std::vector<Command> commands(10'000, {.kind = Command::Kind::kKeyspace});
    for (Command& command : commands) {
      command.operations = Keep(Encode(KeyspaceCommand{.name = std::to_string(++count)}));
    }
    ASSERT_EQ(ApplyGroup(commands).back().code, kApplied);
  }
  replica_.engine().Flush().value();
  Random random(1);
  replica_.Crash(log_, random);
  const std::uint64_t gets = replica_.engine().GetStatistics().gets;
  EXPECT_EQ(Manage({.name = "more"}), kTooManyKeyspaces);
  Manage({.kind = KeyspaceCommand::Kind::kDrop, .name = "7", .number = 7});
  EXPECT_EQ(Manage({.name = "more"}), kApplied);
  EXPECT_EQ(Commit({.keyspaces = {{8, "8"}, {100'001, "more"}}}), kApplied);
  EXPECT_EQ(replica_.engine().GetStatistics().gets, gets);
}

TEST_F(DatabaseWriterTest, AppendsStopAtTheLimitWithoutReadingEachTime) {
  const std::string part(1000, 'x');
  const CommitCommand append{.value_bytes_max = 100'000,
                             .mutations = {{kAppend, Key("log"), part}}};
  const std::uint64_t gets = replica_.engine().GetStatistics().gets;
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(Commit(append), kApplied);
  }
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(Commit(append), kValueTooLarge);
  }
  EXPECT_LE(replica_.engine().GetStatistics().gets - gets, 3u);
  EXPECT_EQ(Commit({.value_bytes_max = 1000, .mutations = {{kDelete, kAll}, append.mutations[0]}}),
            kApplied);
  EXPECT_EQ(Commit(append), kApplied);
}

TEST_F(DatabaseWriterTest, AKeyWithManyAppendsIsNotReadOnAnEventLoop) {
  Mutate({{kPut, Key("log"), std::string(1000, 'x')}});
  Mutate(std::vector<Mutation>(20'000, {kAppend, Key("log"), "twenty bytes of text"}));
  EXPECT_FALSE(replica_.engine().GetInMemory("log").value());
  EXPECT_EQ(View().Get(0, "log")->value->size(), 401'000u);
}

TEST_F(DatabaseWriterTest, AFollowerGetsEachChangeOnceWhateverItsPages) {
  KeepChanges(1h);
  const std::uint64_t start = View().revision();
  const std::string large(70'000, 'x');
  Mutate({{kPut, Key("a"), large}, {kPut, Key("b"), large}, {kAdd, Key("c"), "1"}});
  Apply(WriteOf(EncodeTimeMark()));
  Apply(WriteOf(PutOf("d", "1")));
  Mutate({{kDelete, Span::Range(0, "a", "z")}});
  for (const std::size_t count : {1u, 2u, 100u}) {
    EXPECT_EQ(Follow({.after = start, .count_max = count}), "abc.d.a.");
    EXPECT_EQ(Follow({.after = start, .span = Key("b"), .count_max = count}), "b.b.");
  }
}

TEST_F(DatabaseWriterTest, AFollowerStartsAtZeroIfTheFeedBeganWithoutKeys) {
  Mutate({{kPut, Key("deleted"), "1"}});
  const std::uint64_t copied = View().revision();
  Mutate({{kDelete, kAll}});
  KeepChanges(1h);
  Mutate({{kPut, Key("a"), "1"}});
  EXPECT_EQ(Follow({}), "a.");
  Follow({.after = copied}, Loss::kMissed);
  PassTime(1h);
  Follow({}, Loss::kMissed);
}

TEST_F(DatabaseWriterTest, AKeyEarlierInTheGroupPrecedesTheFeed) {
  const KeyspaceCommand keep{.kind = KeyspaceCommand::Kind::kKeepChanges, .keep_changes_for = 1h};
  ApplyGroup({CommitOf({.mutations = {{kPut, Key("a"), "1"}}}),
              {.kind = Command::Kind::kKeyspace, .operations = Keep(Encode(keep))}});
  Follow({}, Loss::kMissed);
}

TEST_F(DatabaseWriterTest, AFollowerLearnsOfEveryGap) {
  Mutate({{kPut, Key("old"), "1"}});
  Follow({}, Loss::kNotKept);
  KeepChanges(1h);
  Follow({}, Loss::kMissed);
  const std::uint64_t start = View().revision();
  Follow({.after = start + 1}, Loss::kFuture);
  Mutate({{kPut, Key("a"), "1"}});
  KeepChanges(1s);
  Mutate({{kPut, Key("b"), "1"}});
  const std::uint64_t current = View().revision();
  PassTime(1s);
  EXPECT_EQ(Follow({.after = start}, Loss::kMissed), "a.");
  Mutate({{kPut, Key("c"), "1"}});
  EXPECT_EQ(Follow({.after = start}, Loss::kMissed), "a.");
  EXPECT_EQ(Follow({.after = current}), "c.");
  ReplicaState restored = replica_.machine().state();
  restored.index.value += 1000;
  replica_.machine().StartNewHistory(restored).value();
  Follow({.after = current + (100 << kOrdinalBits)}, Loss::kMissed);
  Follow({.after = View().revision()});
}

TEST_F(DatabaseWriterTest, AFollowerStartsAgainIfKeysReturnWithTheTime) {
  KeepChanges(1h);
  time_.now += 2h;
  Mutate({});
  const std::uint64_t copied = View().revision();
  time_.now -= 2h;
  Mutate({});
  Follow({.after = copied}, Loss::kMissed);
  Follow({.after = View().revision()});
}

TEST_F(DatabaseWriterTest, DisagreeingClocksKeepChangesAtMostTwiceAsLong) {
  KeepChanges(1h);
  const std::uint64_t start = View().revision();
  time_.uncertainty = 1000h;
  Mutate({{kDelete, Key("a")}});
  PassTime(2h);
  EXPECT_EQ(Follow({.after = start}, Loss::kMissed), "");
}

TEST_F(DatabaseWriterTest, TurningTheFeedOffDeletesIt) {
  KeepChanges(1000h);
  const std::size_t rows = replica_.Content().size();
  Mutate({{kDelete, Key("a")}});
  EXPECT_GT(replica_.Content().size(), rows);
  KeepChanges(0h);
  EXPECT_EQ(replica_.Content().size(), rows);
}

class RecentChangesTest : public DatabaseWriterTest {
 protected:
  std::string Recent(ChangeQuery query, Loss loss = Loss::kNone) {
    query.accepts_recent = true;
    const bool is_quiet = HasNoNewChanges(View(), query);
    std::string text = Follow(query, loss);
    EXPECT_TRUE(!is_quiet || (text.empty() && loss == Loss::kNone));
    return text;
  }
  static ChangeQuery InKeyspace(std::uint64_t after, std::uint32_t number, std::string_view name) {
    return {.after = after, .span = Span::Range(number, "", std::nullopt), .keyspace_name = name};
  }
  std::uint64_t Put(std::string_view key, std::string_view value = "1") {
    Mutate({{kPut, Key(key), value}});
    return View().revision();
  }
};

TEST_F(RecentChangesTest, PagesHaveWholeCommitsUpToTheView) {
  Manage({.name = "n"});
  const std::string large(70'000, 'x');
  ApplyGroup({CommitOf({.keyspaces = {{1, "n"}},
                        .mutations = {{kPut, Span::Key(1, "m"), large},
                                      {kPut, Key("b"), large},
                                      {kAdd, Key("c"), "1"}}}),
              WriteOf(Keep(EncodeTimeMark())), WriteOf(Keep(PutOf("d", "1")))});
  const StoreView old = View();
  Mutate({{kDelete, Span::Range(0, "a", "z")}});
  for (const std::size_t count : {1u, 2u, 100u}) {
    EXPECT_EQ(Recent({.count_max = count}), "mbc.d.a.");
    EXPECT_EQ(Recent({.span = Key("b"), .count_max = count}), "b.b.");
  }
  EXPECT_EQ(Recent(InKeyspace(0, 1, "n")), "m.");
  EXPECT_EQ(Recent(InKeyspace(0, 1, "other")), "");
  ChangeQuery query{.after = old.revision(), .accepts_recent = true};
  EXPECT_EQ(ReadChanges(old, query, [](const FoundChange&) { ADD_FAILURE(); }).value().revision,
            old.revision());
  EXPECT_FALSE(HasNoNewChanges(View(), query));
  query.span = Span::Key(1, "m");
  EXPECT_TRUE(HasNoNewChanges(View(), query));
  Follow({}, Loss::kNotKept);
  Recent({.after = View().revision() + 1}, Loss::kFuture);
}

TEST_F(RecentChangesTest, ALossConcernsOnlyTheKeyspacesThatWereWritten) {
  Manage({.name = "n"});
  const std::string value(kRecentChangeBytesMax / 3, 'x');
  const std::uint64_t first = Put("a", value);
  Put("b", value);
  const std::uint64_t third = Put("c", value);
  Recent({}, Loss::kMissed);
  EXPECT_EQ(Recent({.after = first}), "b.c.");
  Mutate({{kPut, Key("a"), value}, {kPut, Key("b"), value}, {kPut, Key("c"), value}});
  Recent({.after = third}, Loss::kMissed);
  Recent({.after = View().revision()});
  Recent(InKeyspace(0, 1, "n"));
}

TEST_F(RecentChangesTest, AFollowerLearnsOfEveryGap) {
  const auto expect_gap = [this](const std::function<void()>& cause) {
    const std::uint64_t before = Put("a");
    cause();
    const std::uint64_t after = Put("b");
    Recent({.after = before}, Loss::kMissed);
    Put("c");
    EXPECT_EQ(Recent({.after = after}), "c.");
  };
  expect_gap([this] { KeepChanges(1h); });
  expect_gap([this] { KeepChanges(0h); });
  time_.now += 2h;
  expect_gap([this] {
    time_.now -= 2h;
    EXPECT_EQ(Commit({.checks = {{Key("absent"), 1}}}), kConditionFailed);  // It writes nothing.
  });
  const std::uint64_t before = Put("a");
  KeepChanges(0h);
  Recent({.after = before});
}

TEST_F(RecentChangesTest, ADropEndsItsKeyspaceAndIsALossForTheNextOne) {
  Manage({.name = "n"});
  Manage({.kind = KeyspaceCommand::Kind::kDrop, .name = "n", .number = 1});
  Manage({.name = "n"});
  EXPECT_EQ(Recent(InKeyspace(0, 1, "n")), ".");
  Recent(InKeyspace(0, 2, "n"), Loss::kMissed);
}

TEST_F(RecentChangesTest, OnlyACurrentFollowerOutlastsARestart) {
  const std::uint64_t behind = Put("a");
  const std::uint64_t current = Put("b");
  ReplicaState restored = replica_.machine().state();
  restored.index.value += 1000;
  replica_.machine().StartNewHistory(restored).value();
  replica_.engine().Flush().value();
  Random random(1);
  replica_.Crash({}, random);
  Recent({.after = current});
  Put("c");
  EXPECT_EQ(Recent({.after = current}), "c.");
  for (const std::uint64_t after : {std::uint64_t{0}, behind, current + (100 << kOrdinalBits)}) {
    Recent({.after = after}, Loss::kMissed);
  }
}

TEST(RecentChanges, CountsARepeatedGroupOnceAndSmallGroupsWithTheirOverhead) {
  RecentChanges recent(0, 1);
  ChangeBlockWriter changes;
  const auto add = [&](std::uint64_t revision) {
    changes.AddChange({.span = Span::Key(kDefaultKeyspace, "k")}, revision, {}, false);
    changes.EndCommit();
    recent.AddGroup(revision, 1, changes);
  };
  add(1);
  add(1);
  EXPECT_EQ(recent.FindBlocks(0, 1, kAllKeyspacesMask).blocks.size(), 1u);
  EXPECT_TRUE(recent.FindBlocks(0, 2, kAllKeyspacesMask).is_lost);
  constexpr std::uint64_t kGroups = kRecentChangeBytesMax / 100;
  for (std::uint64_t revision = 2; revision <= kGroups; ++revision) {
    add(revision);
  }
  EXPECT_TRUE(recent.FindBlocks(0, kGroups, kAllKeyspacesMask).is_lost);
  EXPECT_FALSE(recent.FindBlocks(kGroups / 2, kGroups, kAllKeyspacesMask).is_lost);
}

TEST_F(DatabaseWriterTest, CheckedRangesReachTheMembersWithColdTables) {
  NeededRows rows;
  rows.Add(CommitOf({.checks = {{kAll}, {Key("a")}}, .mutations = {{kAppend, Key("b"), "1"}}}));
  std::string bytes;
  PutNeededRows(bytes, rows);
  Decoder in(bytes);
  const NeededRows sent = TakeNeededRows(in);
  EXPECT_EQ(sent.names, (std::vector<std::string>{"b", "a"}));
  EXPECT_EQ(DecodeCommit(sent.checks.at(0)).value(), CommitCommand{.checks = {{kAll}}});
}

TEST_F(DatabaseWriterTest, ALaggingMemberLoadsTheRangesAfterOneThatFails) {
  Mutate({{kPut, Key("m"), "1"}, {kPut, Key("z"), std::string(20'000, 'x')}});
  replica_.engine().Flush().value();
  Random random(1);
  replica_.Crash(log_, random);
  ASSERT_FALSE(replica_.engine().GetInMemory("m").value());
  NeededRows rows;
  rows.Add(CommitOf({.checks = {{Span::Range(0, "a", "b"), 1}, {Span::Range(0, "m", "n"), 1}}}));
  rows.Load(replica_.engine()).value();
  EXPECT_TRUE(replica_.engine().GetInMemory("m").value());
}

TEST_F(DatabaseWriterTest, ReplicasAgreeWhateverTheirCompactionsAndCrashes) {
  Random random(7);
  Replayer other(2);
  std::deque<CommitCommand> reads;
  std::map<Outcome::Code, int> verdicts;
  for (int step = 0; step < 1500; ++step) {
    time_.floor += 1ms * random.Below(1000);
    time_.now = time_.floor + 1s * (random.Below(10) == 0 ? random.Below(30) : 0);
    reads.push_back(ReadOf(RandomSpan(random)));
    std::vector<Command> commands = {CommitOf({})};
    for (; !reads.empty() && random.Below(3) > 0; reads.pop_front()) {
      reads.front().value_bytes_max = 500;
      reads.front().mutations = {RandomMutation(random), RandomMutation(random)};
      for (Mutation& mutation : reads.front().mutations) {
        mutation.add_mode =
            static_cast<Mutation::AddMode>(mutation.kind == kAdd ? random.Below(3) : 0);
      }
      commands.push_back(CommitOf(reads.front()));
    }
    const std::vector<Outcome> outcomes = ApplyGroup(commands);
    ++verdicts[outcomes.back().code];
    ASSERT_EQ(other.Apply(log_.back()), outcomes) << step;
    switch (random.Below(25)) {
      case 0: other.engine().Flush().value(); break;
      case 1: other.engine().CompactRange({}).value(); break;
      case 2: other.engine().CompactLevel(0).value(); [[fallthrough]];
      case 3: other.Crash(log_, random); break;
      default: break;
    }
    ASSERT_EQ(other.machine().state(), replica_.machine().state()) << step;
    ASSERT_EQ(PrepareRowHash(other.engine(), {})().value(),
              PrepareRowHash(replica_.engine(), {})().value())
        << step;
  }
  EXPECT_GT(verdicts[kConditionFailed], 100);
  EXPECT_GT(verdicts[kValueTooLarge], 0);
  EXPECT_GT(verdicts[kNotAnInteger], 0);
}

}  // namespace
}  // namespace firn
