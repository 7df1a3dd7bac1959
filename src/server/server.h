// SPDX-License-Identifier: Apache-2.0
//
// A complete node: the data directory (bootstrapped if new), the replica, the peer transport and
// the client services. Use one instance per process.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "firn/result.h"
#include "replica/identity.h"
#include "server/bootstrap.h"
#include "server/config.h"

namespace firn::server {

struct ServerAddresses {
  std::string client;
  std::string peer;
  std::string http;  // Empty if disabled.
  std::string etcd;  // Empty if disabled.
};

class Server {
 public:
  struct Events {
    // Called once, from any thread, if the node fails. The process should then exit.
    std::function<void(const Error&)> on_failure;
    // Polled while the node waits to join a cluster. Returning true aborts the wait.
    std::function<bool()> is_stopping;
  };

  // Returns once the node is serving. Blocks for log recovery and, when joining, until the cluster
  // accepts the node. Errors name the setting, address or file.
  static Result<std::unique_ptr<Server>> Start(const Config& config, Events events);
  // Without a prior Drain, this acts like a kill but releases resources cleanly.
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  const Identity& identity() const;
  Arrival arrival() const;
  const ServerAddresses& addresses() const;

  // Reloads the certificates that new peer connections present and verify against. Client ports
  // reload theirs automatically. Fails like Start, in which case nothing changes.
  Result<void> ReadCertificates();

  // Transfers leadership, rejects new requests, waits up to the drain timeout for those in flight,
  // and flushes the memtables. Blocks longer only if the disk stalls.
  Result<void> Drain();

 private:
  class Node;
  explicit Server(std::unique_ptr<Node> node);
  const std::unique_ptr<Node> node_;
};

}  // namespace firn::server
