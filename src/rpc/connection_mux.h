// SPDX-License-Identifier: Apache-2.0
//
// Finds out what clients speak, where gRPC and HTTP/1.1 share a port: looks at the first bytes of
// each connection and leaves them there for whoever gets it. Without TLS HTTP/2 begins with "PRI";
// under TLS the client says what it would speak (ALPN).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "rpc/connection_table.h"
#include "rpc/event_loop.h"

namespace firn::server {

enum class ClientProtocol : std::uint8_t { kGrpc, kHttp };

// What a connection that begins with these bytes speaks. Nothing: more of them are needed.
std::optional<ClientProtocol> ProtocolOf(std::string_view begin, bool has_tls);

class ConnectionMux {
 public:
  struct Setup {
    EventLoop& loop;  // Outlives the sorter.
    bool has_tls = false;
    SocketHandler take_grpc;  // Both run on the loop.
    SocketHandler take_http;
    std::chrono::milliseconds patience{5'000};  // With a client that says nothing.
  };
  explicit ConnectionMux(Setup setup);
  ~ConnectionMux();  // Closes connections that have not said anything.
  ConnectionMux(const ConnectionMux&) = delete;
  ConnectionMux& operator=(const ConnectionMux&) = delete;

  // Any thread.
  void Add(std::shared_ptr<AcceptedSocket> socket);

 private:
  class Newcomer;
  struct State;

  const std::shared_ptr<State> state_;
};

}  // namespace firn::server
