// SPDX-License-Identifier: Apache-2.0
#include "client/database/cluster_connection.h"

#include <gtest/gtest.h>

#include "client/calls/failures_testing.h"
#include "client/database/virtual_cluster_testing.h"
#include "db/remote/remote_database.h"
#include "firn/v1/cluster.pb.h"
#include "firn/v1/database.pb.h"

namespace firn::client::cluster_connection_test {
namespace {

using namespace std::chrono_literals;
using rpc::RpcCode;
using Step = VirtualCluster::Step;
using Snapshot = std::shared_ptr<remote::ServerSnapshot>;

bool is_interrupted = false;

Attempt Says(RpcCode code, const char* text, Reason reason = Reason::kUnspecified) {
  return {.code = code, .text = text, .detail = {.reason = reason}};
}

Attempt Overloaded(const char* text) {
  return Says(RpcCode::kResourceExhausted, text, Reason::kOverloaded);
}

std::uint64_t ClusterOf(const OutgoingRequest& outgoing) {
  return ReadErrorDetail(outgoing.metadata).foreign_cluster;
}

Step SlowHandshake() {
  return {{.code = RpcCode::kUnavailable, .text = "timed out", .was_sent = false}, 400ms};
}

class ClusterConnectionTest : public ::testing::Test {
 protected:
  void SetUp() override {
    is_interrupted = false;
    cluster_->serve = std::bind_front(&ClusterConnectionTest::Serve, this);
    ASSERT_TRUE(Open("firn://a:1"));
    cluster_->sent.clear();
  }

  Result<void> Open(const char* url) {
    connection_.reset();
    const LinkSetup setup{.url = ParseClusterUrl(url).value(),
                          .is_interrupted = [] { return is_interrupted; },
                          .make_dependencies =
                              [this](const ClientOptions&) {
                                return Dependencies{cluster_, cluster_, cluster_->clock, 1};
                              }};
    FIRN_TRY_ASSIGN(connection_, OpenConnection(setup, 0ms));
    return {};
  }

  Step Serve(const std::string& method, const OutgoingRequest& outgoing) {
    for (const std::string& key : {outgoing.endpoint, method}) {
      if (faults_.contains(key)) {
        return faults_[key];
      }
    }
    if (const auto own = clusters_.find(outgoing.endpoint);
        own != clusters_.end() && ClusterOf(outgoing) != own->second) {
      return {{.code = RpcCode::kFailedPrecondition,
               .detail = {.foreign_cluster = own->second, .foreign_origin = foreign_origin_}}};
    }
    if (method == "GetStatus") {
      return {Answer(status_)};
    }
    if (method == "Authenticate") {  // Each token is one letter.
      return {{.response = std::string("\x12\x01") + next_token_++}};
    }
    if (method == "Read") {
      return {ServeRead(FromBytes<v1::ReadRequest>(outgoing.request))};
    }
    if (redirects_ && !outgoing.may_forward) {
      return {FailsBecause(Reason::kNotLeader, "a:1")};
    }
    return {Answer(FromText<v1::OpenSessionResponse>(method == "OpenSession" ? "session: 7" : ""))};
  }

