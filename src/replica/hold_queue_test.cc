// SPDX-License-Identifier: Apache-2.0
#include "replica/hold_queue.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/no_wait_hold.h"
#include "db/read/expiry_margin.h"
#include "limits/limit_testing.h"
#include "replica/elected_cluster_testing.h"
#include "replica/state/session_table.h"
#include "replica/types/commit_list.h"
#include "replica/types/database_commands.h"
#include "replica/types/held_reply.h"

namespace firn::hold_queue_test {
namespace {

using namespace std::chrono_literals;
using enum CommandStatus;
using Spans = std::vector<Span>;

constexpr std::chrono::milliseconds kTick{kTickMs};
constexpr std::chrono::milliseconds kLongestWait = HoldQueue::kWaitMax;
const Span kA = Span::Key(kDefaultKeyspace, "a");
const Span kB = Span::Key(kDefaultKeyspace, "b");
const Span kC = Span::Key(kDefaultKeyspace, "c");
constexpr std::string_view kAfterA("a\0", 2);
const Span kAll = Span::Range(kDefaultKeyspace, "", std::nullopt);

TEST(ClaimIndexTest, FindsTheSameOverlapsAsComparingAllSpans) {
  const std::string keys[] = {"", "a", std::string("a\0", 2), "aa", "b", "c", "d", "e", "\xff"};
  Random random(1);
  const auto pick = [&] {
    const auto keyspace = static_cast<std::uint32_t>(random.Below(6));
    const std::size_t start = random.Below(std::size(keys));
    const std::size_t end = start + random.Below(4);
    Span span = Span::Range(keyspace, keys[start], std::nullopt);
    span.is_range = random.OneIn(2);
    if (span.is_range && end < std::size(keys)) {
      span.end = keys[end];
    }
    return span;
  };
  const auto overlap = [](const Span& a, const Span& b) { return Intersect(a, b).has_value(); };
  ClaimIndex index;
  std::map<std::uint64_t, std::pair<Spans, KeyIntervals>> claims;
  for (int round = 0; round < 1'000; ++round) {
    const Spans spans{pick(), pick(), pick()};
    const std::uint64_t id = 1 + random.Below(30);
    std::set<std::uint64_t> expected;
    for (const auto& [other, claim] : claims) {
      if (other < id && std::ranges::find_first_of(spans, claim.first, overlap) != spans.end()) {
        expected.insert(other);
      }
    }
    std::set<std::uint64_t> found;
    const auto collect = [&found](std::uint64_t claim) {
      found.insert(claim);
      return false;
    };
    index.FindOverlap(IntervalsOf(spans), {.before_ticket = id, .accepts = collect});
    ASSERT_EQ(found, expected);
    index.Erase(claims[id].second, id);
    claims[id] = {spans, IntervalsOf(spans)};
    index.Insert(claims[id].second, id, id);
  }
}

struct Request final : CommandWaiter {
  void OnReply(const CommandReply& reply) override {
    EXPECT_FALSE(std::exchange(status, reply.status));
    outcome = reply.outcome;
  }

  std::string bytes;
  Command command;
  bool is_passed_on = false;
  std::optional<CommandStatus> status;
  Outcome outcome;
};

class HoldRequests : public testing::Test {
 protected:
  virtual void Deliver(Request& request) = 0;

  Request& Send(Command::Kind kind, std::string bytes) {
    Request& request = requests_.emplace_back();
    request.bytes = std::move(bytes);
    request.command = {.kind = kind,
                       .tag = tag_,
                       .operations = request.bytes,
                       .author = {.user = user_, .auth_revision = auth_revision_}};
    Deliver(request);
    return request;
  }
  Request& Resend(const Request& request) { return Send(request.command.kind, request.bytes); }
  Request& Hold(std::uint64_t id, const Spans& spans, std::chrono::milliseconds timeout = 5s) {
    return Send(Command::Kind::kHold, Encode(HoldCommand{id, timeout, spans}));
  }
  void Release(std::uint64_t id) { Hold(id, {}, 0s); }
  Request& Put(std::string_view key, std::string_view value = "v") {
    std::string operations;
    EncodePut(operations, key, value);
    return Send(Command::Kind::kWrite, operations);
  }
  Request& Commit(std::uint64_t hold, const Span& key, const std::vector<ReadCheck>& checks = {}) {
    return Send(
        Command::Kind::kCommit,
        Encode(CommitCommand{.hold = hold, .checks = checks, .mutations = {{.span = key}}}));
  }

