// SPDX-License-Identifier: Apache-2.0
//
// Blocking TCP sockets on loopback, for the rivals' connections and the floor. Failures throw.
#pragma once

#include <openssl/ssl.h>
#include <sys/epoll.h>

#include <array>
#include <memory>
#include <span>
#include <stdexcept>
#include <string>

#include "env/posix_descriptor.h"

namespace firn::bench {

// Unlike Require, it builds no string unless it fails.
inline void Expect(bool condition, const char* message) {
  if (!condition) {
    throw std::runtime_error(message);
  }
}

class Socket {
 public:
  static Socket Connect(std::uint16_t port);
  static Socket Listen();  // On a free port.
  Socket Accept() const;
  // Does not verify the certificate, which the benchmark has made itself.
  void StartTls(const std::string& application_protocol);

  int descriptor() const { return descriptor_.get(); }
  std::uint16_t LocalPort() const;

  // Appends what has arrived to `input`. Returns false once the connection has ended.
  bool Receive();
  // Drops the start of `input`, up to its suffix `rest`.
  void KeepInput(std::string_view rest) { input.erase(0, input.size() - rest.size()); }
  // Sends and clears `output`. The next Receive reports a failure.
  void Flush();

  std::string input;
  std::string output;

 private:
  explicit Socket(int descriptor);

  posix::Descriptor descriptor_;
  std::unique_ptr<SSL, decltype(&SSL_free)> tls_{nullptr, SSL_free};
};

class SocketPoller {
 public:
  void Watch(int descriptor, std::uint64_t tag);
  // Returns the readable sockets, with their tags in `data.u64`. A timeout of -1 waits for ever.
  std::span<const epoll_event> Wait(int timeout_ms);

 private:
  posix::Descriptor descriptor_{::epoll_create1(0)};
  std::array<epoll_event, 128> events_{};
};

}  // namespace firn::bench
