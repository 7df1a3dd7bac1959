// SPDX-License-Identifier: Apache-2.0
#include "server/status/node_pages.h"

#include <gtest/gtest.h>

#include <atomic>
#include <semaphore>
#include <thread>

#include "base/wait_testing.h"
#include "env/thread_scheduler.h"
#include "net/network_address.h"
#include "net/socket_testing.h"
#include "server/status/report_testing.h"

namespace firn::server::node_pages_test {
namespace {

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
  to.sin_port = htons(net::ParseNetworkAddress(address).value().port);
  to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const bool is_taken = ::connect(socket, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0;
  ::close(socket);
  return is_taken;
}

// Returns the full response, including headers.
std::string Ask(const NodePages& pages, const std::string& request) {
  const net::RawSocket socket = net::RawSocket::Connect(pages.address());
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
  NodeReport Report() {
    MutexLock lock(mutex_);
    return report_;
  }

  const std::shared_ptr<Scheduler> scheduler_ = MakeThreadScheduler();
  ManualClock clock_;
  std::atomic<int> cluster_reports_ = 0;
  std::binary_semaphore keys_begun_{0};
  std::binary_semaphore keys_read_{0};
  std::unique_ptr<NodePages> pages_ =
      NodePages::Start({.listener = net::ClientListener::Bind("127.0.0.1:0").value(),
                        .scheduler = *scheduler_,
                        .clock = clock_,
                        .report = [this] { return Report(); },
                        .cluster =
                            [this] {
                              ++cluster_reports_;
                              return ClusterReport{.node = Report()};
                            },
                        .keys =
                            [this](const rpc::HttpRequest&) {
                              keys_begun_.release();
                              keys_read_.acquire();
                              return rpc::HttpResponse{.body = "keys"};
                            }})
          .value();
};

TEST_F(NodePagesTest, BrowsersShareOneReport) {
  for (int i = 0; i < 10; ++i) {
    EXPECT_NE(Get(*pages_, "/page/figures.json").find("\"leader\":\"1\""), std::string::npos);
  }
  EXPECT_EQ(cluster_reports_, 1);
  clock_.Advance(NodePages::kLiveLifetime);
  Get(*pages_, "/page/figures.json");
  EXPECT_EQ(cluster_reports_, 2);
}

TEST_F(NodePagesTest, SlowReadOfKeysDelaysNoProbe) {
  std::thread reader([this] { EXPECT_TRUE(Get(*pages_, "/api/v1/keys").ends_with("keys")); });
  keys_begun_.acquire();
  EXPECT_TRUE(Get(*pages_, "/readyz").ends_with("ok\n"));
  keys_read_.release();
  reader.join();
}

TEST_F(NodePagesTest, ServesItsPages) {
  EXPECT_NE(Get(*pages_, "/").find("/readyz         200"), std::string::npos);
  EXPECT_NE(Get(*pages_, "/", "Accept: text/html,*/*\r\n").find("<!doctype html>"),
            std::string::npos);
  EXPECT_NE(Get(*pages_, "/metrics").find("firn_raft_term 3"), std::string::npos);
  EXPECT_NE(Get(*pages_, "/api/v1/status").find("\"role\": \"leader\""), std::string::npos);
  EXPECT_TRUE(Get(*pages_, "/livez").ends_with("\r\n\r\nok\n"));
  EXPECT_TRUE(Get(*pages_, "/readyz").ends_with("\r\n\r\nok\n"));
  EXPECT_NE(Get(*pages_, "/page/live.js").find("Type: text/javascript"), std::string::npos);
  EXPECT_TRUE(Get(*pages_, "/page/../CMakeLists.txt").starts_with("HTTP/1.1 404"));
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
  std::vector<net::RawSocket> crowd;
  for (std::size_t i = 0; i < kPageLimits.connections_max; ++i) {
    crowd.push_back(net::RawSocket::Connect(pages_->address()));
    EXPECT_TRUE(crowd.back().Write(i % 2 == 0 ? "GET /metrics HTTP/1.1\r\nA: " : ""));
  }
  EXPECT_TRUE(Get(*pages_, "/livez").starts_with("HTTP/1.1 200"));
}

TEST_F(NodePagesTest, RecoversFromListenerFailure) {
  BreakListenerAt(pages_->address());
  WaitUntil([&] { return IsListening(pages_->address()); });
  EXPECT_TRUE(Get(*pages_, "/livez").starts_with("HTTP/1.1 200"));
}

}  // namespace

}  // namespace firn::server::node_pages_test
