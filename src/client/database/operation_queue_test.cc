// SPDX-License-Identifier: Apache-2.0
//
// Operations through a Connection's callback form, against a member that keeps sessions' results.
#include "client/database/operation_queue.h"

#include <gtest/gtest.h>

#include "client/database/cluster_connection.h"
#include "client/database/virtual_cluster_testing.h"
#include "db/remote/cold_refusal.h"
#include "firn/v1/cluster.pb.h"
#include "firn/v1/database.pb.h"

namespace firn::client::operation_queue_test {
namespace {

using namespace std::chrono_literals;
using rpc::RpcCode;
using Step = VirtualCluster::Step;
using Words = std::vector<std::string>;
using Counts = std::map<std::string, int>;

bool is_interrupted = false;

v1::Failure FailureOf(const std::string& detail) {
  return FromText<v1::Failure>("code: 10 message: 'no' detail { " + detail + " }");
}
Step FailsCommits(const std::string& detail) {
  v1::ExchangeResponse response;
  *response.mutable_commits_failure() = FailureOf(detail);
  return {.responses = {{0ms, response.SerializeAsString()}}};
}
Step OldServer() {
  return {{.code = RpcCode::kUnimplemented,
           .text = "unknown method /firn.v1.DatabaseService/Exchange"}};
}

// A get returns its key, and a put the length of its key as the revision. The keys "cold", "bad",
// "held" and "stale" are special in an Exchange.
class OperationQueueTest : public ::testing::Test {
 protected:
  struct Submitted {
    std::string key;
    remote::ReadRequest read{};
    remote::CommitRequest commit{};
    std::string outcome = "pending";
    std::string write_id{};
    std::unique_ptr<remote::PendingRead> pending_read{};
    std::unique_ptr<remote::PendingCommit> pending_commit{};
  };

  void SetUp() override {
    is_interrupted = false;
    cluster_->serve = std::bind_front(&OperationQueueTest::Serve, this);
    const auto make = [this](const ClientOptions&) {
      return Dependencies{cluster_, cluster_, cluster_->clock, 1};
    };
    setup_ = {.url = ParseClusterUrl("firn://a:1").value(),
              .is_interrupted = [] { return is_interrupted; },
              .make_dependencies = make};
    connection_ = OpenConnection(setup_, 0ms).value();
    ASSERT_TRUE(connection_->Commit({.mutations = {{.key = "first"}}}));
    cluster_->sent.clear();
    applied_.clear();
  }

  static std::string Describe(const Error& error) {
    return error.code == ErrorCode::kUnknownOutcome ? "unknown" : error.context;
  }
  Submitted& Get(const std::string& key) {
    Submitted& own = submitted_.emplace_back(Submitted{.key = key});
    own.read.queries = {{.span = {.lower = own.key, .is_key = true}}};
    const auto done = [&own](remote::PendingRead& pending) {
      const Result<remote::ReadResponse> read = pending.Take();
      own.outcome =
          read ? std::string(read->results.at(0).entries.at(0).value) : Describe(read.error());
    };
    own.pending_read = connection_->StartRead(own.read, done).value();
    own.pending_read->Send();
    return own;
  }
  Submitted& Put(const std::string& key) {
    Submitted& own = submitted_.emplace_back(Submitted{.key = key});
    own.commit.mutations = {{.key = own.key}};
    const auto done = [&own](remote::PendingCommit& pending) {
      const Result<remote::CommitResponse> response = pending.Take();
      own.outcome = response ? std::to_string(response->revision) : Describe(response.error());
      own.write_id = response ? "" : WriteIdOf(response.error());
    };
    own.pending_commit = connection_->StartCommit(own.commit, done).value();
    own.pending_commit->Send();
    return own;
  }
  Words OutcomesAfter(std::chrono::milliseconds time) {
    cluster_->PassTime(time);
    Words outcomes;
    for (const Submitted& each : submitted_) {
      outcomes.push_back(each.outcome);
    }
    return outcomes;
  }
  Counts Calls() const {
    Counts counts;
    for (const auto& [method, sent] : cluster_->sent) {
      counts[method] = static_cast<int>(sent.size());
    }
    return counts;
  }
  v1::ExchangeRequest SentExchange(std::size_t index) const {
    return FromBytes<v1::ExchangeRequest>(cluster_->sent.at("Exchange").at(index).request);
  }

