// SPDX-License-Identifier: Apache-2.0
//
// Tests how the client handles each kind of node failure, using scripted nodes and virtual time.
#include "client/calls/retry_loop.h"

#include <gtest/gtest.h>

#include <optional>

#include "client/calls/failures_testing.h"
#include "client/calls/transport_testing.h"
#include "client/client_testing.h"
#include "client/snapshot_reader.h"

namespace firn::client::retry_loop_test {
namespace {

using std::chrono::milliseconds;

v1::OpenSessionResponse Session(std::uint64_t id) {
  v1::OpenSessionResponse response;
  response.set_session(id);
  return response;
}

v1::PutResponse Written(std::uint64_t revision) {
  v1::PutResponse response;
  response.set_revision(revision);
  return response;
}

v1::GetResponse Found(const std::string& value) {
  v1::GetResponse response;
  response.set_found(true);
  response.set_value(value);
  return response;
}

class CallerTest : public ::testing::Test {
 protected:
  Client& client() {
    if (!client_) {
      client_ =
          Client::Make(options_,
                       {.transport = transport_, .alarms = alarms_, .clock = clock_, .seed = 1})
              .value();
    }
    return *client_;
  }

  void Script(std::vector<Attempt> attempts) {
    transport_->script.assign(attempts.begin(), attempts.end());
  }
  std::vector<std::string> Asked() const {
    std::vector<std::string> nodes;
    for (const OutgoingRequest& outgoing : transport_->sent) {
      nodes.push_back(outgoing.endpoint);
    }
    return nodes;
  }
  v1::RequestId IdOf(std::size_t outgoing) const {
    v1::PutRequest request;
    EXPECT_TRUE(request.ParseFromString(transport_->sent[outgoing].request));
    return request.request_id();
  }
  using Nodes = std::vector<std::string>;

