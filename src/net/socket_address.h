// SPDX-License-Identifier: Apache-2.0
//
// Resolves "host:port" and "unix://PATH". Name resolution blocks.
#pragma once

#include <sys/socket.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"

namespace firn::net {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t length = 0;

  int family() const { return storage.ss_family; }
  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  std::uint16_t port() const;  // 0 for a Unix socket.
  void SetPort(std::uint16_t port);
  std::string path() const;  // Requires a Unix socket.

  friend bool operator==(const SocketAddress& a, const SocketAddress& b);
};

// Returns the host's distinct addresses. kIo has the system's reason alone.
Result<std::vector<SocketAddress>> LookUp(const std::string& host, const std::string& port);
// kInvalidArgument if the path is empty or too long.
Result<SocketAddress> UnixAddressOf(std::string_view path);
// Resolves an address to listen on. The hosts "[::]" and "*" stand for all IPv4 and IPv6 addresses.
// Fails with kInvalidArgument if `address` is malformed, or kIo if the host is unknown.
Result<std::vector<SocketAddress>> Resolve(const std::string& address);

// The remote address without its port: "127.0.0.1", "::1". Empty if the socket has none.
std::string AddressOfPeer(int descriptor);
// The client that an address counts as: itself for IPv4, and its /64 network for IPv6, which
// usually belongs to one customer.
std::string NetworkOf(const std::string& address);

}  // namespace firn::net