  Step Serve(const std::string& method, const OutgoingRequest& outgoing) {
    if (method == "Exchange") {
      return ServeExchange(FromBytes<v1::ExchangeRequest>(outgoing.request));
    }
    if (method == "Commit") {
      return ServeCommit(FromBytes<v1::CommitRequest>(outgoing.request));
    }
    if (method == "Read") {
      return {Answer(ResponseTo(FromBytes<v1::ReadRequest>(outgoing.request)))};
    }
    if (method == "GetStatus") {
      return {Answer(FromText<v1::GetStatusResponse>(
          "cluster_id: 1 node_id: 1 leader_id: 1 members { node_id: 1 client_address: 'a:1' }"))};
    }
    return {Answer(FromText<v1::OpenSessionResponse>("session: " + std::to_string(++session_))),
            session_delay_};
  }
  static v1::ReadResponse ResponseTo(const v1::ReadRequest& request) {
    v1::ReadResponse response;
    for (const v1::Query& query : request.queries()) {
      v1::QueryResult& result = *response.add_results();
      result.set_count(1);
      result.add_entries()->set_key(query.span().key());
      result.mutable_entries(0)->set_value(query.span().key());
    }
    return response;
  }
  v1::CommitResponse Apply(const v1::CommitRequest& commit) {
    const std::string& key = commit.mutations(0).put().key();
    ++applied_[key];
    return FromText<v1::CommitResponse>("revision: " + std::to_string(key.size()));
  }
  Step ServeCommit(const v1::CommitRequest& commit) {
    const auto [result, is_new] = results_.try_emplace(commit.request_id().ShortDebugString());
    if (!commit.mutations().empty()) {
      EXPECT_TRUE(is_new);
      return {Answer(Apply(commit)), commit.mutations(0).put().key() == "held" ? 900ms : 0ms};
    }
    if (result->second.commits_size() > 1) {
      return {{.code = RpcCode::kFailedPrecondition,
               .detail = {.cause = rpc::Cause::kIdOfOtherCommits,
                          .effect = rpc::Effect::kPossiblyApplied}}};
    }
    return {result->second.commits().empty() ? FailsBecause(Reason::kConflict)
                                             : Answer(result->second.commits(0).response())};
  }
  v1::ExchangeResponse OutcomesOfCommits(const v1::ExchangeRequest& request) {
    const v1::RequestId& id = request.has_fence() ? request.fence() : request.request_id();
    const auto [result, is_new] = results_.try_emplace(id.ShortDebugString());
    for (int i = 0; is_new && i < request.commits_size(); ++i) {
      auto& outcome = *result->second.add_commits();
      outcome.set_index(static_cast<std::uint32_t>(i));
      const std::string& key = request.commits(i).mutations(0).put().key();
      if (key == "held" || key == "stale") {
        *outcome.mutable_failure() =
            FailureOf(key == "held" ? kNotRun : "reason: CONFLICT effect: EFFECT_NEVER_APPLIED");
      } else {
        *outcome.mutable_response() = Apply(request.commits(i));
      }
    }
    if (result->second.commits().empty()) {
      *result->second.mutable_commits_failure() = FailureOf(kNotRun);
    }
    return result->second;
  }
  Step ServeExchange(const v1::ExchangeRequest& request) {
    if (lacks_exchange_) {
      return OldServer();
    }
    Step step;
    if (request.has_fence()) {
      step.attempt = Answer(OutcomesOfCommits(request));
    } else if (!request.commits().empty()) {
      step.responses.emplace(0ms, OutcomesOfCommits(request).SerializeAsString());
    }
    for (int i = request.reads_size() - 1; i >= 0; --i) {
      v1::ExchangeResponse response;
      auto& outcome = *response.add_reads();
      outcome.set_index(static_cast<std::uint32_t>(i));
      const std::string& key = request.reads(i).queries(0).span().key();
      if (key == "bad") {
        *outcome.mutable_failure() = FailureOf("cause: CAUSE_DATA_CORRUPT");
      } else {
        *outcome.mutable_response() = ResponseTo(request.reads(i));
      }
      step.responses.emplace(key == "cold" ? 500ms : 0ms, response.SerializeAsString());
      step.delay = key == "cold" ? 500ms : step.delay;
    }
    return losses_-- > 0 ? loss_ : step;
  }