  Attempt ServeRead(const v1::ReadRequest& request) {
    if (std::max(request.release_snapshots_size(), request.renew_snapshots_size()) > list_max_) {
      return FailsWith(RpcCode::kInvalidArgument);
    }
    for (const std::string& token : request.release_snapshots()) {
      open_snapshots_.erase(token);
    }
    v1::ReadResponse response;
    if (request.has_open_snapshot()) {
      response.set_snapshot(*open_snapshots_.insert(std::to_string(++snapshots_)).first);
      response.set_snapshot_timeout_ms(60'000);
    }
    return Answer(response);
  }

  Snapshot TakeSnapshot(std::chrono::milliseconds hold_limit = 0ms) {
    return connection_
        ->Read({.opens = remote::ReadRequest::Opens::kAlways,
                .hold = std::vector<remote::Span>(hold_limit > 0ms ? 1 : 0),
                .hold_limit = hold_limit})
        .value()
        .snapshot;
  }
  Result<remote::ReadResponse> Read(const Snapshot& snapshot = nullptr) {
    return connection_->Read({.snapshot = snapshot.get()});
  }
  Result<remote::CommitResponse> Write(const Snapshot& snapshot = nullptr) {
    return connection_->Commit(
        {.mutations = {{.key = "k"}}, .snapshot = snapshot.get(), .releases_snapshot = true});
  }
  // Returns the ID of a write that fails with an unknown outcome. Its fence gets no answer either.
  std::string LoseWrite() {
    faults_["Commit"] = {.delay = 1h};
    const std::string id = WriteIdOf(Write().error());
    cluster_->PassTime(1min);
    faults_.clear();
    cluster_->sent.clear();
    return id;
  }
  const std::vector<OutgoingRequest>& Sent(const char* method) { return cluster_->sent[method]; }
  v1::ReadRequest LastRead() { return FromBytes<v1::ReadRequest>(Sent("Read").back().request); }
  std::chrono::nanoseconds Now() const { return cluster_->clock->Now(); }

  v1::GetStatusResponse status_ = FromText<v1::GetStatusResponse>(R"(
      cluster_id: 1 node_id: 1 leader_id: 1
      members { node_id: 1 client_address: 'a:1' } members { node_id: 2 client_address: 'b:1' })");
  std::map<std::string, Step> faults_;             // By endpoint or method.
  std::map<std::string, std::uint64_t> clusters_;  // The endpoints of other clusters.
  std::uint64_t foreign_origin_ = 0;
  std::set<std::string> open_snapshots_;
  int snapshots_ = 0;
  int list_max_ = 10'000;
  char next_token_ = 'a';
  bool redirects_ = false;
  const std::shared_ptr<VirtualCluster> cluster_ = std::make_shared<VirtualCluster>();
  std::shared_ptr<remote::Connection> connection_;
};

TEST_F(ClusterConnectionTest, OpenFailsSoon) {
  faults_ = {{"GetStatus", {Unreachable()}}};
  EXPECT_EQ(Open("firn://a,b,c").error().code, ErrorCode::kUnavailable);
  faults_ = {{"Authenticate", {FailsWith(RpcCode::kInvalidArgument)}}};
  EXPECT_EQ(Open("firn://ann:x@a:1").error().code, ErrorCode::kInvalidArgument);
  EXPECT_EQ(Sent("Authenticate").size(), 1);
  faults_ = {
      {"Read", {Says(RpcCode::kUnimplemented, "unknown method /firn.v1.DatabaseService/Read")}}};
  EXPECT_EQ(Open("firn://a:1").error().code, ErrorCode::kUnsupported);
  faults_["Authenticate"] = {
      Says(RpcCode::kUnimplemented, "unknown method /etcdserverpb.Auth/Authenticate")};
  EXPECT_EQ(Open("firn://ann:x@a:1").error().code, ErrorCode::kUnsupported);
  EXPECT_LT(Now(), 500ms);
}

TEST_F(ClusterConnectionTest, StaysWithItsClusterWhileAnyMemberAnswers) {
  clusters_["a:1"] = 2;
  faults_["b:1"] = {FailsBecause(Reason::kNoLeader)};
  EXPECT_FALSE(Read());
  faults_.clear();
  ASSERT_TRUE(Write());
  EXPECT_EQ(Sent("Commit").back().endpoint, "b:1");
  EXPECT_EQ(ClusterOf(Sent("Commit").back()), 1);
}

TEST_F(ClusterConnectionTest, RefusesAnotherClusterAtADiscoveredAddress) {
  clusters_["b:1"] = 2;
  faults_["a:1"] = {Unreachable()};
  EXPECT_EQ(Read().error().code, ErrorCode::kUnavailable);
}

TEST_F(ClusterConnectionTest, FollowsARestoreInANewSession) {
  faults_["b:1"] = {Unreachable()};
  for (const std::uint64_t id : {2U, 3U}) {
    clusters_["a:1"] = id;
    ASSERT_TRUE(Write());
    EXPECT_EQ(ClusterOf(Sent("OpenSession").back()), id);
    EXPECT_EQ(FromBytes<v1::CommitRequest>(Sent("Commit").back().request).request_id().sequence(),
              1);
  }
}

TEST_F(ClusterConnectionTest, RefusesAReplacementOnlyIfBothOriginsAreKnownAndDiffer) {
  for (const std::uint64_t own : {0U, 5U}) {
    for (const std::uint64_t foreign : {0U, 5U, 6U}) {
      faults_.clear();
      clusters_.clear();
      status_.set_origin_id(own);
      ASSERT_TRUE(Open("firn://a:1"));
      faults_["b:1"] = {Unreachable()};
      clusters_["a:1"] = 2;
      foreign_origin_ = foreign;
      const Result<remote::CommitResponse> written = Write();
      ASSERT_EQ(written.has_value(), own != 5 || foreign != 6) << own << " " << foreign;
      if (!written) {
        EXPECT_EQ(written.error().code, ErrorCode::kUnavailable);
        EXPECT_NE(written.error().context.find("cluster 0000000000000002, which shares no data "
                                               "with this handle's cluster 0000000000000001"),
                  std::string::npos);
      }
    }
  }
}

TEST_F(ClusterConnectionTest, SendsNoLaterCallUntilAnUnknownWriteIsSettled) {
  const Snapshot snapshot = TakeSnapshot();
  const std::string id = LoseWrite();
  EXPECT_EQ(id, "0000000000000001-7-1");
  faults_["Commit"] = {FailsBecause(Reason::kNoLeader)};
  EXPECT_EQ(Read().error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(Write().error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(connection_->Changes({}).error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(WriteIdOf(connection_->Settle(id).error()), id);
  EXPECT_TRUE(Sent("Changes").empty());
  for (const OutgoingRequest& read : Sent("Read")) {
    EXPECT_EQ(FromBytes<v1::ReadRequest>(read.request).renew_snapshots_size(), 1);
  }
  for (const OutgoingRequest& commit : Sent("Commit")) {
    EXPECT_EQ(commit.request, EncodeFence({7, 1}));
  }
  EXPECT_TRUE(Read(snapshot));
  faults_["Commit"] = {FailsBecause(Reason::kConflict)};
  EXPECT_TRUE(Read());
  faults_["Commit"] = {FailsBecause(Reason::kResultForgotten)};
  EXPECT_EQ(connection_->Settle(id).value(), WriteOutcome::kNeverApplied);
  connection_->Close();
  EXPECT_TRUE(Sent("CloseSession").empty());
}

TEST_F(ClusterConnectionTest, OnlyTheLogDecidesAnUnknownWrite) {
  using enum WriteOutcome;
  const auto refused = [](const char* text) {
    return Says(RpcCode::kFailedPrecondition, text, Reason::kRefused);
  };
  for (const auto& [answer, expected] :
       std::vector<std::pair<Attempt, std::optional<WriteOutcome>>>{
           {{}, kApplied},
           {FailsBecause(Reason::kConflict), kNeverApplied},
           {FailsBecause(Reason::kKeyspaceNotFound), kNeverApplied},
           {refused("an append would exceed the size limit"), kNeverApplied},
           {refused("cannot create a keyspace"), kNeverApplied},
           {FailsBecause(Reason::kSessionExpired), kForgotten},
           {FailsBecause(Reason::kResultForgotten), kForgotten},
           {refused("DatabaseService needs cluster level 7"), kForgotten},
           {refused("for a new reason"), std::nullopt},
           {FailsWith(RpcCode::kUnauthenticated), std::nullopt},
           {Overloaded("the leader's disk is full"), std::nullopt}}) {
    ASSERT_TRUE(Open("firn://a:1"));
    const std::string id = LoseWrite();
    faults_["Commit"] = {answer};
    const Result<WriteOutcome> outcome = connection_->Settle(id);
    EXPECT_EQ(outcome ? std::optional(*outcome) : std::nullopt, expected) << answer.text;
    EXPECT_EQ(Read().has_value(), expected.has_value()) << answer.text;
    EXPECT_EQ(Sent("CloseSession").size(), answer.text.starts_with("DatabaseService") ? 1 : 0);
    faults_.clear();
  }
}

TEST_F(ClusterConnectionTest, AnIdleHandleStopsFencingUntilItCloses) {
  LoseWrite();
  cluster_->PassTime(1h);
  EXPECT_TRUE(cluster_->sent.empty());
  connection_->Close();
  EXPECT_EQ(Sent("Commit").size(), 1);
}

TEST_F(ClusterConnectionTest, NeverResendsAnAmbiguousWriteToARestoredCluster) {
  ASSERT_TRUE(Write());
  clusters_ = {{"a:1", 2}, {"b:1", 2}};
  cluster_->script["Commit"] = {{FailsWith(RpcCode::kUnavailable)}};
  const std::string id = WriteIdOf(Write().error());
  EXPECT_EQ(ClusterOf(Sent("Commit").back()), 1);
  EXPECT_TRUE(Read());
  EXPECT_EQ(connection_->Settle(id).value(), WriteOutcome::kForgotten);
  EXPECT_EQ(connection_->Settle("0000000000000001-7-9").error().code, ErrorCode::kInvalidArgument);
  connection_.reset();
  EXPECT_TRUE(Sent("CloseSession").empty());
}

TEST_F(ClusterConnectionTest, AShortTimeoutLeavesTimeForOtherMembers) {
  for (const char* method : {"GetStatus", "Authenticate", "Read", "OpenSession", "Commit"}) {
    cluster_->script[method] = {{.delay = 1h}};
  }
  ASSERT_TRUE(Open("firn://ann:x@a:1,b:1?timeout=500ms"));
  EXPECT_TRUE(Write());
}

TEST_F(ClusterConnectionTest, AShortTimeoutStillAwaitsTheReportOfAHold) {
  ASSERT_TRUE(Open("firn://a:1?timeout=2s"));
  cluster_->script["Commit"].assign(20, {Overloaded("while a transaction holds its keys"), 1500ms});
  EXPECT_TRUE(Write());
}

TEST_F(ClusterConnectionTest, OpenAndTheFirstWriteWaitForASlowProxy) {
  cluster_->script["GetStatus"].assign(5, SlowHandshake());
  faults_["OpenSession"] = {Answer(FromText<v1::OpenSessionResponse>("session: 7")), 3s};
  ASSERT_TRUE(Open("firn://a:1"));
  EXPECT_TRUE(Write());
}

TEST_F(ClusterConnectionTest, ALoneWriterNeedsNoAlarm) {
  faults_["Authenticate"] = {{.response = "\x12\x01t"}, 1ms};
  faults_["OpenSession"] = {Answer(FromText<v1::OpenSessionResponse>("session: 7")), 1ms};
  ASSERT_TRUE(Open("firn://ann:x@a:1") && Write());
  EXPECT_EQ(cluster_->alarms, 0);
}

TEST_F(ClusterConnectionTest, WaitingForASessionEndsAtTheDeadline) {
  RetryLoop loop({}, {cluster_, cluster_, cluster_->clock, 1});
  faults_["OpenSession"] = {.delay = 1h};
  for (const auto timeout : {300ms, 3000ms}) {
    const auto before = Now();
    EXPECT_EQ(loop.Await(SpecOf(AsWrite(kCommitMethod), "", {timeout})).error().kind,
              FailureKind::kUnavailable);
    EXPECT_LT(Now() - before, timeout + 50ms);
  }
}

TEST_F(ClusterConnectionTest, KeepsASnapshotWhileTheOnlyMemberStalls) {
  status_.mutable_members()->RemoveLast();
  ASSERT_TRUE(Open("firn://a:1"));
  const Snapshot snapshot = TakeSnapshot();
  faults_["a:1"] = SlowHandshake();
  cluster_->After(18s, [this] { faults_.clear(); });
  EXPECT_EQ(Read(snapshot).error().code, ErrorCode::kUnavailable);
  EXPECT_TRUE(Read(snapshot));
}

TEST_F(ClusterConnectionTest, FailsOverToAMemberThatJoinedLater) {
  *status_.add_members() = FromText<v1::Member>("node_id: 3 client_address: 'c:1'");
  cluster_->PassTime(1min);
  ASSERT_TRUE(Read());
  faults_ = {{"a:1", {Unreachable()}}, {"b:1", {Unreachable()}}};
  EXPECT_TRUE(Read());
}

TEST_F(ClusterConnectionTest, AFollowerForwardsIfOnlyThisClientCannotReachTheLeader) {
  faults_["a:1"] = {Unreachable()};
  redirects_ = true;
  ASSERT_TRUE(Write());
  const auto before = Now();
  EXPECT_TRUE(Write());
  EXPECT_EQ(Now(), before);
}

TEST_F(ClusterConnectionTest, ALoginLeavesAHungMemberAndWaitsForAThrottlingOne) {
  cluster_->script["Authenticate"] = {{.delay = 1h}, {{.response = "\x12\x01t"}, 4500ms}};
  ASSERT_TRUE(Open("firn://ann:x@a:1"));
  ASSERT_EQ(Sent("Authenticate").size(), 2);
  EXPECT_EQ(Sent("Authenticate")[1].endpoint, "b:1");
}

TEST_F(ClusterConnectionTest, APasswordNeverLeavesTheSocketOfItsUrl) {
  faults_["Authenticate"] = {Unreachable()};
  EXPECT_FALSE(Open("firn+unix://ann:x@/s"));
  EXPECT_GT(Sent("Authenticate").size(), 1);
  for (const OutgoingRequest& login : Sent("Authenticate")) {
    EXPECT_EQ(login.endpoint, "unix:///s");
  }
}

TEST_F(ClusterConnectionTest, LogsInAgainAmidTheRetriesOfAWrite) {
  ASSERT_TRUE(Open("firn://ann:x@a:1"));
  const std::deque<Step> lost_then_expired{{FailsWith(RpcCode::kUnavailable)},
                                           {FailsWith(RpcCode::kUnauthenticated)}};
  cluster_->script["Commit"] = lost_then_expired;
  ASSERT_TRUE(Write());
  EXPECT_EQ(Sent("Commit").at(2).request, Sent("Commit")[0].request);
  EXPECT_EQ(Sent("Commit")[0].metadata.at(0).second + Sent("Commit")[2].metadata.at(0).second,
            "ab");
  cluster_->script["Commit"] = lost_then_expired;
  faults_["Authenticate"] = {FailsWith(RpcCode::kInvalidArgument)};
  EXPECT_EQ(Write().error().code, ErrorCode::kUnknownOutcome);
  EXPECT_EQ(Write().error().code, ErrorCode::kInvalidArgument);
  faults_.clear();
}

TEST_F(ClusterConnectionTest, MapsEachFailureToItsCode) {
  using enum ErrorCode;
  struct Case {
    Attempt attempt;
    ErrorCode of_read;
    ErrorCode of_write = of_read;
  };
  const auto refused = [](const char* text) {
    return Says(RpcCode::kFailedPrecondition, text, Reason::kRefused);
  };
  for (const Case& each : std::vector<Case>{
           {FailsBecause(Reason::kConflict), kConflict},
           {FailsBecause(Reason::kKeyspaceNotFound), kNotFound},
           {FailsBecause(Reason::kChangesLost), kNotFound},
           {FailsBecause(Reason::kSnapshotLost), kSnapshotLost},
           {FailsBecause(Reason::kNoLeader), kUnavailable},
           {FailsBecause(Reason::kNodeStopped), kUnavailable, kUnknownOutcome},
           {FailsWith(RpcCode::kPermissionDenied), kInvalidArgument},
           {FailsWith(RpcCode::kUnauthenticated), kInvalidArgument},
           {FailsWith(RpcCode::kDataLoss), kCorruption, kUnknownOutcome},
           {Says(RpcCode::kResourceExhausted, "the request has more than 5 fields"),
            kInvalidArgument},
           {Says(RpcCode::kResourceExhausted, "the request is larger than 5 bytes"),
            kInvalidArgument},
           {Says(RpcCode::kResourceExhausted, "6 bytes of metadata, the limit is 5"),
            kInvalidArgument},
           {Overloaded("the leader's disk is full"), kNoSpace},
           {Overloaded("too many snapshots are open"), kUnavailable},
           {Overloaded("too many requests are waiting"), kUnavailable},
           {refused("DatabaseService needs cluster level 7"), kUnsupported},
           {Says(RpcCode::kInvalidArgument,
                 "firn.v1.ReadRequest has field 12, which this member does not know: upgrade it"),
            kUnsupported},
           {refused("no majority of the voters' clocks agrees"), kUnavailable},
           {refused("an append would exceed the size limit"), kInvalidArgument}}) {
    faults_.clear();
    ASSERT_TRUE(Open("firn://a:1"));  // The previous write may be unsettled.
    faults_ = {{"Read", {each.attempt}}, {"Commit", {each.attempt}}};
    const auto before = Now();
    EXPECT_EQ(Read().error().code, each.of_read) << each.attempt.text;
    EXPECT_EQ(Write().error().code, each.of_write) << each.attempt.text;
    EXPECT_LE(Now() - before, 20s);
  }
}

TEST_F(ClusterConnectionTest, GivesEachCauseTheErrorThatTheManualNames) {
  std::set<rpc::Cause> seen{rpc::Cause::kOtherCluster};  // Other tests search for the cluster.
  for (const FailureCase& each : ReadFailureCases()) {
    seen.insert(each.cause);
    if (each.cause == rpc::Cause::kKeysHeld) {  // The call outwaits its deadline instead.
      faults_.clear();
      cluster_->script["Read"].assign(100, {each.attempt, 1s});
      EXPECT_TRUE(Read()) << each.row;
      continue;
    }
    faults_ = {{"Read", {each.attempt}}};
    const ErrorCode code = Read().error().code;
    EXPECT_TRUE(each.cause == rpc::Cause::kUnspecified || code == RowOf(each.cause).error)
        << each.row << " gave " << Name(code);
  }
  EXPECT_EQ(seen.size(), std::size(rpc::kCauses)) << "failures.txt needs a row for each cause";
  faults_.clear();
}

TEST_F(ClusterConnectionTest, KeepsTheCauseOfASessionThatCannotBeOpened) {
  Attempt full = Overloaded("as scripted");
  full.detail.cause = rpc::Cause::kNoSpace;
  full.detail.effect = rpc::Effect::kNotApplied;
  faults_ = {{"OpenSession", {full}}};
  EXPECT_EQ(Write().error().code, ErrorCode::kNoSpace);
  faults_.clear();
}

TEST_F(ClusterConnectionTest, AReadThatCannotRestartAwaitsASilentMemberUntilItsDeadline) {
  const Snapshot snapshot = TakeSnapshot();
  faults_["a:1"] = SlowHandshake();
  cluster_->After(18s, [this] { faults_.clear(); });
  EXPECT_EQ(Read(snapshot).error().code, ErrorCode::kSnapshotLost);
  EXPECT_GT(Now(), 9s);
  EXPECT_TRUE(Read(snapshot));
}

TEST_F(ClusterConnectionTest, LosesASnapshotSoonIfItsMemberIsHungOrDead) {
  const Snapshot snapshot = TakeSnapshot();
  faults_["a:1"] = {.delay = 1h};
  EXPECT_EQ(connection_->Read({.snapshot = snapshot.get(), .can_restart = true}).error().code,
            ErrorCode::kSnapshotLost);
  EXPECT_TRUE(Read());
  EXPECT_EQ(Now(), 3s);
  faults_["a:1"] = {Unreachable()};
  EXPECT_EQ(Read(snapshot).error().code, ErrorCode::kSnapshotLost);
  EXPECT_LT(Now(), 3100ms);
}

TEST_F(ClusterConnectionTest, KeepsASnapshotThroughASlowPageAndABrokenConnection) {
  const Snapshot snapshot = TakeSnapshot();
  cluster_->script["Read"] = {{FailsWith(RpcCode::kUnavailable)}, {.delay = 7s}, {.delay = 7s}};
  EXPECT_TRUE(Read(snapshot));
  EXPECT_EQ(Sent("Read").back().endpoint, "a:1");
}

TEST_F(ClusterConnectionTest, ReleasesTravelWithTheNextRequestOrFollowSoon) {
  for (int i = 0; i < 100; ++i) {
    TakeSnapshot();
    cluster_->PassTime(i % 2 * 1ms);
  }
  EXPECT_EQ(Sent("Read").size(), 100);
  EXPECT_EQ(open_snapshots_.size(), 1);
  EXPECT_EQ(cluster_->alarms, 2);
  cluster_->script["Read"] = {{FailsWith(RpcCode::kPermissionDenied)}};
  EXPECT_FALSE(Read());
  cluster_->PassTime(100ms);
  EXPECT_TRUE(open_snapshots_.empty());
}

TEST_F(ClusterConnectionTest, RenewsAndReleasesInBatchesThatTheMemberTakes) {
  std::vector<Snapshot> snapshots(20);
  std::ranges::generate(snapshots, [this] { return TakeSnapshot(); });
  cluster_->PassTime(60s);
  EXPECT_EQ(Sent("Read").size(), 24);
  EXPECT_EQ(LastRead().renew_snapshots_size(), 20);
  list_max_ = 1;
  snapshots.clear();
  EXPECT_TRUE(Read());
  cluster_->PassTime(100ms);
  EXPECT_TRUE(open_snapshots_.empty());
}

TEST_F(ClusterConnectionTest, ACommitEndsItsHoldAndSnapshot) {
  ASSERT_TRUE(Write(TakeSnapshot(5s)));
  cluster_->PassTime(1min);
  EXPECT_EQ(Sent("Read").size(), 1);
  const auto commit = FromBytes<v1::CommitRequest>(Sent("Commit").at(0).request);
  EXPECT_EQ(commit.hold_id(), LastRead().hold().id());
  EXPECT_EQ(commit.release_snapshots_size(), 1);
}

TEST_F(ClusterConnectionTest, RenewsAHoldUpToItsLimit) {
  const Snapshot snapshot = TakeSnapshot(3100ms);
  cluster_->PassTime(10s);
  EXPECT_EQ(Sent("Read").size(), 1 + 9);
  EXPECT_EQ(LastRead().hold().timeout_ms(), 3100 - 9 * 250);
}

TEST_F(ClusterConnectionTest, ReleasesAHoldAtOnceUnlessItCommits) {
  faults_["Commit"] = {FailsWith(RpcCode::kPermissionDenied)};
  Snapshot snapshot;
  for (const auto& end : std::vector<std::function<void()>>{
           [&] { snapshot->EndHold(); }, [&] { snapshot.reset(); },
           [&] { EXPECT_FALSE(Write(snapshot)); }, [&] { connection_->Close(); }}) {
    snapshot = TakeSnapshot(5s);
    const std::uint64_t id = LastRead().hold().id();
    cluster_->PassTime(100ms);
    end();
    EXPECT_EQ(LastRead().release_hold_id(), id);
  }
}

TEST_F(ClusterConnectionTest, PacesAHeldWriteThatIsAnsweredAtOnce) {
  cluster_->script["Commit"].assign(400, {Overloaded("while a transaction holds its keys")});
  EXPECT_TRUE(Write());
  EXPECT_GE(Now(), 20s);
}

TEST_F(ClusterConnectionTest, KeepsItsPlaceAmongHoldsBeyondTheDeadline) {
  cluster_->script["Read"].assign(20, {Overloaded("other transactions hold these keys"), 1500ms});
  cluster_->script["Commit"].assign(20, {Overloaded("while a transaction holds its keys"), 1500ms});
  const Snapshot snapshot = TakeSnapshot(1s);
  EXPECT_EQ(Sent("Read").back().request, Sent("Read").front().request);
  EXPECT_TRUE(Write());
  EXPECT_EQ(Now(), 60s);
}

TEST_F(ClusterConnectionTest, OpensNoSessionUnlessItWrites) {
  faults_["Keyspace"] = {Answer(FromText<v1::KeyspaceResponse>(R"(keyspaces {
      id { name: 'n' number: 4 } options { expire_after_ms: 5 compression: COMPRESSION_LZ4 } })"))};
  EXPECT_EQ(connection_->OpenKeyspace("n", true, {Compression::kLz4, 5ms})->number, 4);
  EXPECT_TRUE(connection_->ListKeyspaces() && connection_->Commit({.checks = {{}}}));
  EXPECT_TRUE(Sent("OpenSession").empty());
  EXPECT_TRUE(connection_->OpenKeyspace("n", true, {.expire_after = 6ms}));
  connection_.reset();
  EXPECT_EQ(Sent("CloseSession").size(), 1);
}

TEST_F(ClusterConnectionTest, CloseEndsCallsButNotSnapshots) {
  Snapshot snapshot = TakeSnapshot();
  cluster_->script["Read"] = {{.delay = 1h}};
  cluster_->After(5ms, [this] { connection_->Close(); });
  EXPECT_EQ(Read().error().code, ErrorCode::kClosed);
  EXPECT_EQ(Write().error().code, ErrorCode::kClosed);
  EXPECT_EQ(Now(), 5ms);
  EXPECT_TRUE(Read(snapshot));
  snapshot.reset();
  EXPECT_TRUE(open_snapshots_.empty());
  EXPECT_EQ(cluster_.use_count(), 1);
}

TEST_F(ClusterConnectionTest, AnInterruptSaysWhetherTheCallMayHaveWritten) {
  const Snapshot snapshot = TakeSnapshot();
  is_interrupted = true;
  cluster_->script["Read"] = cluster_->script["Commit"] = {{.delay = 1h}};
  EXPECT_EQ(Read(snapshot).error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(Write().error().code, ErrorCode::kUnknownOutcome);
  EXPECT_EQ(Now(), 0s);
}

}  // namespace
}  // namespace firn::client::cluster_connection_test
