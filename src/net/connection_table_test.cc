// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>

#include "net/accepted_socket.h"
#include "net/socket_address.h"

namespace firn::server::connection_table_test {
namespace {

struct Loopback {
  Loopback() : Loopback("127.0.0.1") {}
  explicit Loopback(const std::string& host) {
    SocketAddress at = Resolve(host + ":0").value().front();
    const auto* raw = reinterpret_cast<const sockaddr*>(&at.storage);
    const posix::Descriptor listener = BindTo(at, host).value();
    EXPECT_EQ(::listen(listener.get(), 1), 0);
    EXPECT_EQ(::bind(client.get(), raw, at.length), 0);
    at.SetPort(PortOf(listener));
    EXPECT_EQ(::connect(client.get(), raw, at.length), 0);
    int accepted = -1;
    while ((accepted = ::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC)) < 0 &&
           errno == EAGAIN) {
    }
    server = std::make_unique<AcceptedSocket>(posix::Descriptor(accepted));
  }

  posix::Descriptor client{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  std::unique_ptr<AcceptedSocket> server;
};

TEST(ConnectionTable, LeavesRoomForOtherClients) {
  ManualClock clock;
  const auto table =
      std::make_shared<ConnectionTable>(clock, ConnectionLimits{.total = 2, .per_client = 1});
  Loopback first;
  const Loopback second;
  const Loopback other("127.0.0.2");
  EXPECT_TRUE(table->Admit(*first.server));
  EXPECT_FALSE(table->Admit(*second.server));
  EXPECT_TRUE(table->Admit(*other.server));
  EXPECT_FALSE(table->Admit(*Loopback("127.0.0.3").server));
  first.server.reset();
  EXPECT_TRUE(table->Admit(*second.server));
}

TEST(ConnectionTable, TakesOwnThenCommonThenSpareDescriptors) {
  ManualClock clock;
  const auto one = [] { return std::make_shared<DescriptorPool>(1); };
  const auto common = one();
  const auto http = std::make_shared<ConnectionTable>(clock, ConnectionLimits{},
                                                      PortDescriptors{one(), common, one()});
  const auto grpc =
      std::make_shared<ConnectionTable>(clock, ConnectionLimits{}, PortDescriptors{one(), common});
  std::array<Loopback, 5> sockets;
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_TRUE(http->Admit(*sockets[i].server));
    EXPECT_EQ(sockets[i].server->is_spare(), i == 2);
  }
  EXPECT_FALSE(http->Admit(*sockets[3].server));
  EXPECT_TRUE(grpc->Admit(*sockets[3].server));
  EXPECT_FALSE(grpc->Admit(*sockets[4].server));
  sockets[1].server.reset();
  EXPECT_TRUE(grpc->Admit(*sockets[4].server));
}

TEST(ConnectionTable, CountsAnIpv6NetworkAsOneClient) {
  EXPECT_EQ(NetworkOf("2001:db8::1"), NetworkOf("2001:db8::ffff:2"));
  EXPECT_NE(NetworkOf("2001:db8::1"), NetworkOf("2001:db8:0:1::1"));
}

TEST(ConnectionTable, EvictsSilentConnectionsAfterTimeout) {
  ManualClock clock;
  const auto table = std::make_shared<ConnectionTable>(clock, ConnectionLimits{.total = 2});
  const Loopback silent;
  const Loopback busy;
  const Loopback next;
  ASSERT_TRUE(table->Admit(*silent.server) && table->Admit(*busy.server));
  busy.server->NoteRequest();
  EXPECT_FALSE(table->Admit(*next.server)) << "it may still make a request";
  clock.Advance(std::chrono::seconds(5));
  EXPECT_TRUE(table->Admit(*next.server));
  char byte = 0;
  EXPECT_EQ(::recv(silent.client.get(), &byte, 1, 0), 0) << "it was evicted";
  EXPECT_EQ(::recv(busy.client.get(), &byte, 1, MSG_DONTWAIT), -1);
  EXPECT_EQ(errno, EAGAIN);
}

}  // namespace
}  // namespace firn::server::connection_table_test
