// SPDX-License-Identifier: Apache-2.0
//
// Accepts client connections, up to a limit. A connection above the limit is reset at once. When
// the process is out of descriptors, a reserved one accepts the connection and resets it, so no
// client is left waiting and accepting resumes as soon as connections close.
//
// One thread of its own, from Start to Stop.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "env/posix_descriptor.h"
#include "firn/result.h"
#include "rpc/connection_table.h"
#include "rpc/socket_address.h"
#include "rpc/support/worker_pool.h"

namespace firn::server {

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

}  // namespace firn::server
