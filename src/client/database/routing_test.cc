// SPDX-License-Identifier: Apache-2.0
//
// Where a handle sends its calls, and how many round trips they take, on a model of three members
// in virtual time. A call costs one round trip to its address, and one more for each step among the
// members. The first call to an address also pays for the handshakes.
#include <gtest/gtest.h>

#include "client/database/call_specs.h"
#include "client/database/cluster_connection.h"
#include "client/database/discovery.h"
#include "client/database/virtual_cluster_testing.h"
#include "db/open_remote.h"
#include "firn/v1/cluster.pb.h"
#include "firn/v1/database.pb.h"

namespace firn::client::routing_test {
namespace {

using namespace std::chrono_literals;
using rpc::RpcCode;
using std::chrono::milliseconds;
using Step = VirtualCluster::Step;

class RoutingTest : public ::testing::Test {
 protected:
  static constexpr milliseconds kTrip = 10ms;
  struct Path {
    std::vector<std::uint64_t> members;  // A balancer takes them in turn.
    milliseconds round_trip = kTrip;
    std::size_t turn = 0;
    std::optional<std::chrono::nanoseconds> dialed_at{};
  };

  RoutingTest() { cluster_->serve = std::bind_front(&RoutingTest::Serve, this); }

  Result<void> Open(const std::string& url) {
    connection_.reset();
    for (auto& [address, path] : paths_) {
      path.dialed_at.reset();
    }
    const LinkSetup setup{.url = ParseClusterUrl(url).value(),
                          .make_dependencies = [this](const ClientOptions&) {
                            return Dependencies{cluster_, cluster_, cluster_->clock, 1};
                          }};
    FIRN_TRY_ASSIGN(connection_, OpenConnection(setup, 0ms));
    return {};
  }

  // An address without a path drops all packets.
  Step Serve(const std::string& method, const OutgoingRequest& outgoing) {
    const auto found = paths_.find(outgoing.endpoint);
    if (found == paths_.end() || is_down_) {
      const bool is_probe = outgoing.is_cancelled == nullptr;
      calls_in_vain_ += is_probe ? 0 : 1;
      return {Unreachable(), is_down_ ? 1ms : 1s};
    }
    Path& path = found->second;
    const std::uint64_t member = path.members[path.turn++ % path.members.size()];
    path.dialed_at = path.dialed_at.value_or(Now());
    const auto ready_at =
        *path.dialed_at + path.round_trip * (outgoing.may_precede_settings ? 1 : 2);
    const auto handshakes = std::max(std::chrono::ceil<milliseconds>(ready_at - Now()), 0ms);
    if (outgoing.ends_when_sent) {
      return {.delay = handshakes};
    }
    Step step = member == silent_ ? Step{.delay = 1h} : ServeAt(member, method, outgoing);
    step.delay += handshakes + path.round_trip;
    return step;
  }

  Step ServeAt(std::uint64_t member, const std::string& method, const OutgoingRequest& outgoing) {
    if (method == "GetStatus") {
      auto status = FromText<v1::GetStatusResponse>("cluster_id: 1");
      for (const std::uint64_t id : members_) {
        status.add_members()->set_node_id(id);
        status.mutable_members()->rbegin()->set_client_address(AddressOf(id));
      }
      status.set_node_id(member);
      status.set_leader_id(leader_);
      status.set_term(term_);
      return {Answer(status)};
    }
    if (!members_.contains(member)) {
      return {FailsBecause(Reason::kNoLeader)};
    }
    const bool is_read = method == "Read";
    if (is_read && FromBytes<v1::ReadRequest>(outgoing.request).consistency().has_stale()) {
      return {};
    }
    if (is_read && FromBytes<v1::ReadRequest>(outgoing.request).has_snapshot()) {
      return ServeRead(FromBytes<v1::ReadRequest>(outgoing.request));
    }
    if (leader_ == 0) {
      return {FailsBecause(Reason::kNoLeader)};
    }
    if (member != leader_ && !outgoing.may_forward) {
      return {FailsBecause(Reason::kNotLeader, AddressOf(leader_))};
    }
    if (leader_ == silent_ || member == cut_off_) {
      return {.delay = 1h};
    }
    if (is_read) {
      return ServeRead(FromBytes<v1::ReadRequest>(outgoing.request));
    }
    return {Answer(FromText<v1::OpenSessionResponse>(method == "OpenSession" ? "session: 7" : "")),
            member == leader_ ? kTrip : 2 * kTrip};
  }