  // A lifetime of 0 is none.
  Request& Renew(const Span& key, std::chrono::milliseconds lifetime,
                 std::string_view value = "v") {
    const auto expiry = lifetime > 0s ? Mutation::Expiry::kAfter : Mutation::Expiry::kNever;
    return Send(
        Command::Kind::kCommit,
        Encode(CommitCommand{
            .mutations = {{.span = key, .value = value, .expiry = expiry, .time = lifetime}}}));
  }

  RequestTag tag_;
  std::string_view user_;
  std::uint64_t auth_revision_ = 0;

 private:
  std::deque<Request> requests_;
};

class HoldQueueTest : public HoldRequests {
 protected:
  void TearDown() override {
    queue_.AbortPending();
    Apply();
    const HoldStatus left = queue_.status();
    EXPECT_EQ(left.granted + left.waiting + left.waiting_writes, 0U);
  }
  void Deliver(Request& request) override {
    by_bytes_[request.bytes.data()] = &request;
    request.command.kind == Command::Kind::kHold ? queue_.SubmitHold(request.command, request)
                                                 : queue_.SubmitWrite(request.command, request);
    queue_.Turn();
  }
  void Apply(CommandStatus status = kDone) {
    for (const auto& [command, waiter] : std::exchange(pending_, {})) {
      waiter->OnReply({.status = status});
    }
    queue_.NoteApplied();
    queue_.Turn();
  }
  void PassTime(std::chrono::milliseconds time) {
    for (const auto end = clock_.Now() + time; clock_.Now() < end;) {
      clock_.Advance(std::min({end, last_tick_ + tick_, queue_.deadline()}) - clock_.Now());
      if (clock_.Now() == last_tick_ + tick_) {
        last_tick_ = clock_.Now();
        queue_.Tick();
      }
      queue_.Turn();
    }
  }
  // Does the work of the ExpiryChecker.
  void ReportExpiring(const std::string& key, std::chrono::milliseconds life = 1ms) {
    HoldQueue::Expiries expiries;
    for (const HoldQueue::WaitingKeys& claim : queue_.TakeKeysToCheck()) {
      if (std::ranges::count(*claim.keys, key) > 0) {
        expiries.emplace(claim.ticket, clock_.Now() + life);
      }
    }
    queue_.NoteExpiries(expiries);
  }

