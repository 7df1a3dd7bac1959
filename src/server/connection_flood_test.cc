// SPDX-License-Identifier: Apache-2.0
//
// Tests the connection limit, silent connections and file descriptor exhaustion.
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <iostream>

#include "base/check.h"
#include "base/clock.h"
#include "env/thread_scheduler.h"
#include "grpc/health/v1/health.grpc.pb.h"
#include "net/socket_testing.h"
#include "server/rpc_options.h"
#include "server/server_testing.h"
#include "server/service/client_port.h"

namespace firn::server::connection_flood_test {
namespace {

bool Reaches(const posix::Descriptor& socket, const net::SocketAddress& to) {
  return ::connect(socket.get(), reinterpret_cast<const sockaddr*>(&to.storage), to.length) == 0;
}

posix::Descriptor ConnectTo(const std::string& address) {
  const net::SocketAddress to = net::Resolve(address).value().front();
  posix::Descriptor socket(::socket(to.family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!socket.valid() || !Reaches(socket, to)) {
    return {};
  }
  return socket;
}

// Lowers the process's file descriptor limit while in scope.
class FewDescriptors {
 public:
  explicit FewDescriptors(rlim_t more) {
    const posix::Descriptor next(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    FIRN_CHECK(::getrlimit(RLIMIT_NOFILE, &before_) == 0);
    rlimit tight = before_;
    tight.rlim_cur = static_cast<rlim_t>(next.get()) + more;
    FIRN_CHECK(::setrlimit(RLIMIT_NOFILE, &tight) == 0);
  }
  ~FewDescriptors() { ::setrlimit(RLIMIT_NOFILE, &before_); }
  FewDescriptors(const FewDescriptors&) = delete;
  FewDescriptors& operator=(const FewDescriptors&) = delete;

  // Opens sockets until the limit is reached.
  static std::vector<posix::Descriptor> TakeAll(int family) {
    std::vector<posix::Descriptor> taken;
    for (;;) {
      posix::Descriptor socket(::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0));
      if (!socket.valid()) {
        EXPECT_EQ(errno, EMFILE);
        return taken;
      }
      taken.push_back(std::move(socket));
    }
  }

 private:
  rlimit before_{};
};

// Blocks until the peer closes the connection. Returns false on timeout.
bool IsClosedByPeer(const posix::Descriptor& socket) {
  const timeval deadline{.tv_sec = 60, .tv_usec = 0};
  ::setsockopt(socket.get(), SOL_SOCKET, SO_RCVTIMEO, &deadline, sizeof deadline);
  char byte = 0;
  for (;;) {
    const ssize_t got = posix::RetryOnEintr([&] { return ::read(socket.get(), &byte, 1); });
    if (got <= 0) {
      return got == 0 || errno != EAGAIN;
    }
  }
}

// Makes a call on a new connection.
template <typename Service, typename Request, typename Response>
testing::AssertionResult Succeeds(grpc::Status (Service::Stub::*method)(grpc::ClientContext*,
                                                                        const Request&, Response*),
                                  const std::string& address, std::int64_t within_seconds = 60) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 50);  // Same as Firn's clients.
  const auto stub = Service::NewStub(
      grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments));
  grpc::ClientContext context;
  context.set_wait_for_ready(true);
  context.set_deadline(gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                    gpr_time_from_seconds(within_seconds, GPR_TIMESPAN)));
  Response response;
  const grpc::Status status = (*stub.*method)(&context, {}, &response);
  return testing::AssertionResult(status.ok()) << status.error_message();
}

class FloodTest : public ServerTest {
 protected:
  testing::AssertionResult IsServed(std::int64_t within_seconds = 60) {
    return Succeeds<v1::ClusterService>(&v1::ClusterService::Stub::GetStatus,
                                        server_->addresses().client, within_seconds);
  }
};

// A node's port on a manual clock. On a real one, a short limit would also hit a client that a busy
// machine delays.
class HandshakeLimitTest : public testing::Test {
 protected:
  HandshakeLimitTest() {
    config_.limits.connections_max = 8;
    config_.limits.handshake_max = std::chrono::milliseconds(100);
    port_ = ClientPort::Create({.listener = net::ClientListener::Bind("127.0.0.1:0").value(),
                                .server = RpcOptionsOf(config_, *scheduler_, clock_, budget_)})
                .value();
    port_->Listen(config_.limits);
  }

  net::RawSocket Connect() { return net::RawSocket::Connect(port_->listener().address()); }
  testing::AssertionResult IsServed() {
    using grpc::health::v1::Health;
    return Succeeds<Health>(&Health::Stub::Check, port_->listener().address());
  }

  Config config_;
  const std::shared_ptr<Scheduler> scheduler_ = MakeThreadScheduler();
  ManualClock clock_;
  rpc::RequestBudget budget_{std::size_t{16} << 20};
  std::unique_ptr<ClientPort> port_;
};

