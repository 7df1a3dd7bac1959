// SPDX-License-Identifier: Apache-2.0
#include "net/socket_address.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>

#include "base/check.h"
#include "net/endpoint.h"

namespace firn::net {

bool operator==(const SocketAddress& a, const SocketAddress& b) {
  return a.length == b.length && std::memcmp(&a.storage, &b.storage, a.length) == 0;
}

std::uint16_t SocketAddress::port() const {
  if (family() == AF_INET6) {
    return ntohs(reinterpret_cast<const sockaddr_in6*>(&storage)->sin6_port);
  }
  return family() == AF_INET ? ntohs(reinterpret_cast<const sockaddr_in*>(&storage)->sin_port) : 0;
}

std::string SocketAddress::path() const {
  return reinterpret_cast<const sockaddr_un*>(&storage)->sun_path;
}

void SocketAddress::SetPort(std::uint16_t port) {
  if (family() == AF_INET6) {
    reinterpret_cast<sockaddr_in6*>(&storage)->sin6_port = htons(port);
  } else if (family() == AF_INET) {
    reinterpret_cast<sockaddr_in*>(&storage)->sin_port = htons(port);
  }
}

Result<std::vector<SocketAddress>> LookUp(const std::string& host, const std::string& port) {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  addrinfo* head = nullptr;
  const int failed =
      ::getaddrinfo(host == "*" ? nullptr : host.c_str(), port.c_str(), &hints, &head);
  if (failed != 0) {
    return Error{ErrorCode::kIo, ::gai_strerror(failed)};
  }
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> list(head, &::freeaddrinfo);
  std::vector<SocketAddress> resolved;
  for (const addrinfo* at = list.get(); at != nullptr; at = at->ai_next) {
    SocketAddress one;
    std::memcpy(&one.storage, at->ai_addr, at->ai_addrlen);
    one.length = at->ai_addrlen;
    // A name that has two lines in /etc/hosts is found twice.
    if (std::ranges::find(resolved, one) == resolved.end()) {
      resolved.push_back(one);
    }
  }
  return resolved;
}

Result<SocketAddress> UnixAddressOf(std::string_view path) {
  sockaddr_un named{.sun_family = AF_UNIX, .sun_path = {}};
  if (path.empty() || path.size() >= sizeof named.sun_path) {
    return Error{ErrorCode::kInvalidArgument,
                 "the socket path '" + std::string(path) + "' must have 1 to " +
                     std::to_string(sizeof named.sun_path - 1) + " bytes"};
  }
  path.copy(named.sun_path, path.size());
  SocketAddress address{.length = sizeof named};
  std::memcpy(&address.storage, &named, sizeof named);
  return address;
}

Result<std::vector<SocketAddress>> Resolve(const std::string& address) {
  if (const auto path = UnixPathOf(address)) {
    FIRN_TRY_ASSIGN(const SocketAddress named, UnixAddressOf(*path));
    return std::vector{named};
  }
  const std::size_t colon = address.rfind(':');
  if (colon == std::string::npos || colon == 0 || colon + 1 == address.size()) {
    return Error{ErrorCode::kInvalidArgument, "listen on " + address + ": expected host:port"};
  }
  std::string host = address.substr(0, colon);
  if (host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  }
  Result<std::vector<SocketAddress>> found =
      LookUp(host == "::" ? "*" : host, address.substr(colon + 1));
  if (!found) {
    return Error{ErrorCode::kIo,
                 "listen on " + address + ": " + found.error().context + "; check the host"};
  }
  return found;
}

std::string AddressOfPeer(int descriptor) {
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (::getpeername(descriptor, reinterpret_cast<sockaddr*>(&storage), &size) != 0) {
    return {};
  }
  if (storage.ss_family == AF_INET) {
    sockaddr_in four{};
    std::memcpy(&four, &storage, sizeof four);
    ::inet_ntop(AF_INET, &four.sin_addr, text.data(), text.size());
  } else if (storage.ss_family == AF_INET6) {
    sockaddr_in6 six{};
    std::memcpy(&six, &storage, sizeof six);
    if (IN6_IS_ADDR_V4MAPPED(&six.sin6_addr)) {
      ::inet_ntop(AF_INET, &six.sin6_addr.s6_addr[12], text.data(), text.size());
    } else {
      ::inet_ntop(AF_INET6, &six.sin6_addr, text.data(), text.size());
    }
  }
  return text.data();
}

std::string NetworkOf(const std::string& address) {
  in6_addr six{};
  if (::inet_pton(AF_INET6, address.c_str(), &six) != 1) {
    return address;
  }
  std::fill_n(six.s6_addr + 8, 8, std::uint8_t{0});
  std::array<char, INET6_ADDRSTRLEN> text{};
  ::inet_ntop(AF_INET6, &six, text.data(), text.size());
  return text.data();
}

}  // namespace firn::net
