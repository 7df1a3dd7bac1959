// SPDX-License-Identifier: Apache-2.0
//
// Bare sockets, for tests that speak a protocol by hand. Waits have no timeout of their own.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstddef>
#include <string>
#include <utility>

#include "base/check.h"
#include "net/network_address.h"

namespace firn {

// A blocking TCP socket on loopback.
class RawSocket {
 public:
  static RawSocket Connect(const std::string& address) {
    RawSocket socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_in to = At(ParseNetworkAddress(address).value().port);
    FIRN_CHECK(
        ::connect(socket.descriptor_, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0,
        errno);
    return socket;
  }
  static RawSocket Listen() {
    RawSocket socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_in any = At(0);
    FIRN_CHECK(
        ::bind(socket.descriptor_, reinterpret_cast<const sockaddr*>(&any), sizeof any) == 0 &&
            ::listen(socket.descriptor_, 8) == 0,
        errno);
    return socket;
  }
  RawSocket(RawSocket&& other) noexcept : descriptor_(std::exchange(other.descriptor_, -1)) {}
  RawSocket& operator=(RawSocket&&) = delete;
  ~RawSocket() {
    if (descriptor_ >= 0) {
      ::close(descriptor_);
    }
  }

  int descriptor() const { return descriptor_; }
  std::string address() const {
    sockaddr_in bound{};
    socklen_t length = sizeof bound;
    FIRN_CHECK(::getsockname(descriptor_, reinterpret_cast<sockaddr*>(&bound), &length) == 0);
    return "127.0.0.1:" + std::to_string(ntohs(bound.sin_port));
  }
  RawSocket Accept() const {
    return RawSocket(::accept4(descriptor_, nullptr, nullptr, SOCK_CLOEXEC));
  }

  // Returns false if the connection is closed.
  bool Write(std::string_view bytes) const {
    while (!bytes.empty()) {
      const ssize_t written = ::send(descriptor_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (written <= 0) {
        return false;
      }
      bytes.remove_prefix(static_cast<std::size_t>(written));
    }
    return true;
  }
  // As many bytes as asked for, or fewer at the end of the stream.
  std::string Read(std::size_t length) const {
    std::string bytes(length, '\0');
    std::size_t have = 0;
    while (have < length) {
      const ssize_t got = ::recv(descriptor_, bytes.data() + have, length - have, 0);
      if (got <= 0) {
        break;
      }
      have += static_cast<std::size_t>(got);
    }
    bytes.resize(have);
    return bytes;
  }
  // Half-closes the connection.
  void EndWriting() const { ::shutdown(descriptor_, SHUT_WR); }
  // Waits until the other side has closed.
  void AwaitEnd() const {
    while (!Read(1).empty()) {
    }
  }

 private:
  explicit RawSocket(int descriptor) : descriptor_(descriptor) {
    FIRN_CHECK(descriptor >= 0, errno);
  }
  static sockaddr_in At(std::uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
  }

  int descriptor_;
};

}  // namespace firn
