// SPDX-License-Identifier: Apache-2.0
//
// Resolves and binds "host:port". Name resolution blocks.
#pragma once

#include <sys/socket.h>

#include <cstdint>
#include <string>
#include <vector>

#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::server {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t length = 0;

  int family() const { return storage.ss_family; }
  void SetPort(std::uint16_t port);

  friend bool operator==(const SocketAddress& a, const SocketAddress& b);
};

// Returns the host's distinct addresses. kIo has the system's reason alone.
Result<std::vector<SocketAddress>> LookUp(const std::string& host, const std::string& port);
// The same for an address to listen on. Fails with kInvalidArgument if `address` is not
// "host:port", or kIo if the host is unknown.
Result<std::vector<SocketAddress>> Resolve(const std::string& address);

// Binds a non-blocking stream socket with SO_REUSEADDR. `address` appears in errors: kBusy if the
// port is in use, kNotFound if this machine lacks the address, otherwise kIo.
Result<posix::Descriptor> BindTo(const SocketAddress& at, const std::string& address);
// Returns 0 if the socket is unbound.
std::uint16_t PortOf(const posix::Descriptor& socket);
// Strips a leading "http://" or "https://".
std::string StripHttpScheme(const std::string& address);
std::string WithPort(const std::string& address, std::uint16_t port);

// The remote address without its port: "127.0.0.1", "::1". Empty if the socket has none.
std::string AddressOfPeer(int descriptor);
// The client that an address counts as: itself for IPv4, and its /64 network for IPv6, which
// usually belongs to one customer.
std::string NetworkOf(const std::string& address);

}  // namespace firn::server
