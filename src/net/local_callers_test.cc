// SPDX-License-Identifier: Apache-2.0
#include "net/local_callers.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <string>

#include "base/check.h"
#include "net/socket_address.h"

namespace firn::net {
namespace {

struct ConnectedEnds {
  posix::Descriptor client;
  posix::Descriptor server;
};

// Listens on `host`, and connects to the same port of `dialled`.
ConnectedEnds ConnectEnds(const std::string& host, const std::string& dialled) {
  SocketAddress at = LookUp(host, "0").value().front();
  const posix::Descriptor listener(::socket(at.family(), SOCK_STREAM, 0));
  FIRN_CHECK(::bind(listener.get(), at.get(), at.length) == 0 && ::listen(listener.get(), 1) == 0);
  ::getsockname(listener.get(), reinterpret_cast<sockaddr*>(&at.storage), &at.length);
  const SocketAddress to = LookUp(dialled, std::to_string(at.port())).value().front();
  posix::Descriptor client(::socket(to.family(), SOCK_STREAM, 0));
  FIRN_CHECK(::connect(client.get(), to.get(), to.length) == 0);
  return {std::move(client), posix::Descriptor(::accept(listener.get(), nullptr, nullptr))};
}

TEST(LocalCallers, NamesTheUserForEachFamilyOfAddresses) {
  const auto local = LocalCallers::Open().value();
  for (const auto& [host, dialled] : {std::pair{"127.0.0.1", "127.0.0.1"},
                                      {"::1", "::1"},
                                      {"::ffff:127.0.0.1", "127.0.0.1"},
                                      {"127.0.0.1", "::ffff:127.0.0.1"}}) {
    const ConnectedEnds ends = ConnectEnds(host, dialled);
    const Caller caller = local->Identify(ends.server.get());
    EXPECT_EQ(caller.user, ::geteuid()) << host << " from " << dialled;
    EXPECT_EQ(local->TrustIn(caller), Trust::kProven);
  }
}

TEST(LocalCallers, DoesNotTakeAClosedSocketForRoot) {
  const auto local = LocalCallers::Open().value();
  ConnectedEnds ends = ConnectEnds("127.0.0.1", "127.0.0.1");
  ::shutdown(ends.client.get(), SHUT_WR);
  EXPECT_EQ(local->Identify(ends.server.get()).user, ::geteuid());
  ends.client = posix::Descriptor();
  EXPECT_EQ(local->TrustIn(local->Identify(ends.server.get())), Trust::kNone);
}

TEST(LocalCallers, TrustsOnlyOwnersAndSockets) {
  constexpr uid_t kUnknownUser = 3'999'999;
  const auto local = LocalCallers::Open().value();
  EXPECT_EQ(local->TrustIn({.is_unix_socket = true}), Trust::kGranted);
  EXPECT_EQ(local->TrustIn({.is_loopback = true, .user = 0}), Trust::kProven);
  EXPECT_EQ(local->TrustIn({.user = 0}), Trust::kOwnMachine);
  EXPECT_EQ(local->TrustIn({.is_loopback = true, .user = kUnknownUser}), Trust::kNone);
  EXPECT_EQ(local->TrustIn({}), Trust::kNone);
}

TEST(LocalCallers, TrustsOnlyLoopbackIfTheKernelNamesNobody) {
  const LocalCallers local{posix::Descriptor()};
  EXPECT_EQ(local.TrustIn({.is_loopback = true}), Trust::kProven);
  EXPECT_EQ(local.TrustIn({}), Trust::kNone);
}

}  // namespace
}  // namespace firn::net
