// SPDX-License-Identifier: Apache-2.0
//
// A Caller blocks only in Await, so one thread can play all callers.
#include "client/database/call_grouper.h"

#include <gtest/gtest.h>

#include "base/no_wait_hold.h"
#include "client/database/call_specs.h"
#include "client/database/data_calls.h"
#include "client/database/requests.h"
#include "client/database/virtual_cluster_testing.h"
#include "firn/v1/database.pb.h"

namespace firn::client::call_grouper_test {
namespace {

using namespace std::chrono_literals;
using rpc::RpcCode;
using Caller = CallGrouper::Caller;

std::function<bool()> interrupt_check;

remote::Query QueryOf(std::string_view key) { return {.span = {.lower = key, .is_key = true}}; }
Attempt Results(const char* text) { return Answer(FromText<v1::ReadResponse>(text)); }
Attempt Pushback(const char* text) {
  return {
      .code = RpcCode::kResourceExhausted, .text = text, .detail = {.reason = Reason::kOverloaded}};
}
Attempt Held() { return Pushback("while a transaction holds its keys"); }

std::string OutcomeOf(Caller& caller) {
  const Result<const GroupReply*> reply = caller.Await();
  if (reply) {
    return *reply != nullptr ? "shared" : "alone";
  }
  return reply.error().code == ErrorCode::kUnknownOutcome ? "unknown" : reply.error().context;
}

class CallGrouperTest : public ::testing::Test {
 protected:
  void SetUp() override {
    interrupt_check = [] { return false; };
    transport_->script = {Answer(FromText<v1::OpenSessionResponse>("session: 7")), {}, {}};
    ASSERT_TRUE(SendCommit(link_, {.mutations = {{.key = "k"}}}));
  }

  // Starts enough calls that the next ones form a group.
  void Saturate(CallGrouper& grouper) {
    callers_.clear();
    transport_->sent.clear();
    clock_->Advance(CallGrouper::kPauseTime);
    grouper_ = &grouper;
    for (std::size_t i = 0; i < CallGrouper::kUngroupedCallersMax; ++i) {
      EXPECT_EQ(OutcomeOf(Join("earlier")), "alone");
    }
  }
  Caller& Join(std::string_view key) {
    return *callers_.emplace_back(std::make_unique<Caller>(*grouper_, [&](std::string& parts) {
      grouper_ == &link_.gets() ? AppendQuery(parts, QueryOf(key))
                                : AppendMutation(parts, {.key = key});
    }));
  }
  void PassDelay() { clock_->Advance(CallGrouper::kDelayMax); }
  std::pair<Caller&, Caller&> JoinPair(CallGrouper& grouper) {
    Saturate(grouper);
    const std::pair<Caller&, Caller&> pair{Join("a"), Join("b")};
    PassDelay();
    return pair;
  }
  std::string RunPair(CallGrouper& grouper, std::deque<Attempt> script) {
    const auto [first, second] = JoinPair(grouper);
    transport_->script = std::move(script);
    std::string outcome = OutcomeOf(first);
    EXPECT_EQ(OutcomeOf(second), outcome);
    EXPECT_TRUE(transport_->script.empty());
    return outcome;
  }
  v1::CommitRequest SentCommit(std::size_t index) const {
    return FromBytes<v1::CommitRequest>(transport_->sent.at(index).request);
  }