TEST_F(FloodTest, ResetsConnectionsOverLimitAndRecovers) {
  config_.limits.connections_max = 8;
  Start();
  {
    constexpr std::size_t kConnections = 64;
    std::vector<posix::Descriptor> held;
    held.reserve(kConnections);
    std::size_t refused = 0;
    for (std::size_t i = 0; i < kConnections; ++i) {
      held.push_back(ConnectTo(server_->addresses().client));
    }
    // The last ones are certainly above the cap.
    for (std::size_t i = held.size() - 8; i < held.size(); ++i) {
      refused += !held[i].valid() || IsClosedByPeer(held[i]) ? 1 : 0;
    }
    EXPECT_EQ(refused, 8U);
  }
  EXPECT_TRUE(IsServed());
}

TEST_F(FloodTest, ClosesSilentConnection) {
  config_.limits.handshake_max = std::chrono::milliseconds(100);
  Start();
  const posix::Descriptor silent = ConnectTo(server_->addresses().client);
  ASSERT_TRUE(silent.valid());
  EXPECT_TRUE(IsClosedByPeer(silent));
}

TEST_F(HandshakeLimitTest, ServesOthersAfterClosingASilentConnection) {
  const net::RawSocket silent = Connect();
  ASSERT_NE(silent.Read(1), "");
  clock_.Advance(config_.limits.handshake_max);
  silent.AwaitEnd();
  EXPECT_TRUE(IsServed());
}

TEST_F(FloodTest, TheServerSendsItsSettingsWithoutWaitingForTheClient) {
  Start();
  const posix::Descriptor silent = ConnectTo(server_->addresses().client);
  char byte = 0;
  EXPECT_EQ(posix::RetryOnEintr([&] { return ::read(silent.get(), &byte, 1); }), 1);
}

// The HTTP/2 preface is enough to keep a connection while there is room.
TEST_F(HandshakeLimitTest, EvictsConnectionsThatNeverSendRequests) {
  const std::string greeting("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0", 33);
  const std::string acknowledgement("\0\0\0\4\1\0\0\0\0", 9);
  std::vector<net::RawSocket> idle;
  for (int i = 0; i < 8; ++i) {
    idle.push_back(Connect());
    ASSERT_TRUE(idle.back().Write(greeting));
    for (std::string received; !received.ends_with(acknowledgement);) {
      const std::string byte = idle.back().Read(1);
      ASSERT_NE(byte, "");
      received += byte;
    }
  }
  clock_.Advance(config_.limits.handshake_max);
  ASSERT_TRUE(IsServed());
  for (const net::RawSocket& socket : idle) {
    socket.AwaitEnd();
  }
}

TEST_F(FloodTest, GarbageClosesOnlyItsOwnConnection) {
  Start();
  for (int i = 0; i < 20; ++i) {
    const posix::Descriptor socket = ConnectTo(server_->addresses().client);
    const std::string garbage(1'000, static_cast<char>(i * 13));
    static_cast<void>(::send(socket.get(), garbage.data(), garbage.size(), MSG_NOSIGNAL));
    EXPECT_TRUE(IsClosedByPeer(socket));
  }
  EXPECT_TRUE(IsServed());
}

TEST_F(FloodTest, RecoversWithinOneSecondOfDescriptorExhaustion) {
  Start();
  const net::SocketAddress to = net::Resolve(server_->addresses().client).value().front();
  const FewDescriptors few(32);
  std::vector<posix::Descriptor> flood = FewDescriptors::TakeAll(to.family());
  for (const posix::Descriptor& socket : flood) {
    ASSERT_TRUE(Reaches(socket, to));
  }
  // The server has no descriptors left, so it rejects them all.
  for (const posix::Descriptor& socket : flood) {
    ASSERT_TRUE(IsClosedByPeer(socket));
  }
  flood.clear();
  const MonotonicClock clock;
  const auto end_of_flood = clock.Now();
  EXPECT_TRUE(IsServed(1));  // The guaranteed recovery time.
  const auto took =
      std::chrono::duration_cast<std::chrono::milliseconds>(clock.Now() - end_of_flood);
  std::cout << "served " << took.count() << " ms after the flood\n";
}

TEST(ClientListener, BindErrorNamesAddress) {
  EXPECT_EQ(net::ClientListener::Bind("nonsense").error().code, ErrorCode::kInvalidArgument);
  const auto taken = net::ClientListener::Bind("127.0.0.1:0").value();
  const auto again = net::ClientListener::Bind(taken->address());
  ASSERT_FALSE(again.has_value());
  EXPECT_NE(again.error().context.find(taken->address()), std::string::npos);
}

}  // namespace
}  // namespace firn::server::connection_flood_test