  static constexpr const char* kNotRun = "cause: CAUSE_NOT_RUN effect: EFFECT_NEVER_APPLIED";

  Counts applied_;
  std::map<std::string, v1::ExchangeResponse> results_;  // By request ID.
  int session_ = 6;
  std::chrono::milliseconds session_delay_{0};
  bool lacks_exchange_ = false;
  int losses_ = 0;  // The next exchanges are run, but get `loss_` for a response.
  Step loss_{FailsWith(RpcCode::kUnavailable)};
  const std::shared_ptr<VirtualCluster> cluster_ = std::make_shared<VirtualCluster>();
  std::deque<Step>& script_ = cluster_->script["Exchange"];
  LinkSetup setup_;
  std::shared_ptr<remote::Connection> connection_;
  std::deque<Submitted> submitted_;
};

TEST_F(OperationQueueTest, WhatIsQueuedLeavesInOneCallWithoutATimer) {
  Get("a");
  Put("b");
  Get("c");
  Put("dd");
  EXPECT_EQ(connection_->Commit({.mutations = {{.key = "eee"}}}).value().revision, 3U);
  EXPECT_EQ(OutcomesAfter(0ms), (Words{"a", "1", "c", "2"}));
  EXPECT_EQ(Calls(), (Counts{{"Exchange", 1}}));
  EXPECT_EQ(cluster_->alarms, 0);
}

TEST_F(OperationQueueTest, ALoneOperationIsAPlainCallAndJoinsNoneThatWasSent) {
  Get("cold");
  Get("cold");
  cluster_->PassTime(1ms);
  Get("a");
  cluster_->PassTime(0ms);
  Put("b");
  EXPECT_EQ(OutcomesAfter(0ms), (Words{"pending", "pending", "a", "1"}));
  EXPECT_EQ(Calls(), (Counts{{"Exchange", 1}, {"Read", 1}, {"Commit", 1}}));
}

TEST_F(OperationQueueTest, CallsStayWithinTheProtocolsLimits) {
  for (int i = 0; i < 2'500; ++i) {
    Get(std::to_string(i));
    Put(std::to_string(i));
  }
  cluster_->PassTime(0ms);
  EXPECT_EQ(Calls(), (Counts{{"Exchange", 3}}));
  EXPECT_EQ(SentExchange(0).reads_size(), 1'024);
  EXPECT_EQ(SentExchange(0).commits_size(), 1'024);
  EXPECT_EQ(applied_.size(), 2'500U);
  for (int i = 0; i < 20; ++i) {
    Put(std::string(60'000, 'k'));
  }
  Put(std::string(OperationQueue::kShareableBytesMax, 'k'));
  EXPECT_EQ(std::ranges::count(OutcomesAfter(0ms), "pending"), 0);
  EXPECT_EQ(Calls(), (Counts{{"Exchange", 5}, {"Commit", 1}}));
  EXPECT_LT(SentExchange(3).ByteSizeLong(), 1U << 20);
}

TEST_F(OperationQueueTest, ThousandsOfHeldWritesLeaveIdsForOthers) {
  for (int i = 0; i < 2'000; ++i) {
    Put("held");
  }
  cluster_->PassTime(10ms);
  EXPECT_EQ(cluster_->sent["Commit"].size(), HeldWrites::kPlacesMax);
  submitted_.at(1'000).pending_commit->Cancel();
  const Submitted& other = Put("b");
  cluster_->PassTime(10ms);
  EXPECT_EQ(other.outcome, "1");
  cluster_->PassTime(8s);
  EXPECT_EQ(applied_["held"], 1'999);
}

TEST_F(OperationQueueTest, LoneHeldWritesGiveUpTheirIds) {
  cluster_->serve = [this](const std::string& method, const OutgoingRequest& outgoing) {
    if (outgoing.request.contains("busy")) {
      Attempt held = FailsBecause(Reason::kOverloaded);
      held.detail.cause = rpc::Cause::kKeysHeld;
      held.detail.effect = rpc::Effect::kNotApplied;
      return Step{held, 1'500ms};
    }
    return Serve(method, outgoing);
  };
  for (int i = 0; i < 1'000; ++i) {
    Put("busy");
    cluster_->PassTime(5ms);
    for (int others = 0; others < 10; ++others) {
      const Submitted& other = Put("b");
      cluster_->PassTime(0ms);
      ASSERT_EQ(other.outcome, "1") << i;
    }
  }
  cluster_->PassTime(30s);  // The timeout excludes the wait for a place, too.
  cluster_->serve = [this](const auto&... call) { return Serve(call...); };
  cluster_->PassTime(2s);
  EXPECT_EQ(applied_["busy"], 1'000);
}

TEST_F(OperationQueueTest, APostponedSignalFollowsAllOutcomesOfItsResponse) {
  Words outcomes_at_signal;
  const remote::CommitRequest commit{.mutations = {{.key = "k"}}};
  const auto on_end = [&](remote::PendingCommit& pending) {
    pending.Postpone([&] { outcomes_at_signal.push_back(submitted_.back().outcome); });
  };
  const auto first = connection_->StartCommit(commit, on_end).value();
  Put("bb");
  Put("last");
  cluster_->PassTime(0ms);
  const auto lone = connection_->StartCommit(commit, on_end).value();
  lone->Send();
  cluster_->PassTime(0ms);
  EXPECT_EQ(outcomes_at_signal, (Words{"4", "4"}));
}

TEST_F(OperationQueueTest, AnOutageEndsAllHeldWritesWithinOneTimeout) {
  for (int i = 0; i < 2'000; ++i) {
    Put("held");
  }
  cluster_->PassTime(10ms);
  cluster_->serve = [](auto&&...) { return Step{.delay = 1h}; };
  const Words outcomes = OutcomesAfter(12s);
  EXPECT_EQ(std::ranges::count(outcomes, "pending"), 0);
}

TEST_F(OperationQueueTest, ARefusalOfSomeWritesCostsTheQueuedOnesNoFurtherTimeout) {
  static std::chrono::nanoseconds age;
  setup_.call_age = [] { return age; };
  connection_ = OpenConnection(setup_, 0ms).value();
  for (const rpc::Cause cause : {rpc::Cause::kArchiveUnavailable, rpc::Cause::kNoSpace}) {
    const Step refusal{
        {.code = RpcCode::kResourceExhausted,
         .text = "no",
         .detail = {
             .reason = Reason::kOverloaded, .cause = cause, .effect = rpc::Effect::kNotApplied}}};
    cluster_->serve = [this, refusal](const std::string& method, const OutgoingRequest& outgoing) {
      return outgoing.request.contains("refused") ? refusal : Serve(method, outgoing);
    };
    age = 0s;
    const auto start = cluster_->clock->Now();
    const Error error = connection_->Commit({.mutations = {{.key = "refused"}}}).error();
    EXPECT_EQ(remote::IsColdRefusal(error), cause == rpc::Cause::kArchiveUnavailable);
    age = cluster_->clock->Now() - start;
    EXPECT_GE(age, 9s);

    submitted_.clear();
    Put("refused");
    EXPECT_EQ(OutcomesAfter(0ms), Words{error.context});
    Get("b");
    Put("refused");
    EXPECT_EQ(OutcomesAfter(0ms), (Words{error.context, "b", error.context}));
    Put("a");
    EXPECT_EQ(OutcomesAfter(0ms).back(), "1");
  }
}

TEST_F(OperationQueueTest, AColdOrHeldKeyDelaysNoOther) {
  Get("cold");
  Get("a");
  Put("held");
  Put("b");
  EXPECT_EQ(OutcomesAfter(0ms), (Words{"pending", "a", "pending", "1"}));
  EXPECT_EQ(OutcomesAfter(900ms), (Words{"cold", "a", "4", "1"}));
  // The two late answers share one probe of their member.
  EXPECT_EQ(Calls(), (Counts{{"Exchange", 1}, {"Commit", 1}, {"GetStatus", 1}}));
  EXPECT_EQ(applied_, (Counts{{"b", 1}, {"held", 1}}));
}

TEST_F(OperationQueueTest, ReadsDoNotWaitForASessionNorRetriesForAColdRead) {
  connection_ = OpenConnection(setup_, 0ms).value();
  session_delay_ = 100ms;
  Put("b");
  Get("a");
  EXPECT_EQ(OutcomesAfter(0ms), (Words{"pending", "a"}));
  EXPECT_EQ(OutcomesAfter(100ms), (Words{"1", "a"}));
  script_ = {FailsCommits("reason: OVERLOADED cause: CAUSE_BUSY effect: EFFECT_NOT_APPLIED")};
  script_[0].delay = 1s;
  Put("cc");
  Get("cold");
  EXPECT_EQ(OutcomesAfter(100ms), (Words{"1", "a", "2", "pending"}));
}

TEST_F(OperationQueueTest, AFailureStaysWithItsOperation) {
  cluster_->script["Read"] = {{FailsWith(RpcCode::kInvalidArgument)}};
  Get("bad");
  Get("a");
  Put("stale");
  Put("b");
  EXPECT_EQ(OutcomesAfter(0ms), (Words{"a:1: as scripted", "a", "a:1: no", "1"}));
  EXPECT_EQ(Calls(), (Counts{{"Exchange", 1}, {"Read", 1}}));
}

TEST_F(OperationQueueTest, ARetriedReadKeepsItsDeadline) {
  script_ = {{FailsWith(RpcCode::kInvalidArgument), 1s}};
  Get("a");
  Get("b");
  EXPECT_EQ(OutcomesAfter(1s), (Words{"a", "b"}));
  EXPECT_EQ(cluster_->sent["Read"].back().timeout_max, setup_.url.timeout - 1s);
}

TEST_F(OperationQueueTest, OnlyReadsWithoutAnOutcomeAreRepeated) {
  loss_.responses = {{0ms, FromText<v1::ExchangeResponse>(
                               "reads { index: 0 response { results { count: 1 entries { key: 'a' "
                               "value: 'old' } } } } reads { index: 9 response {} }")
                               .SerializeAsString()}};
  losses_ = 1;
  Get("a");
  Get("b");
  EXPECT_EQ(OutcomesAfter(1s), (Words{"old", "b"}));
  EXPECT_EQ(SentExchange(1).reads_size(), 1);
}

TEST_F(OperationQueueTest, CommitsThatMayBeAppliedAreRepeatedTogether) {
  const auto responds = [](const char* text) {
    return Step{.responses = {{0ms, FromText<v1::ExchangeResponse>(text).SerializeAsString()}}};
  };
  for (const Step& loss :
       {loss_, Step{}, Step{.responses = {{0ms, "\xff"}}}, responds("commits { response {} }"),
        responds("commits { response {} } commits { response {} }"),
        responds("commits { response {} } commits { index: 1 }"),
        FailsCommits("reason: OUTCOME_UNKNOWN")}) {
    submitted_.clear();
    cluster_->sent.clear();
    applied_.clear();
    loss_ = loss;
    losses_ = 1;
    Put("a");
    Put("bb");
    cluster_->PassTime(0ms);
    script_ = {FailsCommits("reason: OVERLOADED cause: CAUSE_NO_SPACE effect: EFFECT_NOT_APPLIED")};
    EXPECT_EQ(OutcomesAfter(1s), (Words{"1", "2"}));
    EXPECT_EQ(applied_, (Counts{{"a", 1}, {"bb", 1}}));
    EXPECT_EQ(SentExchange(2).DebugString(), SentExchange(0).DebugString());
  }
}

TEST_F(OperationQueueTest, CommitsAreSplitOnlyIfNoAttemptCanApplyThem) {
  const Step refusal = FailsCommits("reason: REFUSED effect: EFFECT_NOT_APPLIED");
  for (const std::deque<Step>& script : std::vector<std::deque<Step>>{
           {refusal},
           {FailsCommits("reason: OVERLOADED cause: CAUSE_NO_SPACE effect: EFFECT_NOT_APPLIED")},
           {loss_, FailsCommits(kNotRun)}}) {
    submitted_.clear();
    cluster_->sent.clear();
    script_ = script;
    Put("a");
    Put("bb");
    EXPECT_EQ(OutcomesAfter(1s), (Words{"1", "2"}));
    EXPECT_EQ(Calls()["Commit"], 2);
  }
  submitted_.clear();
  script_ = {loss_, refusal};
  Put("a");
  Put("bb");
  EXPECT_EQ(OutcomesAfter(1s), (Words{"unknown", "unknown"}));
  EXPECT_EQ(Calls()["Commit"], 2);
}

TEST_F(OperationQueueTest, AClusterWithoutExchangeGetsSingleCallsForAWhile) {
  for (const Step& refusal :
       {OldServer(), Step{FailsWith(RpcCode::kPermissionDenied)},
        FailsCommits(
            "reason: REFUSED cause: CAUSE_CLUSTER_LEVEL_TOO_LOW effect: EFFECT_NOT_APPLIED")}) {
    cluster_->sent.clear();
    script_ = {refusal};
    for (int round = 0; round < 2; ++round) {
      submitted_.clear();
      Get("a");
      Put("b");
      Put("cc");
      EXPECT_EQ(OutcomesAfter(0ms), (Words{"a", "1", "2"}));
    }
    EXPECT_EQ(Calls(), (Counts{{"Exchange", 1}, {"Read", 2}, {"Commit", 4}}));
    cluster_->PassTime(OperationQueue::kSingleCallsTime);
  }
}

TEST_F(OperationQueueTest, APlainFenceDecidesCommitsThatAnOldMemberMayHaveGot) {
  script_ = {loss_, OldServer()};
  Put("a");
  Put("bb");
  EXPECT_EQ(OutcomesAfter(1s), (Words{"1", "2"}));
  EXPECT_EQ(cluster_->sent["Commit"].at(0).request, EncodeFence({7, 2}));
  EXPECT_EQ(applied_, (Counts{{"a", 1}, {"bb", 1}}));
}

TEST_F(OperationQueueTest, CommitsThatWereAppliedAreNotRepeatedWhenExchangeDisappears) {
  losses_ = 1;
  const Submitted& first = Put("a");
  Put("bb");
  cluster_->PassTime(0ms);
  lacks_exchange_ = true;
  EXPECT_EQ(OutcomesAfter(2s), (Words{"unknown", "unknown"}));
  EXPECT_EQ(connection_->Settle(first.write_id).value(), WriteOutcome::kForgotten);
  EXPECT_EQ(applied_, (Counts{{"a", 1}, {"bb", 1}}));
}

TEST_F(OperationQueueTest, UnknownWritesHaveTheirOwnIdsAndShareAFence) {
  loss_ = {.delay = 1h};
  losses_ = 1'000;
  const Submitted& stale = Put("stale");
  const Submitted& applied = Put("a");
  EXPECT_EQ(OutcomesAfter(1min), (Words{"unknown", "unknown"}));
  EXPECT_EQ(applied.write_id, "0000000000000001-7-2-1");
  losses_ = 0;
  cluster_->sent.clear();
  Get("b");
  EXPECT_EQ(OutcomesAfter(0ms).back(), "b");
  EXPECT_EQ(Calls()["Exchange"], 1);
  EXPECT_TRUE(SentExchange(0).has_fence());
  for (const auto& connection : {connection_, OpenConnection(setup_, 0ms).value()}) {
    EXPECT_EQ(connection->Settle(stale.write_id).value(), WriteOutcome::kNeverApplied);
    EXPECT_EQ(connection->Settle(applied.write_id).value(), WriteOutcome::kApplied);
  }
}

TEST_F(OperationQueueTest, ACancelledOperationThatWasNotSentNeverIs) {
  Put("a").pending_commit->Cancel();
  Get("b").pending_read->Cancel();
  Put("cc");
  EXPECT_EQ(OutcomesAfter(0ms), (Words{kInterrupted, kInterrupted, "2"}));
  EXPECT_EQ(Calls(), (Counts{{"Commit", 1}}));
}

// The fence of the caller that leaves reaches the log first.
TEST_F(OperationQueueTest, AnInterruptEndsOnlyItsOwnOperation) {
  script_ = {{FailsWith(RpcCode::kUnavailable), 100ms}};
  Put("a");
  Get("b");
  is_interrupted = true;
  const std::string id = WriteIdOf(connection_->Commit({.mutations = {{.key = "left"}}}).error());
  is_interrupted = false;
  EXPECT_EQ(id, "0000000000000001-7-2-1");
  EXPECT_EQ(OutcomesAfter(0ms), (Words{"pending", "pending"}));
  EXPECT_EQ(OutcomesAfter(1s), (Words{"1", "b"}));
  EXPECT_EQ(applied_, (Counts{{"a", 1}}));
  EXPECT_EQ(connection_->Settle(id).value(), WriteOutcome::kNeverApplied);
}

TEST_F(OperationQueueTest, AWriteThatWasGivenUpGetsNoNewId) {
  script_ = {{FailsBecause(Reason::kSessionExpired), 100ms}};
  const Submitted& left = Put("left");
  Put("a");
  cluster_->PassTime(0ms);
  left.pending_commit->Cancel();
  EXPECT_EQ(OutcomesAfter(1s), (Words{"unknown", "1"}));
  EXPECT_EQ(applied_, (Counts{{"a", 1}}));
}

TEST_F(OperationQueueTest, CloseSendsWhatIsQueuedAndEndsWhatWaits) {
  Put("a");
  Get("cold");
  connection_->Close();
  EXPECT_EQ(submitted_.at(0).outcome, "1");
  EXPECT_EQ(submitted_.at(1).outcome, ClosedError().context);
  EXPECT_EQ(connection_->StartRead({}, nullptr).error().code, ErrorCode::kClosed);
}

TEST_F(OperationQueueTest, DestroyingAnOperationEndsIt) {
  Submitted& cold = Get("cold");
  Get("cold");
  cluster_->PassTime(0ms);
  cold.pending_read.reset();
  EXPECT_EQ(OutcomesAfter(500ms), (Words{kInterrupted, "cold"}));
}

}  // namespace
}  // namespace firn::client::operation_queue_test