  const std::shared_ptr<ManualClock> clock_ = std::make_shared<ManualClock>();
  const std::shared_ptr<ScriptedTransport> transport_ = std::make_shared<ScriptedTransport>();
  const Dependencies dependencies_{transport_, std::make_shared<InstantAlarms>(clock_), clock_, 1};
  const SharedLink shared_ = std::make_shared<ForkSafe<ClusterLink>>(
      LinkSetup{.url = ParseClusterUrl("firn://a:1").value(),
                .is_interrupted = [] { return interrupt_check(); },
                .make_dependencies = [this](const ClientOptions&) { return dependencies_; }},
      Routes{.endpoints = {"a:1"}});
  ClusterLink& link_ = **shared_;
  CallGrouper* grouper_ = nullptr;
  std::vector<std::unique_ptr<Caller>> callers_;
};

TEST_F(CallGrouperTest, WritesShareOneCommitThatWaitsForNoHold) {
  EXPECT_EQ(RunPair(link_.writes(), {Attempt()}), "shared");
  ASSERT_EQ(SentCommit(0).mutations_size(), 2);
  EXPECT_EQ(SentCommit(0).mutations(1).put().key(), "b");
  EXPECT_EQ(SentCommit(0).hold_id(), kNoWaitHoldId);
}

TEST_F(CallGrouperTest, AWriteReturnsItsGroupsRevisionEvenFromAFence) {
  for (const bool loses_response : {false, true}) {
    Saturate(link_.writes());
    Caller& sender = Join("a");
    PassDelay();
    transport_->script = {Answer(FromText<v1::CommitResponse>("revision: 42"))};
    if (loses_response) {
      transport_->script.push_front(FailsWith(RpcCode::kUnavailable));
    }
    interrupt_check = [&, has_sent = false]() mutable {
      return !std::exchange(has_sent, true) && OutcomeOf(sender) != "shared";
    };
    EXPECT_EQ(SendCommit(link_, {.mutations = {{.key = "b"}}}).value(), 42U);
    EXPECT_EQ(SentCommit(0).mutations_size(), 2);
  }
}

TEST_F(CallGrouperTest, AGetTakesItsOwnResultOrAsksAgain) {
  const char* const own = "results { count: 1 entries { key: 'b' value: 'B' } }";
  for (const char* result : {own, "results { rest { key: 'b' } }"}) {
    Saturate(link_.gets());
    Caller& sender = Join("a");
    PassDelay();
    transport_->script = {{.response = Results("results {}").response + Results(result).response},
                          Results(own)};
    interrupt_check = [&] { return OutcomeOf(sender) != "shared"; };
    const auto response = ReadCurrent(shared_, {.queries = {QueryOf("b")}});
    EXPECT_EQ(response.value().results.at(0).entries.at(0).value, "B");
    EXPECT_EQ(transport_->sent.size(), result == own ? 1U : 2U);
  }
}

TEST_F(CallGrouperTest, AGetNeverJoinsARequestThatWasSent) {
  interrupt_check = [this] {
    EXPECT_EQ(Join("late").index(), 0U);
    std::exchange(transport_->waiting, {}).at(0)(Results("results {} results {}"));
    return false;
  };
  EXPECT_EQ(RunPair(link_.gets(), {}), "shared");
  EXPECT_EQ(FromBytes<v1::ReadRequest>(transport_->sent.at(0).request).queries_size(), 2);
}

TEST_F(CallGrouperTest, NoCallWaitsAfterABurstOrLongBehindStalledCalls) {
  RunPair(link_.writes(), {Attempt()});
  callers_.clear();
  EXPECT_EQ(OutcomeOf(Join("lone")), "alone");
  Saturate(link_.writes());
  Caller& next = Join("a");
  clock_->Advance(CallGrouper::kDelayMax);
  EXPECT_EQ(OutcomeOf(next), "alone");
}

TEST_F(CallGrouperTest, AGroupIsSentOnceItHasHalfOfTheCallers) {
  for (const bool others_leave : {false, true}) {
    Saturate(link_.writes());
    Caller& sender = Join("a");
    Join("b");
    for (std::size_t i = 0; i < CallGrouper::kUngroupedCallersMax - 2; ++i) {
      others_leave ? callers_[i].reset() : static_cast<void>(Join("c"));
    }
    transport_->script = {Attempt()};
    EXPECT_EQ(OutcomeOf(sender), "shared");
  }
}

TEST_F(CallGrouperTest, AFullGroupIsSentAtOnce) {
  for (const std::size_t key_bytes : {std::size_t{1}, CallGrouper::kGroupBytesMax / 4}) {
    Saturate(link_.writes());
    const std::string key(key_bytes, 'k');
    Caller& sender = Join(key);
    while (Join(key).index() > 0) {
    }
    transport_->script = {Attempt()};
    EXPECT_EQ(OutcomeOf(sender), "shared");
    EXPECT_EQ(sender.group_size(), key_bytes == 1 ? CallGrouper::kGroupCallersMax : 4);
    clock_->Advance(CallGrouper::kDelayMax);
    EXPECT_EQ(OutcomeOf(*callers_.back()), "alone");
  }
}

TEST_F(CallGrouperTest, ARefusalSplitsTheGroupAndPausesGrouping) {
  for (const Attempt& refusal :
       {FailsWith(RpcCode::kPermissionDenied), FailsWith(RpcCode::kInvalidArgument),
        FailsBecause(Reason::kKeyspaceNotFound), FailsBecause(Reason::kRefused), Held(),
        Pushback("the leader's disk is full")}) {
    EXPECT_EQ(RunPair(link_.gets(), {refusal}), "alone");
    EXPECT_EQ(RunPair(link_.writes(), {refusal}), "alone");
    EXPECT_EQ(OutcomeOf(Join("next")), "alone");
  }
  EXPECT_EQ(RunPair(link_.gets(), {FailsWith(RpcCode::kDataLoss)}), "alone");
}

TEST_F(CallGrouperTest, WritesThatMayBeAppliedKeepTheirRequestId) {
  const Attempt lost = FailsWith(RpcCode::kUnavailable);
  EXPECT_EQ(RunPair(link_.writes(), {lost, Pushback("busy"), {}}), "shared");
  EXPECT_EQ(SentCommit(2).request_id().sequence(), SentCommit(0).request_id().sequence());
  EXPECT_EQ(SentCommit(2).mutations_size(), 0);
  EXPECT_EQ(SentCommit(2).read_sets_size(), 1);
}

TEST_F(CallGrouperTest, OnlyTheLogSplitsWritesThatMayBeApplied) {
  const Attempt lost = FailsWith(RpcCode::kUnavailable);
  for (const Attempt& result :
       {FailsBecause(Reason::kConflict), FailsBecause(Reason::kKeyspaceNotFound),
        Attempt{.code = RpcCode::kInvalidArgument, .text = "are reserved for keyspaces"},
        Attempt{.code = RpcCode::kFailedPrecondition,
                .text = "no majority of the voters' clocks agrees"}}) {
    EXPECT_EQ(RunPair(link_.writes(), {lost, result}), "alone");
  }
  for (const Attempt& refusal :
       {FailsWith(RpcCode::kPermissionDenied), FailsWith(RpcCode::kInvalidArgument),
        FailsBecause(Reason::kRefused), FailsBecause(Reason::kSessionExpired)}) {
    EXPECT_EQ(RunPair(link_.writes(), {lost, refusal, FailsBecause(Reason::kConflict)}), "unknown");
  }
}

TEST_F(CallGrouperTest, GetsStayTogetherWhileTheirProbeIsSlowToo) {
  int checks = 0;
  interrupt_check = [&] {
    clock_->Advance(CallGrouper::kSlowTime);
    if (++checks >= 4) {  // The probe's response arrives just before the group's.
      transport_->waiting.back()(Results("results {} results {}"));
      transport_->waiting.pop_back();
    }
    return false;
  };
  EXPECT_EQ(RunPair(link_.gets(), {}), "shared");
  ASSERT_EQ(transport_->sent.size(), 2U);
  EXPECT_EQ(FromBytes<v1::ReadRequest>(transport_->sent.back().request).queries_size(), 0);
}

TEST_F(CallGrouperTest, CallsWithAShortTimeoutFormNoGroups) {
  const ClusterLink link(
      {.url = ParseClusterUrl("firn://a:1?timeout=220ms").value(),
       .make_dependencies = [this](const ClientOptions&) { return dependencies_; }},
      {.endpoints = {"a:1"}});
  EXPECT_FALSE(link.may_group());
}

TEST_F(CallGrouperTest, GetsThatTheirProbeOvertakesAreSplitAndKeepTheirDeadlines) {
  interrupt_check = [this] {
    clock_->Advance(500ms);
    transport_->script.resize(transport_->sent.size() == 1 ? 1 : 0);
    return false;
  };
  EXPECT_EQ(RunPair(link_.gets(), {}), "alone");
  transport_->script = {Attempt()};
  const auto encode = [](const RequestTag&) { return std::string(); };
  EXPECT_TRUE(link_.Call(kReadMethod, encode, callers_.back()->time_spent()));
  EXPECT_EQ(transport_->sent.back().timeout_max, 8999ms);
}

TEST_F(CallGrouperTest, AnInterruptEndsOnlyItsOwnCall) {
  const auto [sender, second] = JoinPair(link_.writes());
  Caller& third = Join("c");
  interrupt_check = [] { return true; };
  EXPECT_EQ(OutcomeOf(sender), "unknown");
  EXPECT_EQ(WriteIdOf(second.Await().error()), "7-2");
  callers_.erase(callers_.begin(), callers_.end() - 1);
  ASSERT_EQ(transport_->sent.size(), 2U);
  EXPECT_EQ(transport_->sent.back().request, EncodeFence({7, 2}));
  for (const auto& answer : std::exchange(transport_->waiting, {})) {
    answer({});
  }
  EXPECT_EQ(OutcomeOf(third), "shared");
}

TEST_F(CallGrouperTest, AWriteThatLeavesAnUnsentGroupIsNeverSent) {
  const auto [sender, second] = JoinPair(link_.writes());
  interrupt_check = [] { return true; };
  EXPECT_EQ(OutcomeOf(second), kInterrupted);
  interrupt_check = [] { return false; };
  transport_->script = {FailsBecause(Reason::kConflict)};
  EXPECT_EQ(OutcomeOf(sender), "alone");
  EXPECT_EQ(SentCommit(0).mutations_size(), 0);
}

TEST_F(CallGrouperTest, CloseEndsAnUnsentGroup) {
  const auto [sender, second] = JoinPair(link_.writes());
  transport_->script = {Attempt()};
  link_.Close();
  EXPECT_EQ(OutcomeOf(sender), ClosedError().context);
  EXPECT_EQ(OutcomeOf(second), ClosedError().context);
  EXPECT_EQ(transport_->sent.size(), 1U);  // It closes the session.
}

}  // namespace
}  // namespace firn::client::call_grouper_test
