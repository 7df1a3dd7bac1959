// SPDX-License-Identifier: Apache-2.0
#include "replica/hold_queue.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "limits/limit_testing.h"
#include "replica/elected_cluster_testing.h"
#include "replica/state/session_table.h"
#include "replica/types/database_commands.h"
#include "replica/types/held_reply.h"

namespace firn::hold_queue_test {
namespace {

using namespace std::chrono_literals;
using enum CommandStatus;
using Spans = std::vector<Span>;

constexpr std::chrono::milliseconds kTick{kTickMs};
constexpr std::chrono::milliseconds kLongestWait{kTickMs * HoldQueue::kWaitTicksMax};
const Span kA = Span::Key(kDefaultKeyspace, "a");
const Span kB = Span::Key(kDefaultKeyspace, "b");
const Span kC = Span::Key(kDefaultKeyspace, "c");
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
    for (; time > 0s; time -= kTick) {
      clock_.Advance(kTick);
      queue_.Tick();
      queue_.Turn();
    }
  }

  ManualClock clock_;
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
  EXPECT_EQ(Hold(HoldQueue::kClaimsMax + 1, {kB}).status, kOverloaded);
  EXPECT_EQ(Put("a").status, kOverloaded);
  EXPECT_TRUE(Put("b").is_passed_on);
}

TEST_F(HoldQueueTest, LimitsTheMemoryOfHolds) {
  const ExpectedLimit limit(Limit::kHolds);
  const std::string key(HoldQueue::kMemoryBytesMax / 32, 'k');
  for (std::uint32_t id = 1; id <= 16; ++id) {
    EXPECT_EQ(Hold(id, {Span::Key(id, key)}).status, id < 16 ? kDone : kOverloaded);
  }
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

}  // namespace
}  // namespace firn::hold_queue_test
