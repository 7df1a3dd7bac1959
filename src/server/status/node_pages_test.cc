// SPDX-License-Identifier: Apache-2.0
#include "server/status/node_pages.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <nlohmann/json.hpp>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <thread>

#include "env/testing/temporary_directory.h"
#include "net/network_address.h"
#include "net/socket_testing.h"

namespace firn::server::node_pages_test {
namespace {

NodeReport ReportOfALeader() {
  NodeReport report;
  report.version = "0.1.0";
  report.durability = "disk";
  report.identity = {.cluster = 0xC0FFEE, .node = {1}, .directory = 0xD1};
  report.replica.raft = {
      .hard = {.term = {3}, .vote = {1}, .commit = {70}}, .leader = {1}, .role = RaftRole::kLeader};
  report.replica.applied = {69};
  for (const std::uint64_t id : {1u, 2u}) {
    MemberStatus member;
    member.id = {id};
    member.member.client_address = "db" + std::to_string(id) + ":7101";
    member.is_learner = id == 2;
    member.match = {60 + id};
    report.replica.members.push_back(member);
  }
  report.engine.writes = 12;
  report.engine.delay_level0 = std::chrono::milliseconds(1500);
  report.levels.push_back({.level = 0, .tables = {}, .total_bytes = 4096});
  report.peers.emplace();
  ++report.peers->Incoming(firn::HandshakeError::kOtherCluster);
  ++report.peers->Of(DropCause::kUrgentFull);
  report.rpc.calls[{"firn.v1.KVService/Put", "OK"}] = 5;
  report.rpc.access.refusals["invalid_token"] = 2;
  report.rpc.access.logins_failed = 4;
  report.rpc.access.logins_succeeded = 6;
  return report;
}

// Simulates an accept error that kills the listener.
void BreakListenerAt(const std::string& address) {
  for (int descriptor = 3; descriptor < 1024; ++descriptor) {
    sockaddr_in bound{};
    socklen_t length = sizeof bound;
    int listens = 0;
    socklen_t size = sizeof listens;
    if (::getsockopt(descriptor, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) == 0 && listens == 1 &&
        ::getsockname(descriptor, reinterpret_cast<sockaddr*>(&bound), &length) == 0 &&
        address.ends_with(":" + std::to_string(ntohs(bound.sin_port)))) {
      ::shutdown(descriptor, SHUT_RDWR);
    }
  }
}

bool IsListening(const std::string& address) {
  sockaddr_in to{};
  to.sin_family = AF_INET;
  to.sin_port = htons(ParseNetworkAddress(address).value().port);
  to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const bool is_taken = ::connect(socket, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0;
  ::close(socket);
  return is_taken;
}

bool Has(const std::string& text, const std::string& line) {
  return ("\n" + text).find("\n" + line + "\n") != std::string::npos;
}

TEST(MetricsPage, ReportsCountersAndGauges) {
  const std::string page = RenderMetrics(ReportOfALeader());
  for (const char* line :
       {"firn_ready 1", "firn_raft_leader 1", "firn_raft_term 3", "firn_raft_commit_index 70",
        "firn_raft_members{kind=\"learner\"} 1", "firn_raft_member_match_index{member=\"2\"} 62",
        "firn_engine_writes_total 12",
        "firn_engine_write_delay_seconds_total{cause=\"level0\"} 1.5",
        "firn_engine_level_bytes{level=\"0\"} 4096",
        "firn_peer_refused_handshakes_total{direction=\"incoming\",cause=\"other_cluster\"} 1",
        "firn_peer_refused_handshakes_total{direction=\"outgoing\",cause=\"unreachable\"} 0",
        "firn_peer_dropped_messages_total{cause=\"urgent_full\"} 1",
        "firn_logins_total{result=\"failed\"} 4", "firn_logins_total{result=\"succeeded\"} 6",
        "firn_access_refused_total{reason=\"invalid_token\"} 2",
        "firn_client_calls_total{method=\"firn.v1.KVService/Put\",status=\"OK\"} 5"}) {
    EXPECT_TRUE(Has(page, line)) << line << "\n" << page;
  }
}

TEST(MetricsPage, PassesPromtoolCheck) {
  if (std::system("promtool --version >/dev/null 2>&1") != 0) {
    GTEST_SKIP() << "promtool is in Debian's package prometheus";
  }
  const TemporaryDirectory directory;
  for (const bool is_full : {true, false}) {
    const std::string page = directory / "metrics";
    std::ofstream(page) << RenderMetrics(is_full ? ReportOfALeader() : NodeReport{});
    EXPECT_EQ(std::system(("promtool check metrics <" + page).c_str()), 0);
  }
}

TEST(StatusPage, RendersNodeStateAsJson) {
  const auto status = nlohmann::json::parse(RenderStatus(ReportOfALeader()));
  EXPECT_EQ(status["cluster"], "0000000000c0ffee");
  EXPECT_EQ(status["role"], "leader");
  EXPECT_EQ(status["applied"], 69);
  EXPECT_EQ(status["is_ready"], true);
  EXPECT_EQ(status["members"][1]["client_address"], "db2:7101");
  EXPECT_EQ(status["members"][1]["is_learner"], true);
  EXPECT_EQ(status["levels"][0]["total_bytes"], 4096);
  EXPECT_EQ(status["delays"][1]["seconds"], 1.5);
  EXPECT_TRUE(status["failure"].is_null());

  NodeReport failed;
  failed.replica.failure = Error{ErrorCode::kCorruption, "a \"quoted\"\nreason"};
  EXPECT_EQ(nlohmann::json::parse(RenderStatus(failed))["failure"],
            "corruption: a \"quoted\"\nreason");
}

TEST(StatusPage, ReplacesInvalidUtf8) {
  NodeReport report;
  report.startup_status = "/data/\xff";
  EXPECT_EQ(nlohmann::json::parse(RenderStatus(report))["reason"], "/data/\uFFFD");
}

// Returns the full response, including headers.
std::string Ask(const NodePages& pages, const std::string& request) {
  const RawSocket socket = RawSocket::Connect(pages.address());
  EXPECT_TRUE(socket.Write(request));
  std::string answer;
  for (std::string byte = socket.Read(1); !byte.empty(); byte = socket.Read(1)) {
    answer += byte;
  }
  return answer;
}
std::string Get(const NodePages& pages, const std::string& page, const std::string& headers = "") {
  return Ask(pages, "GET " + page + " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n" +
                        headers + "\r\n");
}

class NodePagesTest : public testing::Test {
 protected:
  void Set(const NodeReport& report) {
    MutexLock lock(mutex_);
    report_ = report;
  }

  Mutex mutex_;
  NodeReport report_ FIRN_GUARDED_BY(mutex_) = ReportOfALeader();
  const MonotonicClock clock_;
  std::unique_ptr<NodePages> pages_ =
      NodePages::Start(ClientListener::Bind("127.0.0.1:0").value(), clock_, [this] {
        MutexLock lock(mutex_);
        return report_;
      }).value();
};

TEST_F(NodePagesTest, ServesItsPages) {
  EXPECT_NE(Get(*pages_, "/").find("/readyz         200"), std::string::npos);
  EXPECT_NE(Get(*pages_, "/", "Accept: text/html,*/*\r\n").find("<!doctype html>"),
            std::string::npos);
  EXPECT_NE(Get(*pages_, "/metrics").find("firn_raft_term 3"), std::string::npos);
  EXPECT_NE(Get(*pages_, "/api/v1/status").find("\"role\": \"leader\""), std::string::npos);
  EXPECT_TRUE(Get(*pages_, "/livez").ends_with("\r\n\r\nok\n"));
  EXPECT_TRUE(Get(*pages_, "/readyz").ends_with("\r\n\r\nok\n"));
  EXPECT_TRUE(Get(*pages_, "/etc/passwd").starts_with("HTTP/1.1 404"));
}

TEST_F(NodePagesTest, ReportsWhyNodeIsNotReady) {
  NodeReport report = ReportOfALeader();
  report.is_draining = true;
  Set(report);
  EXPECT_TRUE(Get(*pages_, "/readyz").starts_with("HTTP/1.1 503"));
  EXPECT_TRUE(Get(*pages_, "/livez").starts_with("HTTP/1.1 200"));
  report.is_draining = false;
  report.replica.raft.leader = {};
  Set(report);
  EXPECT_TRUE(Get(*pages_, "/readyz").ends_with("no leader is known\n"));
  report.claimed_by = "node 2";
  Set(report);
  EXPECT_NE(Get(*pages_, "/readyz").find("node 2 considers this node a member"), std::string::npos);
  report.startup_status = "it waits";
  Set(report);
  EXPECT_TRUE(Get(*pages_, "/readyz").ends_with("it waits\n"));
  EXPECT_TRUE(Get(*pages_, "/livez").starts_with("HTTP/1.1 200"));
  report.replica.failure = Error{ErrorCode::kIo, "sync failed"};
  Set(report);
  EXPECT_TRUE(Get(*pages_, "/livez").starts_with("HTTP/1.1 503"));
  EXPECT_TRUE(Get(*pages_, "/readyz").starts_with("HTTP/1.1 503"));
}

TEST_F(NodePagesTest, KeepsServingAfterMalformedRequests) {
  EXPECT_FALSE(Ask(*pages_, "garbage\r\n\r\n").starts_with("HTTP/1.1 200"));
  EXPECT_FALSE(Ask(*pages_,
                   "POST /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: 999999999\r\n"
                   "\r\n")
                   .starts_with("HTTP/1.1 200"));
  EXPECT_FALSE(Ask(*pages_, "GET /" + std::string(20'000, 'x') + " HTTP/1.1\r\n\r\n")
                   .starts_with("HTTP/1.1 200"));
  EXPECT_TRUE(Get(*pages_, "/livez").starts_with("HTTP/1.1 200"));
}

// Half the connections send a partial request; the rest send nothing.
TEST_F(NodePagesTest, ServesMonitoringDespiteStalledConnections) {
  std::vector<RawSocket> crowd;
  for (std::size_t i = 0; i < kPageLimits.connections_max; ++i) {
    crowd.push_back(RawSocket::Connect(pages_->address()));
    EXPECT_TRUE(crowd.back().Write(i % 2 == 0 ? "GET /metrics HTTP/1.1\r\nA: " : ""));
  }
  EXPECT_TRUE(Get(*pages_, "/livez").starts_with("HTTP/1.1 200"));
}

TEST_F(NodePagesTest, RecoversFromListenerFailure) {
  BreakListenerAt(pages_->address());
  while (!IsListening(pages_->address())) {
    std::this_thread::yield();
  }
  EXPECT_TRUE(Get(*pages_, "/livez").starts_with("HTTP/1.1 200"));
}

using std::chrono::seconds;

nlohmann::json ChartsOf(const NodeReport& report) {
  return nlohmann::json::parse(RenderStatus(report, true));
}

TEST(StatusPage, PositionsTablesByEntriesWithoutRevealingKeys) {
  NodeReport report = ReportOfALeader();
  report.levels[0].tables = {{.entries = 9'991, .min_key = "secret0", .max_key = "secret8"},
                             {.entries = 9, .min_key = "secret9", .max_key = "secret9"}};
  EXPECT_EQ(ChartsOf(report)["levels"][0]["spans"][0]["right"], 0.999);
  EXPECT_EQ(RenderStatus(report, true).find("secret"), std::string::npos);
}

TEST(StatusPage, GroupsTheTablesOfALargeLevel) {
  NodeReport report;
  report.levels = {{.level = 1, .sorted = true}};
  for (int i = 1000; i <= 2000; ++i) {
    report.levels[0].tables.push_back({"", 10, 1, std::to_string(i), std::to_string(i)});
  }
  const nlohmann::json spans = ChartsOf(report)["levels"][0]["spans"];
  EXPECT_EQ(spans.size(), 126U);
  EXPECT_EQ(spans.front()["bytes"], 80);
  EXPECT_EQ(spans.back()["right"], 1);
}

TEST(NodeHealth, ListsTheMostUrgentProblemFirst) {
  NodeReport report = ReportOfALeader();
  report.disk = DiskUsage{.used_bytes = 940, .free_bytes = 60};
  report.activity.recent.requests = {{.kind = "get", .count = 1'000, .errors = 49}};
  EXPECT_EQ(ChartsOf(report)["health"]["state"], "healthy");
  const auto first = [&] { return DiagnoseHealth(report).at(0); };
  report.slow_because = DiagnoseLatency({.write_stalls = seconds(9)}, seconds(30));
  EXPECT_EQ(first().state, "degraded");
  EXPECT_EQ(first().next_step, "reduce the write rate, or use a faster disk");
  report.activity.recent.requests[0].errors = 50;
  EXPECT_EQ(first().reason, "50 of the last 1000 get requests failed");
  report.activity.members[{2}] = Replication::kLagging;
  EXPECT_EQ(first().reason, "node 2 is lagging");
  report.replica.store_damage = "L0_001.sst: missing";
  EXPECT_EQ(first().reason, "the store is damaged: L0_001.sst: missing");
  report.alarms = {{.member = 1, .type = etcd::Alarm::Type::kNoSpace}};
  EXPECT_EQ(first().reason, "the NOSPACE alarm blocks etcd writes");
  report.disk->free_bytes = 40;
  EXPECT_EQ(first().reason, "the disk is over 95% full");
  report.replica.raft.leader = {};
  EXPECT_EQ(first().state, "no_quorum");
  report.replica.failure = Error{ErrorCode::kIo, "sync failed"};
  EXPECT_EQ(first().state, "failed");
}

TEST(ActivityTracker, SpikeLeavesTheWindowAndThenTheHistory) {
  ActivityTracker tracker;
  ReplicaTimings timings;
  seconds now{0};
  const auto advance = [&](int steps) {
    for (int i = 0; i < steps; ++i) {
      timings.log_writes.Add(1'500);
      tracker.Note(SampleActivity(now += seconds(5), {}, timings, {}));
    }
    NodeReport report;
    report.activity = tracker.Get(SampleActivity(now, {}, timings, {}));
    return ChartsOf(report);
  };
  timings.log_writes.Add(900'000);
  EXPECT_GT(advance(6)["recent"]["stages"]["log write"]["p99_us"], 750'000);
  nlohmann::json later = advance(1);
  EXPECT_EQ(later["recent"]["seconds"], 30);
  EXPECT_EQ(later["recent"]["stages"]["log write"]["p50_us"], 1'500);
  EXPECT_LE(later["recent"]["stages"]["log write"]["p99_us"], 2'000);
  EXPECT_EQ(advance(53)["history"][0]["stages"]["log write"]["count"], 2);
  EXPECT_EQ(advance(1)["history"][0]["stages"]["log write"]["count"], 1);
}

TEST(ActivityTracker, SurvivesAResetOfTheEngineCounters) {
  EXPECT_EQ(ActivitySample{.written_bytes = 5}.Since({.written_bytes = 900}).written_bytes, 5U);
}

TEST(ActivityTracker, ReportsOnlyPersistentLagAndSilence) {
  ActivityTracker tracker;
  ReplicaStatus status = ReportOfALeader().replica;
  seconds now{0};
  // Commits 100 entries a second.
  const auto run = [&](int duration, std::uint64_t replicated, bool is_active) {
    for (int i = 0; i < duration; ++i) {
      status.raft.hard.commit.value += 100;
      status.members[1].match.value += replicated;
      status.members[1].is_active = is_active;
      tracker.NoteMembers(status, ++now, std::chrono::milliseconds(50));
    }
    return tracker.Get({}).members.at({2});
  };
  EXPECT_EQ(run(20, 100, true), Replication::kCurrent);
  EXPECT_EQ(run(1, 100, false), Replication::kCurrent);
  EXPECT_EQ(run(20, 50, true), Replication::kLagging);
  EXPECT_EQ(run(3, 0, false), Replication::kUnreachable);
  EXPECT_EQ(run(1, 1'408, true), Replication::kCurrent);
  status.raft.role = RaftRole::kFollower;
  tracker.NoteMembers(status, now, seconds(1));
  EXPECT_TRUE(tracker.Get({}).members.empty());
}

}  // namespace
}  // namespace firn::server::node_pages_test
