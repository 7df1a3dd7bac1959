// SPDX-License-Identifier: Apache-2.0
//
// A port that serves gRPC to clients: the listener, the transport with the node's limits, health
// and reflection.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "firn/result.h"
#include "net/client_listener.h"
#include "rpc/rpc_server.h"
#include "server/config/limits.h"
#include "server/service/standard_services.h"

namespace firn::server {

// The transport's settings for firn.v1.
rpc::SessionOptions SessionOptionsFor(const Limits& limits, rpc::MethodMap methods);

// Makes a port refuse each call whose metadata `firn-cluster` names another cluster. The refusal
// reports the result of `origin`, unless that is 0.
void RefuseOtherClusters(std::uint64_t cluster_id, std::function<std::uint64_t()> origin,
                         rpc::SessionOptions& options);

class ClientPort {
 public:
  struct Setup {
    std::unique_ptr<net::ClientListener> listener;  // Bound, not started.
    rpc::RpcServer::Options server;
    // The services that the health service knows, besides the server as a whole.
    std::set<std::string> health_of = {"firn.v1.KVService", "firn.v1.DatabaseService",
                                       "firn.v1.StorageService", "firn.v1.ClusterService"};
    bool reflection = false;
    rpc::MethodMap unlisted_methods{};  // Reflection omits their services, which are incomplete.
  };
  // Health reports NOT_SERVING at first. Fails like RpcServer::Start.
  static Result<std::unique_ptr<ClientPort>> Create(Setup setup);

  // Starts accepting. Connections go to `take` if there is one, and otherwise to the server.
  void Listen(const Limits& limits, net::SocketHandler take = nullptr);

  HealthService& health() { return standard_.health(); }
  rpc::RpcServer& server() { return *server_; }
  net::ClientListener& listener() { return *listener_; }

 private:
  explicit ClientPort(Setup& setup);

  Scheduler& scheduler_;
  const Clock& clock_;
  StandardServices standard_;
  std::unique_ptr<rpc::RpcServer> server_;
  const std::unique_ptr<net::ClientListener> listener_;  // Last, so that it stops first.
};

}  // namespace firn::server