  ManualClock clock_;
  std::chrono::milliseconds tick_ = kTick;
  std::chrono::nanoseconds last_tick_ = clock_.Now();
  std::map<const char*, Request*> by_bytes_;
  std::vector<std::pair<Command, CommandWaiter*>> pending_;
  HoldQueue queue_{{.clock = clock_,
                    .pass_on =
                        [this](const Command& command, CommandWaiter& waiter) {
                          by_bytes_.at(command.operations.data())->is_passed_on = true;
                          pending_.emplace_back(command, &waiter);
                        },
                    .visit_pending =
                        [this](const auto& visit) {
                          for (const auto& [command, waiter] : pending_) {
                            visit(command);
                          }
                        },
                    .keeps_order = [](const Command&) { return false; }}};
};

TEST_F(HoldQueueTest, BlamesOnlyAGrantedHoldForAWait) {
  const auto is_held = [this](const Request& request) {
    PassTime(kLongestWait);
    EXPECT_EQ(request.status, kOverloaded);
    return request.outcome == HeldReply().outcome;
  };
  Put("a");  // It stalls.
  Hold(1, {kA});
  EXPECT_FALSE(is_held(Put("a")));
  Hold(2, {kB});
  EXPECT_FALSE(is_held(Hold(1, {kA})));
  EXPECT_TRUE(is_held(Put("b")));
  EXPECT_TRUE(is_held(Put("b", std::string(HoldQueue::kUnansweredBytesMax, 'v'))));
}

TEST_F(HoldQueueTest, BlamesAHolderThatHasLeftDuringTheWait) {
  Hold(1, {kA}, kLongestWait);
  const Request& write = Put("a");
  PassTime(kLongestWait);
  EXPECT_EQ(write.outcome, HeldReply().outcome);
}

TEST_F(HoldQueueTest, OverlappingHoldsAndWritesTakeTurnsInOrder) {
  EXPECT_EQ(Hold(1, {kA}).status, kDone);
  const Request& second = Hold(2, {kA, kB});
  const Request& write = Put("b");
  const Request& third = Hold(3, {kB});
  EXPECT_EQ(Hold(4, {kC}).status, kDone);
  EXPECT_TRUE(Commit(1, kA).is_passed_on);
  EXPECT_FALSE(second.status);
  Apply();
  EXPECT_EQ(second.status, kDone);
  EXPECT_FALSE(write.is_passed_on);
  Release(2);
  EXPECT_TRUE(write.is_passed_on);
  EXPECT_FALSE(third.status);
  Apply();
  EXPECT_EQ(third.status, kDone);
}

TEST_F(HoldQueueTest, ParksEveryKindOfWriteButOnlyOnHeldKeys) {
  const auto drop = [this](std::uint32_t number) -> Request& {
    return Send(Command::Kind::kKeyspace,
                Encode(KeyspaceCommand{KeyspaceCommand::Kind::kDrop, "name", number}));
  };
  Hold(1, {Span::Range(kDefaultKeyspace, "b", std::nullopt), Span::Key(2, "")});
  std::string range;
  EncodeRangeDelete(range, "a", "c");
  for (const Request* parked :
       {&Put("b"), &Commit(0, kC), &drop(2), &Send(Command::Kind::kDeleteRange, range)}) {
    EXPECT_FALSE(parked->is_passed_on);
  }
  const std::string etcd_put = etcd::Encode(TxnWith({etcd::Put{.key = "b", .value = "v"}}));
  for (const Request* unrelated :
       {&Put("a"), &Commit(0, kA, {{.span = kB}}), &drop(1), &Send(Command::Kind::kEtcd, etcd_put),
        &Send(Command::Kind::kWrite, EncodeTimeMark())}) {
    EXPECT_TRUE(unrelated->is_passed_on);
  }
}

TEST_F(HoldQueueTest, AHoldBelongsToItsUser) {
  Hold(1, {kA});
  user_ = "ann";
  Release(1);
  EXPECT_FALSE(Commit(1, kA).is_passed_on);
  EXPECT_FALSE(Hold(1, {kA}).status);
}

TEST_F(HoldQueueTest, TheTimeoutCountsFromTheGrantAndIsCapped) {
  Hold(1, {kA}, 1s);
  const Request& second = Hold(2, {kA}, 1h);
  PassTime(6s - kTick);
  EXPECT_EQ(second.status, kDone);
  EXPECT_FALSE(queue_.empty());
  PassTime(kTick);
  EXPECT_EQ(Hold(2, {}).status, kDone);
  EXPECT_TRUE(queue_.empty());
}

TEST_F(HoldQueueTest, RenewalsKeepAHoldForTenMinutes) {
  Hold(1, {kA});
  for (auto age = 0s; age < 10min; age += 4s) {
    ASSERT_FALSE(queue_.empty());
    Hold(1, {});
    PassTime(4s);
  }
  EXPECT_TRUE(queue_.empty());
}

TEST_F(HoldQueueTest, AfterPermissionsChangeOnlyAuthorizedSpansAreRenewed) {
  Hold(1, {kA}, 1s);
  Hold(2, {kB}, 1s);
  Hold(3, {kC}, 1s);
  const Request& unauthorized = Put("a");
  const Request& authorized = Put("b");
  const Request& replaced = Put("c");
  ++auth_revision_;
  Hold(1, {});
  Hold(2, {kB}, 1s);
  Hold(2, {});
  Hold(3, {Span::Key(kDefaultKeyspace, "d")});
  PassTime(1s);
  EXPECT_TRUE(unauthorized.is_passed_on);
  EXPECT_FALSE(authorized.is_passed_on);
  EXPECT_TRUE(replaced.is_passed_on);
}

TEST_F(HoldQueueTest, AWriteLeavesBeforeItsSessionForgetsItAndKeepsItsPlace) {
  const ExpectedLimit limit(Limit::kHeldWrites);
  Hold(1, {kA});
  tag_ = {7, 1};
  const Request& parked = Put("a");
  tag_ = {};
  const Request& next_hold = Hold(2, {kA});
  for (const RequestTag harmless : {RequestTag{8, 5'000}, RequestTag{7, 768}}) {
    tag_ = harmless;
    Put("b");
  }
  EXPECT_FALSE(parked.status);
  tag_ = {7, SessionTable::kResultsMax};
  Put("b");
  EXPECT_EQ(parked.status, kOverloaded);
  ++tag_.sequence;
  const Request& resent = Resend(parked);
  Release(1);
  EXPECT_TRUE(resent.is_passed_on);
  EXPECT_FALSE(next_hold.status);
}

TEST_F(HoldQueueTest, AQueueOfDeadClientsCostsOneTimeout) {
  for (std::uint64_t id = 1; id <= 20; ++id) {
    Hold(id, {kA});
  }
  PassTime(5s);
  EXPECT_TRUE(Put("a").is_passed_on);
}

TEST_F(HoldQueueTest, WhatIsSentAgainKeepsItsPlace) {
  Hold(1, {kA});
  const Request& hold = Hold(2, {kA});
  const Request& write = Put("a");
  PassTime(kLongestWait + 1s);
  EXPECT_EQ(hold.status, kOverloaded);
  EXPECT_EQ(write.status, kOverloaded);
  const Request& later = Hold(3, {kA});
  const Request& write_again = Resend(write);
  const Request& superseded = Resend(hold);
  const Request& hold_again = Resend(hold);
  EXPECT_EQ(superseded.status, kOverloaded);
  Release(1);
  EXPECT_EQ(hold_again.status, kDone);
  EXPECT_FALSE(write_again.is_passed_on);
  Release(2);
  EXPECT_TRUE(write_again.is_passed_on);
  EXPECT_FALSE(later.status);
}

TEST_F(HoldQueueTest, AWriteThatIsTooLargeToParkStillGetsItsTurn) {
  Hold(1, {kA});
  const Request& large = Put("a", std::string(HoldQueue::kUnansweredBytesMax, 'v'));
  EXPECT_EQ(large.status, kOverloaded);
  const Request& later = Hold(2, {kA});
  Release(1);
  EXPECT_TRUE(Resend(large).is_passed_on);
  Apply();
  EXPECT_EQ(later.status, kDone);
}

TEST_F(HoldQueueTest, AHoldOutlastsACommitThatHasToBeSentAgain) {
  Hold(1, {kA});
  const Request& write = Put("a");
  Commit(1, kA);
  Apply(kOverloaded);
  EXPECT_FALSE(write.is_passed_on);
}

TEST_F(HoldQueueTest, ATrivialHoldDoesNotLetItsCommitIntoAnother) {
  Hold(1, {kB});
  Hold(2, {kA});
  Hold(3, {kAll});
  const Request& intruder = Commit(1, kA);
  EXPECT_TRUE(Commit(2, kC).is_passed_on);
  EXPECT_FALSE(intruder.is_passed_on);
  Apply();
  EXPECT_TRUE(intruder.is_passed_on);
}

TEST_F(HoldQueueTest, CommitsIntoEachOthersHoldsDoNotDeadlock) {
  Hold(1, {kA});
  Hold(2, {kB});
  Hold(3, {kC});
  const Request& first = Commit(1, kB);
  const Request& second = Commit(2, kC);
  for (const Request* next : {&std::as_const(Commit(3, kA)), &second, &first}) {
    EXPECT_TRUE(next->is_passed_on);
    Apply();
  }
  EXPECT_TRUE(queue_.empty());
}

TEST_F(HoldQueueTest, LimitsTheNumberOfHoldsAndParkedWrites) {
  const ExpectedLimit holds(Limit::kHolds);
  const ExpectedLimit writes(Limit::kHeldWrites);
  for (std::uint64_t id = 1; id <= HoldQueue::kClaimsMax; ++id) {
    ASSERT_NE(Hold(id, {kA}).status, kOverloaded);
    ASSERT_FALSE(Put("a").status);
  }
  EXPECT_EQ(Hold(HoldQueue::kClaimsMax + 1, {kB}).status, kDone);  // It is skipped.
  EXPECT_EQ(queue_.status().granted, 1U);
  EXPECT_EQ(Put("a").status, kOverloaded);
  EXPECT_TRUE(Put("b").is_passed_on);
}

TEST_F(HoldQueueTest, LimitsTheMemoryOfHolds) {
  const ExpectedLimit limit(Limit::kHolds);
  const std::string key(HoldQueue::kMemoryBytesMax / 32, 'k');
  for (std::uint32_t id = 1; id <= 16; ++id) {
    EXPECT_EQ(Hold(id, {Span::Key(id, key)}).status, kDone);
  }
  EXPECT_EQ(queue_.status().granted, 15U);
}

TEST_F(HoldQueueTest, AUserWhoFillsTheRoomTakesNothingFromTheOthers) {
  const ExpectedLimit holds(Limit::kHolds);
  const ExpectedLimit writes(Limit::kHeldWrites);
  user_ = "ann";
  for (std::uint64_t id = 1; id <= 2 * HoldQueue::kClaimsMax; ++id) {
    Hold(id, {kA});
    Put("a");
  }
  user_ = "bob";
  EXPECT_EQ(Hold(1, {kB}).status, kDone);
  const Request& write = Put("b");
  EXPECT_FALSE(write.status || write.is_passed_on);
  Release(1);
  EXPECT_TRUE(write.is_passed_on);
}

TEST_F(HoldQueueTest, TheReserveForOtherUsersIsLimited) {
  const ExpectedLimit limit(Limit::kHolds);
  for (std::uint32_t id = 1; id <= 2 * HoldQueue::kClaimsMax; ++id) {
    constexpr std::string_view kUsers = "abcdefghijklmnopqrstuvwxyz0123456789";
    user_ = kUsers.substr(id % kUsers.size(), 1);
    Hold(id, {kA});
  }
  EXPECT_EQ(queue_.status().waiting + 1, HoldQueue::kClaimsMax * 3 / 2);
}

TEST_F(HoldQueueTest, OnlyClaimsWithAnExpiringKeyStopWaiting) {
  Hold(1, {kAll});
  std::string clear_and_put;
  EncodeRangeDelete(clear_and_put, "a", "c");
  EncodePut(clear_and_put, "a", "v");
  const Request& batch = Send(Command::Kind::kWrite, clear_and_put);
  const Request& hold = Hold(2, {kAll, Span::Range(kDefaultKeyspace, "a", kAfterA)});
  const Request& other_write = Put("b");
  const Request& other_hold = Hold(3, {kB});
  ReportExpiring("a");
  EXPECT_TRUE(batch.is_passed_on);
  EXPECT_EQ(hold.status, kDone);
  EXPECT_FALSE(other_write.is_passed_on);
  EXPECT_FALSE(other_hold.status);
  EXPECT_EQ(queue_.status().granted, 1U);
}

TEST_F(HoldQueueTest, AnExpiringWriteThatIsTooLargeToParkPassesWhenItIsSentAgain) {
  Hold(1, {kA});
  const Request& large = Put("a", std::string(HoldQueue::kUnansweredBytesMax, 'v'));
  ReportExpiring("a");
  EXPECT_TRUE(Resend(large).is_passed_on);
  EXPECT_FALSE(Resend(large).is_passed_on);
}

TEST_F(HoldQueueTest, ARenewalIsCheckedAtOnceAndWaitsForAShareOfTheLifeThatIsLeft) {
  Hold(1, {kA});
  ReportExpiring("a");  // The next regular check is not due.
  for (const auto& [life, wait] : {std::pair{900ms, 675ms}, {400ms, 300ms}, {120ms, 70ms}}) {
    const Request& write = Put("a");
    ReportExpiring("a", life);
    PassTime(wait - 1ms);
    EXPECT_FALSE(write.is_passed_on);
    PassTime(1ms);
    EXPECT_TRUE(write.is_passed_on);
    ReportExpiring("a");
  }
  const Request& late = Put("a");
  ReportExpiring("a", 30ms);
  EXPECT_TRUE(late.is_passed_on);
}

TEST_F(HoldQueueTest, ARenewalThatIsSentAgainKeepsItsMargin) {
  Hold(1, {kA});
  const Request& write = Put("a");
  ReportExpiring("a", 2'200ms);
  PassTime(kLongestWait);
  ASSERT_EQ(write.status, kOverloaded);
  const Request& again = Resend(write);
  ReportExpiring("a", 700ms);
  PassTime(199ms);
  EXPECT_FALSE(again.is_passed_on);
  PassTime(1ms);
  EXPECT_TRUE(again.is_passed_on);
}

TEST_F(HoldQueueTest, OnlyAWriteThatCanRenewItsKeyPassesAHold) {
  using enum Mutation::Kind;
  Hold(1, {kA});
  const auto passes = [&](const std::vector<Mutation::Kind>& kinds) {
    CommitCommand commit{.mutations = {{.kind = kAdd, .span = kA, .value = "1"}}};
    for (const Mutation::Kind kind : kinds) {
      commit.mutations.push_back({.kind = kind, .span = kB, .value = kind == kDelete ? "" : "1"});
    }
    const Request& write = Send(Command::Kind::kCommit, Encode(commit));
    PassTime(kExpiryCheckInterval);
    ReportExpiring("b");
    return write.is_passed_on;
  };
  EXPECT_FALSE(passes({kAdd, kAppend, kDelete}));
  EXPECT_TRUE(passes({kPut}));
  EXPECT_TRUE(passes({kDelete, kAdd}));
}

// A client of 0.5.0 sends a group of writes as such a commit.
TEST_F(HoldQueueTest, ACommitThatMustNotWaitIsAnsweredAtOnceAndKeepsNoPlace) {
  Hold(1, {kA});
  const Request& group = Commit(kNoWaitHoldId, kA);
  EXPECT_EQ(group.status, kOverloaded);
  EXPECT_EQ(group.outcome, HeldReply().outcome);
  EXPECT_EQ(queue_.status().waiting_writes, 0U);
  EXPECT_TRUE(Commit(kNoWaitHoldId, kB).is_passed_on);
}

// The limits of --tick.
constexpr std::chrono::milliseconds kExtremeTicks[] = {5ms, 5s};

class HoldQueueAtAnyTick : public HoldQueueTest,
                           public testing::WithParamInterface<std::chrono::milliseconds> {
 protected:
  HoldQueueAtAnyTick() { tick_ = GetParam(); }
};
INSTANTIATE_TEST_SUITE_P(Ticks, HoldQueueAtAnyTick, testing::ValuesIn(kExtremeTicks),
                         [](const auto& each) { return std::to_string(each.param.count()); });

TEST_P(HoldQueueAtAnyTick, AWaitIsReportedInTimeAndKeepsItsPlace) {
  Hold(1, {kA});
  const Request& write = Put("a");
  PassTime(kLongestWait);
  EXPECT_EQ(write.outcome, HeldReply().outcome);
  PassTime(2s);
  const Request& later = Hold(2, {kA});
  const Request& again = Resend(write);
  Release(1);
  EXPECT_TRUE(again.is_passed_on);
  EXPECT_FALSE(later.status);
}

TEST_P(HoldQueueAtAnyTick, AHoldEndsAtItsTimeout) {
  Hold(1, {kA}, 100ms);
  const Request& write = Put("a");
  PassTime(99ms);
  EXPECT_FALSE(write.is_passed_on);
  PassTime(1ms);
  EXPECT_TRUE(write.is_passed_on);
}

class ClusterHolds : public HoldRequests {
 protected:
  ClusterHolds() {
    Await(Send(Command::Kind::kWrite, EncodeClusterLevel(kClusterLevel)));
    cluster_.world.Steps(100);
  }
  void Deliver(Request& request) override {
    entrance_->driver().Submit(request.command, Driver::Route::kForwardable, request);
  }
  std::optional<CommandStatus> Await(const Request& request) {
    cluster_.world.StepUntil([&request] { return request.status.has_value(); });
    return request.status;
  }

  ElectedCluster cluster_{3};
  TestReplica& leader_ = cluster_.leader();
  TestReplica& follower_ = cluster_.world.node(leader_.id().value % 3 + 1);
  TestReplica* entrance_ = &follower_;
};

TEST_F(ClusterHolds, ASlowTransactionCommitsBesideABusyWriter) {
  const Request& earlier = Put("a");
  ASSERT_EQ(Await(Hold(1, {kA})), kDone);
  ASSERT_EQ(earlier.status, kDone);
  for (int i = 0; i < 5; ++i) {
    Put("a", "later");
    EXPECT_EQ(Await(Put("unrelated")), kDone);
  }
  EXPECT_EQ(leader_.replica().Status().holds.granted, 1U);
  EXPECT_EQ(leader_.replica().Status().holds.waiting_writes, 5U);
  const Request& commit = Commit(1, kA, {{kA, 1, earlier.outcome.revision}});
  EXPECT_EQ(Await(commit), kDone);
  EXPECT_EQ(commit.outcome.code, Outcome::Code::kApplied);
  EXPECT_EQ(Await(Hold(2, {kA})), kDone);
  EXPECT_EQ(ValueAt(leader_, "a"), "later");
}

TEST_F(ClusterHolds, ParkedWritesShareTheEntryOfTheHoldersCommitUnlessTheyCouldOvertakeIt) {
  entrance_ = &leader_;
  for (const std::uint64_t entries : {1U, 2U}) {
    const Request& earlier = Put("a");
    ASSERT_EQ(Await(Hold(entries, {kA})), kDone);
    const LogIndex before = leader_.driver().raft().log().LastIndex();
    const Request& parked = Put("a", std::string(entries == 1 ? 1 : (1 << 20) + 1, 'v'));
    cluster_.world.Step();
    const Request& commit = Commit(entries, kA, {{kA, 1, earlier.outcome.revision}});
    ASSERT_EQ(Await(parked), kDone);
    EXPECT_EQ(commit.outcome.code, Outcome::Code::kApplied);
    EXPECT_EQ(leader_.driver().raft().log().LastIndex().value, before.value + entries);
  }
}

TEST_F(ClusterHolds, AGrantAwaitsOnlyOverlappingWritesAndNeedsNoEntry) {
  entrance_ = &leader_;
  const LogIndex before = leader_.driver().applied();
  Put("a");
  const Request& overlapping = Hold(1, {kA});
  const Request& disjoint = Hold(2, {kB});
  cluster_.world.Turn(leader_);
  EXPECT_EQ(disjoint.status, kDone);
  EXPECT_EQ(Await(overlapping), kDone);
  EXPECT_EQ(ValueAt(leader_, "a"), "v");
  EXPECT_EQ(leader_.driver().raft().log().LastIndex(), before.Next());
}

TEST_F(ClusterHolds, ForwardedWritesNeitherTimeOutNorFillTheForwarder) {
  Await(Hold(1, {kA}));
  const Request& parked = Put("a");
  const std::string value(900 << 10, 'v');
  for (int i = 0; i < 9; ++i) {
    Put("a", value);
  }
  cluster_.world.Steps(5);
  EXPECT_EQ(Await(Put("b", value)), kDone);
  EXPECT_EQ(Await(parked), kOverloaded);
}

TEST_F(ClusterHolds, AListLeavesOutOnlyWhatIsHeldAndEndsTheHoldsOfItsCommits) {
  using Code = Outcome::Code;
  ASSERT_EQ(Await(Hold(1, {kA})), kDone);
  ASSERT_EQ(Await(Hold(2, {kB})), kDone);
  ASSERT_EQ(Await(Hold(3, {Span::Key(kDefaultKeyspace, "d")})), kDone);
  std::string list;
  for (const auto& [hold, key] : {std::pair(0U, kA), {2U, kB}, {0U, kC}, {3U, kA}}) {
    AppendListedCommit(list, Encode(CommitCommand{.hold = hold, .mutations = {{.span = key}}}));
  }
  const Request& request = Send(Command::Kind::kCommitList, list);
  ASSERT_EQ(Await(request), kDone);
  const std::vector<Outcome> outcomes = OutcomesOfCommits(request.outcome).value();
  EXPECT_TRUE(std::ranges::equal(
      outcomes, std::array{Code::kNotRun, Code::kApplied, Code::kApplied, Code::kNotRun}, {},
      &Outcome::code));
  EXPECT_EQ(ValueAt(leader_, "a"), std::nullopt);
  EXPECT_EQ(leader_.driver().hold_status().granted, 2U) << "only hold 2 has ended";
  EXPECT_EQ(leader_.driver().hold_status().waiting_writes, 0U);
}

TEST_F(ClusterHolds, AGrantAwaitsTheCommitsOfAList) {
  entrance_ = &leader_;
  std::string list;
  AppendListedCommit(list, {});
  AppendListedCommit(list, Encode(CommitCommand{.mutations = {{.span = kA, .value = "v"}}}));
  Send(Command::Kind::kCommitList, list);
  const Request& hold = Hold(1, {kA});
  cluster_.world.Turn(leader_);
  EXPECT_FALSE(hold.status);
  EXPECT_EQ(Await(hold), kDone);
  EXPECT_EQ(ValueAt(leader_, "a"), "v");
}

TEST_F(ClusterHolds, AnElectionEndsAllHolds) {
  entrance_ = &leader_;
  Await(Hold(1, {kA}));
  const Request& parked = Put("a");
  const Request& queued = Hold(2, {kA});
  leader_.driver().TransferLeadership(follower_.id());
  EXPECT_EQ(Await(parked), kNotLeader);
  EXPECT_EQ(queued.status, kNotLeader);
  EXPECT_EQ(leader_.driver().hold_status().granted, 0U);
}

class ClusterHoldsAtAnyTick : public ClusterHolds,
                              public testing::WithParamInterface<std::chrono::milliseconds> {
 protected:
  ClusterHoldsAtAnyTick() {
    for (TestReplica* node : cluster_.world.hosts()) {
      node->Stop();
      node->configure = [](ReplicaSetup& setup) { setup.tick = GetParam(); };
      node->Start();
    }
    entrance_ = &cluster_.world.node(cluster_.leader().id().value % 3 + 1);
    cluster_.world.Steps(static_cast<int>(25 * GetParam() / kStep));  // The clocks become known.
  }

  // Sends a write again for as long as it is held, like a client. Returns how long it has waited.
  // Meanwhile hold 1 is renewed, and `key` must stay alive while other writes advance the time.
  std::chrono::milliseconds AwaitBehindHold(const Request& first, const std::string& key) {
    const Request* write = &first;
    std::chrono::milliseconds waited{0};
    std::chrono::milliseconds sent_at{0};
    for (; write->status != kDone && waited < kPatience; waited += kStep) {
      if (write->status) {
        EXPECT_EQ(write->outcome, HeldReply().outcome);
        tag_ = write->command.tag;
        write = &Resend(*write);
        sent_at = waited;
      }
      if (waited % 100ms == 0ms) {
        tag_ = {};
        Hold(1, {});
        Renew(kC, 0s);
      }
      cluster_.world.Step();
      if (waited - sent_at > kLongestWait + 100ms || !ValueAt(cluster_.leader(), key)) {
        ADD_FAILURE() << (ValueAt(cluster_.leader(), key) ? "no answer" : "a live key has expired");
        break;
      }
    }
    return waited;
  }

  static constexpr std::chrono::milliseconds kPatience = 4s;
};
INSTANTIATE_TEST_SUITE_P(Ticks, ClusterHoldsAtAnyTick, testing::Values(10ms, 50ms, 500ms),
                         [](const auto& each) { return std::to_string(each.param.count()); });

TEST_P(ClusterHoldsAtAnyTick, AHoldNeverMakesALiveKeyExpire) {
  ASSERT_EQ(Await(Renew(kA, 3s)), kDone);
  ASSERT_EQ(Await(Hold(1, {kA})), kDone);
  for (const std::chrono::milliseconds lifetime : {3s, 0s}) {
    const std::chrono::milliseconds waited = AwaitBehindHold(Renew(kA, lifetime), "a");
    EXPECT_GT(waited, 2s);
    EXPECT_LT(waited, 3s);
  }
}

TEST_P(ClusterHoldsAtAnyTick, ARenewalThatPassesAHoldIsAppliedOnce) {
  const Request& opened = Send(Command::Kind::kOpenSession, "");
  ASSERT_EQ(Await(opened), kDone);
  const RequestTag tag{opened.outcome.revision, 1};
  ASSERT_EQ(Await(Put("a")), kDone);
  ASSERT_EQ(Await(Renew(kB, 3s)), kDone);
  ASSERT_EQ(Await(Hold(1, {kA})), kDone);
  const std::string append = Encode(
      CommitCommand{.mutations = {{.kind = Mutation::Kind::kAppend, .span = kA, .value = "+"},
                                  {.span = kB, .expiry = Mutation::Expiry::kAfter, .time = 3s}}});
  for (int copy = 0; copy < 2; ++copy) {
    tag_ = tag;
    EXPECT_LT(AwaitBehindHold(Send(Command::Kind::kCommit, append), "b"), 3s);
    EXPECT_EQ(ValueAt(cluster_.leader(), "a"), "v+");
  }
}

TEST_P(ClusterHoldsAtAnyTick, AKeyWithAShortLifeIsHeldForMostOfIt) {
  ASSERT_EQ(Await(Renew(kA, 400ms)), kDone);
  ASSERT_EQ(Await(Hold(1, {kA})), kDone);
  EXPECT_GT(AwaitBehindHold(Renew(kA, 400ms), "a"), 200ms);
}

TEST_P(ClusterHoldsAtAnyTick, AQueuedHoldIsSkippedBeforeItsKeyExpires) {
  ASSERT_EQ(Await(Renew(kA, 1s)), kDone);
  ASSERT_EQ(Await(Hold(1, {kA})), kDone);
  EXPECT_LT(AwaitBehindHold(Hold(2, {kA}), "a"), 1s);
  EXPECT_LT(AwaitBehindHold(Commit(2, kA), "a"), 1s);
}

TEST_P(ClusterHoldsAtAnyTick, AWriteWaitsWhileItsKeyHasLongToLive) {
  ASSERT_EQ(Await(Renew(kA, 1h)), kDone);
  ASSERT_EQ(Await(Hold(1, {kA})), kDone);
  const Request& write = Renew(kA, 1s, "new");
  EXPECT_EQ(AwaitBehindHold(write, "a"), kPatience);
  EXPECT_EQ(ValueAt(cluster_.leader(), "a"), "v");
}

}  // namespace
}  // namespace firn::hold_queue_test
