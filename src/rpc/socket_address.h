// SPDX-License-Identifier: Apache-2.0
//
// From "host:port" to sockets that are bound there. Blocks for the system's lookup of a host name.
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

// Every address that the host has, once. kInvalidArgument when it is not "host:port", kIo when the
// host is not known.
Result<std::vector<SocketAddress>> Resolve(const std::string& address);

// A stream socket that does not block, bound with SO_REUSEADDR. `address` is for the error: kBusy
// when somebody has the port, kNotFound when this machine has no such address, else kIo.
Result<posix::Descriptor> BindTo(const SocketAddress& at, const std::string& address);
// 0 when it is not bound.
std::uint16_t PortOf(const posix::Descriptor& socket);
std::string WithPort(const std::string& address, std::uint16_t port);

// The remote address without its port: "127.0.0.1", "::1". Empty if the socket has none.
std::string AddressOfPeer(int descriptor);
// The client that an address counts as: itself for IPv4, and its /64 network for IPv6, which
// usually belongs to one customer.
std::string NetworkOf(const std::string& address);

}  // namespace firn::server