  // Every key is missing. A snapshot is read without a quorum.
  static Step ServeRead(const v1::ReadRequest& request) {
    auto response = FromText<v1::ReadResponse>("point { cluster_id: 1 revision: 1 }");
    for (int i = 0; i < request.queries_size(); ++i) {
      response.add_results();
    }
    if (request.open_snapshot() == v1::ReadRequest::OPEN_SNAPSHOT_ALWAYS) {
      response.set_snapshot("s");
      response.set_snapshot_timeout_ms(60'000);
    }
    return {Answer(response), request.has_snapshot() ? 0ms : kTrip};
  }

  void Elect(std::uint64_t member) {
    leader_ = member;
    ++term_;
  }
  static std::string AddressOf(std::uint64_t member) { return "m" + std::to_string(member) + ":1"; }
  // The old member still answers for a moment.
  void Replace(std::uint64_t old, std::uint64_t fresh) {
    members_.erase(old);
    members_.insert(fresh);
    paths_[AddressOf(fresh)] = {{fresh}};
    cluster_->After(100ms, [this, old] { paths_.erase(AddressOf(old)); });
    if (leader_ == old) {
      Elect(fresh);
    }
  }
  bool Get() { return connection_->Read({}).has_value(); }
  bool Put() { return connection_->Commit({.mutations = {{.key = "k"}}}).has_value(); }
  // Returns the round trips that the work takes.
  int Trips(const std::function<bool()>& work) {
    const auto before = Now();
    EXPECT_TRUE(work());
    return static_cast<int>((Now() - before) / kTrip);
  }
  int TripsOfGet() {
    return Trips([this] { return Get(); });
  }
  int TripsOfPut() {
    return Trips([this] { return Put(); });
  }
  std::string LastAt(const char* method) { return cluster_->sent[method].back().endpoint; }
  std::chrono::nanoseconds Now() const { return cluster_->clock->Now(); }

  std::map<std::string, Path> paths_{{"m1:1", {{1}}}, {"m2:1", {{2}}}, {"m3:1", {{3}}}};
  std::set<std::uint64_t> members_{1, 2, 3};
  std::uint64_t leader_ = 1;
  std::uint64_t term_ = 1;
  std::uint64_t silent_ = 0;
  std::uint64_t cut_off_ = 0;  // From its peers.
  bool is_down_ = false;
  int calls_in_vain_ = 0;
  const std::shared_ptr<VirtualCluster> cluster_ = std::make_shared<VirtualCluster>();
  std::shared_ptr<remote::Connection> connection_;
};

TEST_F(RoutingTest, OpenAndGetTakeFourRoundTripsAndOpenPutAndCloseSix) {
  for (const char* url : {"firn://m1:1", "firn://m1:1,m2:1,m3:1", "firn://m2:1,m3:1,m1:1"}) {
    EXPECT_EQ(Trips([&] { return Open(url) && Get(); }), 4) << url;
    cluster_->sent.clear();
    EXPECT_EQ(Trips([&] {
                const bool has_written = Open(url) && Put();
                connection_.reset();
                return has_written;
              }),
              6)
        << url;
    EXPECT_EQ(cluster_->sent["CloseSession"].size(), 1);
  }
}

TEST_F(RoutingTest, CloseAwaitsTheAnswerOfAProxy) {
  paths_["p:1"] = {{1}};
  ASSERT_TRUE(Open("firn://p:1") && Put());
  connection_.reset();
  EXPECT_FALSE(cluster_->sent["CloseSession"].at(0).ends_when_sent);
}

TEST_F(RoutingTest, NoSecretPrecedesTheSettingsWithoutTls) {
  ASSERT_TRUE(Open("firn://m1:1?token=t"));
  for (const auto& [method, requests] : cluster_->sent) {
    EXPECT_TRUE(std::ranges::none_of(requests, &OutgoingRequest::may_precede_settings)) << method;
  }
}

TEST_F(RoutingTest, OpenFailsWithoutALeaderOrAServerUnlessItMayWait) {
  leader_ = 0;
  EXPECT_EQ(Open("firn://m1:1").error().code, ErrorCode::kUnavailable);
  is_down_ = true;
  EXPECT_LT(Trips([&] { return !Open("firn://m1:1?timeout=30s"); }), 10);
  EXPECT_NEAR(Trips([&] { return !Open("firn://m1:1?open_timeout=30s"); }), 2'950, 50);
  cluster_->After(20s, [this] { is_down_ = false; });
  cluster_->After(40s, [this] { Elect(2); });
  EXPECT_NEAR(Trips([&] { return Open("firn://m1:1?open_timeout=1m") && Put(); }), 4'050, 50);
}

TEST_F(RoutingTest, AWaitingOpenStillFailsSoonIfTheUrlIsWrong) {
  Attempt wrong = Unreachable();
  wrong.text = "TLS handshake failed: certificate verify failed";
  cluster_->serve = [&](auto&&...) { return Step{wrong, 1ms}; };
  EXPECT_EQ(Open("firns://m1:1?open_timeout=1h").error().code, ErrorCode::kInvalidArgument);
  EXPECT_LT(Now(), 1s);
}

TEST_F(RoutingTest, NoCallWaitsForAnAddressThatHasNeverAnswered) {
  using Paths = std::map<std::string, Path>;
  for (const auto& [hosts, paths] :
       std::map<std::string, Paths>{{"m2:1", {{"m2:1", {{2}}}}},
                                    {"p:1", {{"p:1", {{2, 3, 1}}}}},
                                    {"p:1,q:1", {{"p:1", {{2}}}, {"q:1", {{2}}}}},
                                    {"q:1,p:1", {{"p:1", {{1, 2, 3}}}, {"q:1", {{3, 1, 2}}}}},
                                    {"m2:1,gone:1", {{"m2:1", {{2}}}}}}) {
    connection_.reset();
    paths_ = paths;
    ASSERT_TRUE(Open("firn://" + hosts) && Put());
    for (int i = 0; i < 40; ++i) {
      EXPECT_LE(TripsOfPut(), 5) << hosts;
      cluster_->PassTime(1s);
    }
    leader_ = 0;
    cluster_->After(600ms, [this] { Elect(1); });
    EXPECT_LE(TripsOfPut(), 75) << hosts;
    EXPECT_EQ(calls_in_vain_, 0) << hosts;
  }
}

TEST_F(RoutingTest, FindsTheLeaderAmongMappedPortsAndDialsNothingElse) {
  paths_ = {{"localhost:1", {{1}}}, {"localhost:2", {{2}}}, {"localhost:3", {{3}}}};
  ASSERT_TRUE(Open("firn://localhost:2,localhost:3,localhost:1") && Put());
  EXPECT_EQ(LastAt("Commit"), "localhost:1");
  cluster_->PassTime(1s);
  Elect(3);
  EXPECT_EQ(TripsOfPut(), 4);
  EXPECT_EQ(TripsOfPut(), 2);
  for (const OutgoingRequest& status : cluster_->sent["GetStatus"]) {
    EXPECT_TRUE(status.endpoint.starts_with("localhost"));
  }
}

// The command line starts without a status.
TEST_F(RoutingTest, ACommandFollowsARedirectOnlyToAnAddressThatHasAnsweredOrIfItMust) {
  const ClusterUrl url = ParseClusterUrl("firn://m2:1").value();
  const auto call = [&](RetryLoop& loop, bool needs_leader) {
    MethodInfo method = kCommitMethod;
    method.needs_leader = needs_leader;
    return loop.Await(SpecOf(method, "")).value().endpoint;
  };
  const ClientOptions options{.endpoints = url.endpoints, .read_routes = RoutesReaderOf(url)};
  for (const bool needs_leader : {false, true}) {
    RetryLoop loop(options, {cluster_, cluster_, cluster_->clock, 1});
    EXPECT_EQ(call(loop, needs_leader), needs_leader ? "m1:1" : "m2:1");
    cluster_->PassTime(100ms);
    EXPECT_EQ(call(loop, false), "m1:1");
  }
  paths_.erase("m1:1");
  RetryLoop loop(options, {cluster_, cluster_, cluster_->clock, 1});
  EXPECT_EQ(Trips([&] { return call(loop, false) == "m2:1"; }), 4);
}

TEST_F(RoutingTest, MovesToTheLeaderOnceItsAddressAnswers) {
  paths_.erase("m1:1");
  ASSERT_TRUE(Open("firn://m2:1") && Put());
  paths_["m1:1"] = {{1}};
  cluster_->PassTime(2s);
  ASSERT_TRUE(Put());
  EXPECT_EQ(TripsOfPut(), 2);
  EXPECT_EQ(LastAt("Commit"), "m1:1");
}

TEST_F(RoutingTest, StaysOnAProxyUntilItFails) {
  paths_["p:1"] = {{2}, 5 * kTrip};
  ASSERT_TRUE(Open("firn://p:1") && Put());
  Attempt refused = Unreachable();
  refused.was_refused = true;
  cluster_->script["Commit"] = {{refused}};
  EXPECT_EQ(TripsOfPut(), 7);
  for (const auto& [method, requests] : cluster_->sent) {
    for (const OutgoingRequest& request : requests) {
      EXPECT_EQ(request.endpoint, "p:1") << method;
    }
  }
  paths_.erase("p:1");
  EXPECT_TRUE(Put());
}

TEST_F(RoutingTest, ASilentLeaderCostsLittleMoreThanTheElection) {
  paths_["alias:1"] = {{1}};
  for (const char* url : {"firn://m1:1", "firn://m2:1,m1:1", "firn://alias:1"}) {
    for (const bool writes : {true, false}) {
      silent_ = 0;
      Elect(1);
      ASSERT_TRUE(Open(url) && Put());
      cluster_->PassTime(1s);
      silent_ = 1;
      cluster_->After(600ms, [this] { Elect(3); });
      EXPECT_LE(writes ? TripsOfPut() : TripsOfGet(), 60 + 25) << url;
    }
  }
}

TEST_F(RoutingTest, AForwardedWriteStopsWaitingForASilentLeader) {
  paths_ = {{"p:1", {{2}}}};
  ASSERT_TRUE(Open("firn://p:1") && Put());
  silent_ = 1;
  cluster_->After(600ms, [this] { Elect(3); });
  EXPECT_LE(TripsOfPut(), 60 + 25);
}

// The tunnel takes a second for the upload, and probes wait behind it.
TEST_F(RoutingTest, AnUploadThroughASlowTunnelIsSentOnce) {
  paths_ = {{"p:1", {{2}}}, {"q:1", {{3}}}};
  ASSERT_TRUE(Open("firn://p:1,q:1") && Put());
  std::map<std::string, std::chrono::nanoseconds> busy_until;
  cluster_->serve = [&](const std::string& method, const OutgoingRequest& outgoing) {
    std::chrono::nanoseconds& until = busy_until[outgoing.endpoint];
    until = std::max(until, Now()) + std::chrono::microseconds(outgoing.request.size());
    Step step = Serve(method, outgoing);
    step.delay += std::chrono::floor<milliseconds>(until - Now());
    return step;
  };
  cluster_->sent.clear();
  const std::string value(1'000'000, 'v');
  EXPECT_TRUE(connection_->Commit({.mutations = {{.key = "k", .value = value}}}));
  EXPECT_EQ(cluster_->sent["Commit"].size(), 1);
  connection_.reset();
}

TEST_F(RoutingTest, OnlyThePagesOfScansAndFeedsMayOutlastTheTimeout) {
  ASSERT_TRUE(Open("firn://m1:1?timeout=7s") && Put() && Get());
  EXPECT_EQ(cluster_->sent["Commit"].back().overtime, 0s);
  EXPECT_EQ(cluster_->sent["Read"].back().overtime, 0s);
  const auto snapshot = connection_->Read({.opens = remote::ReadRequest::Opens::kAlways})->snapshot;
  for (remote::ServerSnapshot* source :
       {snapshot.get(), static_cast<remote::ServerSnapshot*>(nullptr)}) {
    ASSERT_TRUE(connection_->Read({.snapshot = source, .page_bytes = 1 << 20}));
    EXPECT_EQ(cluster_->sent["Read"].back().overtime, 7s);
  }
  ASSERT_TRUE(connection_->Changes({}));
  EXPECT_EQ(cluster_->sent["Changes"].back().overtime, 7s);
}

TEST_F(RoutingTest, ANameKeepsItsAddressThroughAnElectionButNotThroughAnOutage) {
  paths_ = {{"p:1", {{2}}}};
  for (const auto& [outage, moves] : {std::pair(600ms, false), std::pair(5'000ms, true)}) {
    ASSERT_TRUE(Open("firn://p:1") && Put());
    leader_ = 0;
    cluster_->After(outage, [this] { Elect(1); });
    ASSERT_TRUE(Put());
    EXPECT_EQ(cluster_->sent["Commit"].back().failed_at > 0s, moves);
  }
}

TEST_F(RoutingTest, ASlowCallIsSentOnceAndAnIdleHandleSendsNothing) {
  ASSERT_TRUE(Open("firn://m1:1") && Put());
  cluster_->PassTime(1s);
  cluster_->sent.clear();
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(Get());
  }
  EXPECT_EQ(cluster_->sent.size(), 1);
  cluster_->script["Commit"] = {{.delay = 1900ms}};
  ASSERT_TRUE(Put());
  cluster_->PassTime(1h);
  EXPECT_EQ(cluster_->sent["Commit"].size(), 1);
  EXPECT_LE(cluster_->sent["GetStatus"].size(), 3);
}

TEST_F(RoutingTest, ReadsAndSnapshotsGoToAClearlyNearerMember) {
  for (const auto& [round_trip, reader] : {std::pair(5ms, "m1:1"), std::pair(1ms, "m3:1")}) {
    paths_["m3:1"].round_trip = round_trip;
    ASSERT_TRUE(Open("firn://m2:1"));
    cluster_->PassTime(1s);
    const auto snapshot =
        connection_->Read({.opens = remote::ReadRequest::Opens::kAlways})->snapshot;
    EXPECT_EQ(LastAt("Read"), reader);
    ASSERT_TRUE(connection_->Commit({.mutations = {{.key = "k"}}, .snapshot = snapshot.get()}));
    EXPECT_EQ(LastAt("Commit"), "m1:1");
  }
  EXPECT_EQ(TripsOfGet(), 1);
  std::swap(paths_["m2:1"].round_trip, paths_["m3:1"].round_trip);
  for (int i = 0; i < 40; ++i) {
    cluster_->PassTime(1s);
    ASSERT_TRUE(Get());
  }
  EXPECT_EQ(LastAt("Read"), "m2:1");
}

TEST_F(RoutingTest, ATransactionBesideAFollowerTakesThreeRoundTrips) {
  paths_["m3:1"].round_trip = 1ms;
  ASSERT_TRUE(Open("firn://m2:1") && Put());
  cluster_->PassTime(1s);
  const Database database = DatabaseOf(std::make_shared<remote::RemoteDatabase>(
      remote::RemoteDatabase::Setup{.connection = connection_, .clock = cluster_->clock}));
  for (const int reads : {2, 5}) {
    const auto body = [reads](Transaction& transaction) -> Result<void> {
      for (int i = 0; i < reads; ++i) {
        FIRN_TRY(transaction.Get(std::to_string(i)));
      }
      transaction.Put("k", "");
      return {};
    };
    EXPECT_EQ(Trips([&] { return database.Transact(body).has_value(); }), 3) << reads;
  }
}

TEST_F(RoutingTest, AWriteThatTimesOutAtTheNearMemberDoesNotMoveTheReads) {
  paths_["m3:1"].round_trip = 1ms;
  cluster_->script["OpenSession"] = {{.delay = 1h}};
  ASSERT_TRUE(Open("firn://m3:1") && Put());
  ASSERT_EQ(cluster_->sent["OpenSession"].at(0).endpoint, "m3:1");
  EXPECT_EQ(TripsOfGet(), 1);
}

TEST_F(RoutingTest, ReadsLeaveANearMemberThatFails) {
  paths_["m3:1"].round_trip = 1ms;
  for (const bool is_silent : {false, true}) {
    ASSERT_TRUE(Open("firn://m1:1"));
    cluster_->PassTime(1s);
    silent_ = is_silent ? 3 : 0;
    cluster_->script["Read"].assign(is_silent ? 0 : 1, {FailsBecause(Reason::kNoLeader)});
    EXPECT_LE(TripsOfGet(), 45);
    cluster_->PassTime(1s);
    EXPECT_EQ(TripsOfGet(), 2);
    EXPECT_EQ(LastAt("Read"), "m1:1");
  }
}

TEST_F(RoutingTest, ReadsLeaveANearMemberThatIsCutOffFromItsPeers) {
  paths_["m3:1"].round_trip = 1ms;
  ASSERT_TRUE(Open("firn://m1:1"));
  cluster_->PassTime(1s);
  ASSERT_EQ(TripsOfGet(), 1);
  cut_off_ = 3;
  EXPECT_LE(TripsOfGet(), 25 + 10);
  EXPECT_EQ(TripsOfGet(), 2);
  EXPECT_EQ(LastAt("Read"), "m1:1");
}

TEST_F(RoutingTest, ASlowReadStaysAtTheNearMemberWhileTheLeaderIsOutOfReach) {
  paths_["m3:1"].round_trip = 1ms;
  ASSERT_TRUE(Open("firn://m1:1"));
  cluster_->PassTime(1s);
  paths_.erase("m1:1");
  cluster_->sent.clear();
  cluster_->script["Read"] = {{.delay = 1500ms}};
  ASSERT_TRUE(Get());
  EXPECT_EQ(cluster_->sent["Read"].size(), 1);
}

class ReplacedMembersTest : public RoutingTest,
                            public ::testing::WithParamInterface<std::vector<std::uint64_t>> {
 protected:
  void WriteFor(std::chrono::seconds time) {
    for (const auto end = Now() + time; Now() < end;) {
      ASSERT_TRUE(Put());
    }
  }
};

TEST_P(ReplacedMembersTest, ABusyHandleSurvivesARestartAndLaterTheLossOfTheNewLeader) {
  ASSERT_TRUE(Open("firn://m1:1,m2:1,m3:1"));
  for (const std::uint64_t old : GetParam()) {
    WriteFor(1s);
    Replace(old, old + 3);
  }
  WriteFor(1s);
  paths_.erase("m4:1");
  Elect(5);
  cluster_->After(3s, [this] { paths_["m4:1"] = {{4}}; });
  WriteFor(35s);
  paths_.erase("m4:1");
  paths_.erase("m5:1");
  Elect(6);
  WriteFor(1s);
  connection_.reset();
}

using ReplacedMemberTest = ReplacedMembersTest;

TEST_F(ReplacedMemberTest, ABusyHandleFollowsTheSuccessorOfItsOnlyMember) {
  members_ = {1};
  ASSERT_TRUE(Open("firn://m1:1"));
  WriteFor(1s);
  Replace(1, 4);
  WriteFor(1s);
  EXPECT_EQ(LastAt("Commit"), "m4:1");
  connection_.reset();
}

INSTANTIATE_TEST_SUITE_P(Orders, ReplacedMembersTest,
                         ::testing::Values(std::vector<std::uint64_t>{1, 2, 3},
                                           std::vector<std::uint64_t>{2, 1, 3},
                                           std::vector<std::uint64_t>{2, 3, 1}));

}  // namespace
}  // namespace firn::client::routing_test