  ClientOptions options_{.endpoints = {"a:1", "b:2", "c:3"}};
  std::shared_ptr<ScriptedTransport> transport_ = std::make_shared<ScriptedTransport>();
  std::shared_ptr<ManualClock> clock_ = std::make_shared<ManualClock>();
  std::shared_ptr<InstantAlarms> alarms_ = std::make_shared<InstantAlarms>(clock_);
  std::unique_ptr<Client> client_;
};

TEST_F(CallerTest, FollowsARedirectImmediatelyAndCachesTheLeader) {
  Script({FailsBecause(Reason::kNotLeader, "x:9"), Answer(Found("1")), Answer(Found("2"))});
  EXPECT_EQ(GetValue(client(), "k").value(), "1");
  EXPECT_EQ(GetValue(client(), "k").value(), "2");
  EXPECT_EQ(Asked(), (Nodes{"a:1", "x:9", "x:9"}));
  EXPECT_TRUE(alarms_->delays.empty());
  EXPECT_EQ(client().leader(), "x:9");
}

class SharedFailuresTest : public CallerTest {
 protected:
  // Returns the kind of failure of a new client's put, whose attempts after `first` all fail.
  std::string PutThatFails(const std::vector<Attempt>& first, const Attempt& failure) {
    options_.timeout = milliseconds(1'000);
    transport_->script.assign(1'000, failure);  // Also for the fence, and for closing.
    client_.reset();
    transport_->sent.clear();
    transport_->script.insert(transport_->script.begin(), first.begin(), first.end());
    transport_->script.push_front(Answer(Session(7)));
    const auto put = PutValue(client(), "k", "v");
    return put ? "none" : std::string(Name(put.error().kind));
  }

  std::string WhereRetried() const {
    const std::vector<OutgoingRequest>& sent = transport_->sent;
    if (sent.size() < 3 || std::string_view(sent[2].path) != sent[1].path) {
      return "no";
    }
    return sent[2].endpoint == sent[1].endpoint ? "same" : "next";
  }
};

TEST_F(SharedFailuresTest, RetriesAndFailsAsTheTableSays) {
  for (const FailureCase& each : ReadFailureCases()) {
    EXPECT_EQ(PutThatFails({}, each.attempt), each.failure) << each.row;
    EXPECT_EQ(WhereRetried(), each.retry) << each.row;
  }
}

TEST_F(SharedFailuresTest, OnlyARejectionByTheLogSettlesALostAttempt) {
  for (const FailureCase& each : ReadFailureCases()) {
    const bool keeps_kind = each.is_rejection_by_log || each.failure == "server failure";
    EXPECT_EQ(PutThatFails({FailsWith(rpc::RpcCode::kUnavailable)}, each.attempt),
              keeps_kind ? each.failure : "unknown outcome")
        << each.row;
  }
}

TEST_F(CallerTest, BacksOffInARedirectLoop) {
  std::vector<Attempt> script;
  script.reserve(4);
  for (int i = 0; i < 4; ++i) {
    script.push_back(FailsBecause(Reason::kNotLeader, i % 2 == 0 ? "x:9" : "y:9"));
  }
  script.push_back(Answer(Found("v")));
  Script(script);
  EXPECT_EQ(GetValue(client(), "k").value(), "v");
  EXPECT_EQ(Asked(), (Nodes{"a:1", "x:9", "y:9", "x:9", "y:9"}));
  EXPECT_EQ(alarms_->delays.size(), 1U);
}

TEST_F(CallerTest, RotatesEndpointsWhileThereIsNoLeader) {
  Script({FailsBecause(Reason::kNoLeader), FailsBecause(Reason::kNoLeader),
          FailsWith(rpc::RpcCode::kUnavailable), FailsBecause(Reason::kDraining),
          Answer(Found("v"))});
  EXPECT_EQ(GetValue(client(), "k").value(), "v");
  EXPECT_EQ(Asked(), (Nodes{"a:1", "b:2", "c:3", "a:1", "b:2"}));
  ASSERT_EQ(alarms_->delays.size(), 4U);
  for (std::size_t i = 0; i < 4; ++i) {
    EXPECT_LE(alarms_->delays[i], milliseconds(20 << i));
  }
}

TEST_F(CallerTest, FailsOverWhenTheLeaderDies) {
  Script({FailsBecause(Reason::kNotLeader, "x:9"), Answer(Found("1")),
          FailsWith(rpc::RpcCode::kUnavailable), Answer(Found("2"))});
  EXPECT_EQ(GetValue(client(), "k").value(), "1");
  EXPECT_EQ(GetValue(client(), "k").value(), "2");
  EXPECT_EQ(Asked(), (Nodes{"a:1", "x:9", "x:9", "a:1"}));
}

TEST_F(CallerTest, GivesUpAtTheDeadline) {
  for (int i = 0; i < 1000; ++i) {
    transport_->script.push_back(FailsBecause(Reason::kNoLeader));
  }
  const Reply<std::optional<std::string>> reply = GetValue(client(), "k");
  ASSERT_FALSE(reply);
  EXPECT_EQ(reply.error().kind, FailureKind::kUnavailable);
  EXPECT_NE(reply.error().context.find("as scripted"), std::string::npos);
  EXPECT_LE(clock_->Now(), options_.timeout);
  EXPECT_GT(clock_->Now(), options_.timeout - milliseconds(1000));
}

TEST_F(CallerTest, TimeoutDoesNotHideTheOverloadReason) {
  Attempt full = FailsBecause(Reason::kOverloaded);
  full.text = "the disk is full";
  Script({Answer(Session(7)), full});
  for (int i = 0; i < 1000; ++i) {
    transport_->script.push_back(FailsWith(rpc::RpcCode::kDeadlineExceeded));
  }
  const Reply<std::uint64_t> reply = PutValue(client(), "k", "v");
  ASSERT_FALSE(reply);
  EXPECT_TRUE(reply.error().context.ends_with(
      ": as scripted; previous error: a:1: the disk is full; write ID 7-1"))
      << reply.error().context;
}

TEST_F(CallerTest, CapsAnAttemptByItsTimeoutAndTheDeadline) {
  options_.timeout = milliseconds(2'100);
  Script({FailsBecause(Reason::kOverloaded, "", 1'500), Answer(Found("v"))});
  EXPECT_EQ(GetValue(client(), "k").value(), "v");
  EXPECT_EQ(transport_->sent[0].timeout, milliseconds(2'000));
  EXPECT_LE(transport_->sent[1].timeout, milliseconds(600));
}

TEST_F(CallerTest, ExtendsTheTimeoutForALargeRequest) {
  options_.timeout = milliseconds(60'000);
  Script({Answer(Session(7)), FailsWith(rpc::RpcCode::kDeadlineExceeded), Answer(Written(5))});
  EXPECT_EQ(PutValue(client(), "k", std::string(std::size_t{15} << 20, 'v')).value(), 5U);
  EXPECT_GT(transport_->sent[1].timeout, milliseconds(17'000));
  EXPECT_GT(transport_->sent[2].timeout, milliseconds(34'000));  // Doubled for a slow link.
}

TEST_F(CallerTest, UsesTheFullDeadlineAfterAPartialResponse) {
  options_.timeout = milliseconds(60'000);
  Attempt late = FailsWith(rpc::RpcCode::kDeadlineExceeded);
  Script({late, late, Answer(Found("v"))});
  transport_->script[1].has_begun = true;
  EXPECT_EQ(GetValue(client(), "k").value(), "v");
  EXPECT_EQ(transport_->sent[0].timeout, milliseconds(2'000));
  EXPECT_EQ(transport_->sent[1].timeout, milliseconds(4'000));
  EXPECT_GT(transport_->sent[2].timeout, milliseconds(50'000));
}

TEST_F(CallerTest, GivesSlowCallsTheFullDeadline) {
  Script({Answer(v1::TriggerCompactionResponse())});
  EXPECT_TRUE(client().Call(v1::TriggerCompactionRequest(), {.timeout = milliseconds(60'000)}));
  EXPECT_EQ(transport_->sent[0].timeout, milliseconds(60'000));
}

TEST_F(CallerTest, WaitsAsLongAsAnOverloadedNodeAsks) {
  Script({FailsBecause(Reason::kOverloaded, "", 700), Answer(Found("v"))});
  EXPECT_EQ(GetValue(client(), "k").value(), "v");
  EXPECT_EQ(Asked(), (Nodes{"a:1", "a:1"}));
  ASSERT_EQ(alarms_->delays.size(), 1U);
  EXPECT_GE(alarms_->delays[0], milliseconds(700));
}

TEST_F(CallerTest, HugeRetryHintDoesNotOutlastTheCall) {
  Script({FailsBecause(Reason::kOverloaded, "", ~std::uint64_t{0})});
  EXPECT_EQ(GetValue(client(), "k").error().kind, FailureKind::kUnavailable);
  EXPECT_TRUE(alarms_->delays.empty());
}

TEST_F(CallerTest, RetriesAWriteWithTheSameId) {
  Script({Answer(Session(7)), FailsBecause(Reason::kOutcomeUnknown),
          FailsWith(rpc::RpcCode::kDeadlineExceeded), FailsBecause(Reason::kNodeStopped),
          Answer(Written(5)), Answer(Written(6))});
  EXPECT_EQ(PutValue(client(), "k", "v").value(), 5U);
  EXPECT_EQ(PutValue(client(), "k", "w").value(), 6U);
  ASSERT_EQ(transport_->sent.size(), 6U);
  for (std::size_t i = 1; i <= 4; ++i) {
    EXPECT_EQ(IdOf(i).session(), 7U);
    EXPECT_EQ(IdOf(i).sequence(), 1U);
  }
  EXPECT_EQ(IdOf(5).sequence(), 2U);
}

TEST_F(CallerTest, DoesNotRetryAnAmbiguousWriteWithoutId) {
  Script({FailsBecause(Reason::kNoLeader), FailsBecause(Reason::kOutcomeUnknown)});
  EXPECT_EQ(client().Call(v1::RemoveMemberRequest()).error().kind, FailureKind::kUnknownOutcome);
  EXPECT_EQ(transport_->sent.size(), 2U);
}

TEST_F(CallerTest, PinnedCallUsesOnlyItsEndpoint) {
  Script({FailsBecause(Reason::kNoLeader), Answer(v1::GetStatusResponse()),
          FailsBecause(Reason::kNotLeader, "x:9")});
  EXPECT_TRUE(client().Call(v1::GetStatusRequest(), {.endpoint = "c:3"}));
  EXPECT_EQ(client().Call(v1::GetRequest(), {.endpoint = "c:3"}).error().kind,
            FailureKind::kRefused);
  EXPECT_EQ(Asked(), (Nodes{"c:3", "c:3", "c:3"}));
  EXPECT_EQ(client().leader(), "");
}

TEST_F(CallerTest, PinnedWriteOpensItsSessionOnTheSameNode) {
  Script({Answer(Session(7)), Answer(Written(5)), Answer(Session(8)), Answer(Written(6))});
  v1::PutRequest request;
  request.set_key("k");
  EXPECT_TRUE(client().Call(request, {.endpoint = "x:9"}));
  EXPECT_TRUE(client().Call(request));
  EXPECT_EQ(Asked(), (Nodes{"x:9", "x:9", "a:1", "a:1"}));
  EXPECT_EQ(IdOf(1).session(), 7U);
  EXPECT_EQ(IdOf(3).session(), 8U);
}

TEST_F(CallerTest, AllowsForwardingOnlyAfterDirectAttemptsFail) {
  for (int i = 0; i < 4; ++i) {
    transport_->script.push_back(FailsWith(rpc::RpcCode::kUnavailable));
  }
  transport_->script.push_back(Answer(Found("v")));
  EXPECT_EQ(GetValue(client(), "k").value(), "v");
  std::vector<bool> forwarded;
  for (const OutgoingRequest& outgoing : transport_->sent) {
    forwarded.push_back(outgoing.may_forward);
  }
  EXPECT_EQ(forwarded, (std::vector<bool>{false, false, false, true, false}));
}

// A forwarded request hangs if the node has not yet noticed that the leader died.
TEST_F(CallerTest, UsesAShortTimeoutForForwardedAttempts) {
  Script({Answer(Session(7))});
  for (int i = 0; i < 7; ++i) {
    transport_->script.push_back(
        FailsWith(i % 4 == 3 ? rpc::RpcCode::kDeadlineExceeded : rpc::RpcCode::kUnavailable));
  }
  transport_->script.push_back(Answer(Written(5)));
  EXPECT_EQ(PutValue(client(), "k", "v").value(), 5U);
  EXPECT_EQ(transport_->sent[4].timeout, milliseconds(500));
  EXPECT_EQ(transport_->sent[5].timeout, milliseconds(2'000));
  EXPECT_EQ(transport_->sent[8].timeout, milliseconds(1'000));
}

TEST_F(CallerTest, CloseFailsCallsInFlight) {
  alarms_->is_paused = true;
  std::vector<FailureKind> ends;
  for (int i = 0; i < 2; ++i) {
    v1::PutRequest request;
    request.set_key("k");
    client().Start(request, {}, [&](const Reply<v1::PutResponse>& reply) {
      ends.push_back(reply.error().kind);
    });
  }
  v1::GetRequest request;
  client().Start(request, {},
                 [&](const Reply<v1::GetResponse>& reply) { ends.push_back(reply.error().kind); });
  EXPECT_TRUE(ends.empty());
  client().Close();
  EXPECT_EQ(ends, (std::vector<FailureKind>(3, FailureKind::kClosed)));
  EXPECT_EQ(GetValue(client(), "k").error().kind, FailureKind::kClosed);
}

TEST_F(CallerTest, RejectsInvalidOptions) {
  for (const char* endpoint : {"", "host", "host:", ":1", "host:12x"}) {
    EXPECT_FALSE(Client::Make({.endpoints = {endpoint}})) << endpoint;
  }
  EXPECT_FALSE(Client::Make({.endpoints = {}}));
  EXPECT_FALSE(Client::Make({.timeout = milliseconds(0)}));
  EXPECT_FALSE(Client::Make({.tls = {.is_on = true, .certificate = "c"}}));
}

}  // namespace
}  // namespace firn::client::retry_loop_test
