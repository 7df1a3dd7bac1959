// SPDX-License-Identifier: Apache-2.0
//
// Lets HTTP/2 and HTTP/1.1 share a port by peeking at each connection's first bytes. Plaintext
// HTTP/2 starts with "PRI"; a TLS client lists its protocols through ALPN. If the listener has two
// lists of addresses, the first serves only gRPC and the second only other requests.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "net/accepted_socket.h"
#include "net/event_loop.h"

namespace firn::rpc {

enum class ClientProtocol : std::uint8_t {
  kGrpc,    // HTTP/2 alone.
  kHttp,    // HTTP/1.1 alone.
  kEither,  // Both are offered, as by curl and proxies. Also a client that forgot TLS.
};

// Detects the protocol from a connection's first bytes. Returns nullopt if it needs more.
std::optional<ClientProtocol> ProtocolOf(std::string_view begin, bool has_tls);

class ConnectionMux {
 public:
  struct Setup {
    net::EventLoop& loop;  // Must outlive the mux.
    bool has_tls = false;
    net::SocketHandler take_grpc;  // All run on the loop.
    net::SocketHandler take_http;
    net::SocketHandler take_http2{};  // For a client that may send other requests than gRPC calls.
    std::chrono::milliseconds patience{5'000};  // Timeout for detecting the protocol.
  };
  explicit ConnectionMux(Setup setup);
  ~ConnectionMux();  // Stops routing; pending connections close by their timeout.
  ConnectionMux(const ConnectionMux&) = delete;
  ConnectionMux& operator=(const ConnectionMux&) = delete;

  // Thread-safe.
  void Add(std::shared_ptr<net::AcceptedSocket> socket);

 private:
  class PendingConnection;
  struct State;

  const std::shared_ptr<State> state_;
};

}  // namespace firn::rpc
