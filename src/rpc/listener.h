// SPDX-License-Identifier: Apache-2.0
//
// Accepts client connections, up to a limit. A connection above the limit is reset at once. When
// the process is out of descriptors, a reserved one accepts the connection and resets it, so no
// client is left waiting and accepting resumes as soon as connections close.
//
// One thread of its own, from Start to Stop.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "env/posix_descriptor.h"
#include "firn/result.h"
#include "rpc/event_loop.h"
#include "rpc/socket.h"
#include "rpc/support/worker_pool.h"

namespace firn::server {

// --- Client listener.

class ClientListener {
 public:
  struct Statistics {
    std::uint64_t accepted = 0;
    std::uint64_t refused = 0;  // For want of room or descriptors.
  };

  // Listens on "host:port", on every address that the host has; port 0 takes a free one. kIo names
  // the address and the reason.
  static Result<std::unique_ptr<ClientListener>> Bind(const std::string& address);
  ~ClientListener();  // Stops.
  ClientListener(const ClientListener&) = delete;
  ClientListener& operator=(const ClientListener&) = delete;

  // What it is bound to, with the port that was taken.
  const std::string& address() const { return address_; }

  // Call once. `take` runs on the listener's thread.
  void Start(const Clock& clock, const ConnectionLimits& limits, SocketHandler take);
  // No connection is handed over after it returns, and none can be made.
  void Stop();

  // Thread-safe.
  Statistics GetStatistics() const;

 private:
  ClientListener() = default;

  void Run();
  // Takes what waits at one socket; false when there is nothing to be done but to wait a moment.
  bool AcceptAll(std::size_t socket);
  bool ListenAgain(std::size_t socket);
  void Take(posix::Descriptor connection);
  void Refuse(int connection);
  bool RefuseWithReserve(int listener);

  // Constant after Start.
  std::string address_;
  std::vector<posix::Descriptor> sockets_;
  std::vector<SocketAddress> bound_;  // Of each socket.
  posix::Descriptor wake_read_;
  posix::Descriptor wake_write_;
  SocketHandler take_;
  std::shared_ptr<ConnectionTable> connections_;

  // The thread's.
  posix::Descriptor reserve_;

  std::atomic<std::uint64_t> accepted_{0};
  std::atomic<std::uint64_t> refused_{0};
  std::unique_ptr<WorkerPool> thread_;
};

// --- Connection mux.
//
// Finds out what clients speak, where gRPC and HTTP/1.1 share a port: looks at the first bytes of
// each connection and leaves them there for whoever gets it. Without TLS HTTP/2 begins with "PRI";
// under TLS the client says what it would speak (ALPN).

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
