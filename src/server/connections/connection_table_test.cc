// SPDX-License-Identifier: Apache-2.0
#include "server/connections/connection_table.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <cerrno>
#include <vector>

#include "base/clock.h"
#include "io/posix_descriptor.h"

namespace firn::server::connection_table_test {
namespace {

using posix::Descriptor;

// A connection to itself on loopback: what was accepted, and the port it came from.
struct Accepted {
  Descriptor client;
  Descriptor server;
  std::string port;
};

template <typename Address>
Accepted Connect(Address address, in_port_t Address::* port) {
  auto* raw = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const Descriptor listener(::socket(raw->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  EXPECT_EQ(::bind(listener.get(), raw, size), 0);
  EXPECT_EQ(::listen(listener.get(), 1), 0);
  EXPECT_EQ(::getsockname(listener.get(), raw, &size), 0);
  Accepted accepted;
  accepted.client = Descriptor(::socket(raw->sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  Address from = address;
  from.*port = 0;
  EXPECT_EQ(::bind(accepted.client.get(), reinterpret_cast<sockaddr*>(&from), sizeof from), 0);
  EXPECT_EQ(::connect(accepted.client.get(), raw, size), 0);
  accepted.server = Descriptor(::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
  EXPECT_EQ(::getsockname(accepted.client.get(), raw, &size), 0);
  accepted.port = std::to_string(ntohs(address.*port));
  return accepted;
}

Accepted ConnectByIpv4(const char* host = "127.0.0.1") {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  EXPECT_EQ(::inet_pton(AF_INET, host, &address.sin_addr), 1);
  return Connect(address, &sockaddr_in::sin_port);
}

bool IsHeldBack(const Descriptor& socket) {
  int is_on = 0;
  socklen_t size = sizeof is_on;
  EXPECT_EQ(::getsockopt(socket.get(), IPPROTO_TCP, TCP_CORK, &is_on, &size), 0);
  return is_on != 0;
}

TEST(ConnectionTable, FindsAConnectionByWhatItsPeerIsCalled) {
  const Accepted accepted = ConnectByIpv4();
  ManualClock clock;
  ConnectionTable table(clock, {.open_max = 8});
  table.Add(accepted.server.get());
  EXPECT_EQ(table.Find("ipv4:127.0.0.1:" + accepted.port), accepted.server.get());
  EXPECT_FALSE(table.Find("ipv4:127.0.0.1:1"));
}

TEST(ConnectionTable, FindsAConnectionByIpv6) {
  sockaddr_in6 address{};
  address.sin6_family = AF_INET6;
  address.sin6_addr = in6addr_loopback;
  if (!Descriptor(::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0)).valid()) {
    GTEST_SKIP() << "no IPv6 here";
  }
  const Accepted accepted = Connect(address, &sockaddr_in6::sin6_port);
  ManualClock clock;
  ConnectionTable table(clock, {.open_max = 8});
  table.Add(accepted.server.get());
  EXPECT_EQ(table.Find("ipv6:%5B::1%5D:" + accepted.port), accepted.server.get());
}

TEST(ConnectionTable, ForgetsAConnectionWhoseDescriptorIsAnothers) {
  ManualClock clock;
  ConnectionTable table(clock, {.open_max = 8});
  Accepted first = ConnectByIpv4();
  const int descriptor = first.server.get();
  table.Add(descriptor);
  const Accepted second = ConnectByIpv4();
  ASSERT_EQ(::dup2(second.server.get(), descriptor), descriptor);
  table.Add(descriptor);
  EXPECT_FALSE(table.Find("ipv4:127.0.0.1:" + first.port));
  EXPECT_EQ(table.Find("ipv4:127.0.0.1:" + second.port), descriptor);
}

TEST(ConnectionTable, ForgetsWhatWasClosedAndWhatTookItsNumber) {
  ManualClock clock;
  clock.Advance(std::chrono::seconds(1));
  ConnectionTable table(clock, {.open_max = 2});
  const Accepted waiting = ConnectByIpv4();
  Descriptor first(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  Descriptor second(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  table.Add(first.get());
  EXPECT_TRUE(table.HasRoomFor(waiting.server.get()));
  table.Add(second.get());
  EXPECT_FALSE(table.HasRoomFor(waiting.server.get()));
  const int number = second.get();
  second = Descriptor();
  const Descriptor other(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  EXPECT_EQ(other.get(), number);
  EXPECT_FALSE(table.HasRoomFor(waiting.server.get())) << "it looked a moment ago";
  clock.Advance(std::chrono::milliseconds(11));
  EXPECT_TRUE(table.HasRoomFor(waiting.server.get()));
  EXPECT_EQ(table.CountOpen(), 1U);
}

TEST(ConnectionTable, LeavesRoomForOtherClients) {
  ManualClock clock;
  clock.Advance(std::chrono::seconds(1));
  ConnectionTable table(clock, {.open_max = 4, .open_per_client_max = 2});
  std::vector<Accepted> taken;
  for (int i = 0; i < 2; ++i) {
    taken.push_back(ConnectByIpv4());
    EXPECT_TRUE(table.HasRoomFor(taken.back().server.get()));
    table.Add(taken.back().server.get());
  }
  const Accepted third = ConnectByIpv4();
  EXPECT_FALSE(table.HasRoomFor(third.server.get()));
  EXPECT_TRUE(table.HasRoomFor(ConnectByIpv4("127.0.0.2").server.get()));
  taken.pop_back();
  clock.Advance(std::chrono::milliseconds(11));
  EXPECT_TRUE(table.HasRoomFor(third.server.get()));
}

TEST(ConnectionTable, ConnectionsWithoutARequestMakeRoomAfterTheirTime) {
  ManualClock clock;
  clock.Advance(std::chrono::seconds(1));
  const Accepted silent = ConnectByIpv4();
  const Accepted busy = ConnectByIpv4();
  ConnectionTable table(clock,
                        {.open_max = 2,
                         .open_per_client_max = 2,
                         .first_request_max = std::chrono::seconds(5),
                         .silent_peers = [&silent] {
                           return std::unordered_set<std::string>{"ipv4:127.0.0.1:" + silent.port};
                         }});
  table.Add(silent.server.get());
  table.Add(busy.server.get());
  const Accepted next = ConnectByIpv4();
  EXPECT_FALSE(table.HasRoomFor(next.server.get())) << "it may still make a request";
  clock.Advance(std::chrono::seconds(5));
  EXPECT_TRUE(table.HasRoomFor(next.server.get()));
  table.Add(next.server.get());
  clock.Advance(std::chrono::seconds(5));
  EXPECT_FALSE(table.HasRoomFor(next.server.get()));
  char byte = 0;
  EXPECT_EQ(::recv(silent.client.get(), &byte, 1, 0), 0) << "it was ended";
  EXPECT_EQ(::recv(busy.client.get(), &byte, 1, MSG_DONTWAIT), -1);
  EXPECT_EQ(errno, EAGAIN);
}

TEST(ConnectionTable, WhatIsHeldBackIsLetGo) {
  const Accepted accepted = ConnectByIpv4();
  ConnectionTable::Cork(accepted.server.get());
  EXPECT_TRUE(IsHeldBack(accepted.server));
  ConnectionTable::Uncork(accepted.server.get());
  EXPECT_FALSE(IsHeldBack(accepted.server));
}

}  // namespace
}  // namespace firn::server::connection_table_test
