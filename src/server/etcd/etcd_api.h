// SPDX-License-Identifier: Apache-2.0
//
// Serves the etcd API on its own port. docs/reference/etcd-api.md describes it for clients.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "env/scheduler.h"
#include "etcd/watch_hub.h"
#include "firn/result.h"
#include "rpc/connection_mux.h"
#include "rpc/http/http_server.h"
#include "server/etcd/auto_compaction.h"
#include "server/etcd/etcd_monitor.h"
#include "server/etcd/etcd_services.h"
#include "server/etcd/json_gateway.h"
#include "server/service/client_port.h"

namespace firn::server {

class EtcdApi {
 public:
  struct Setup {
    // These must outlive the port, which also stops the hub.
    const ServedNode& node;
    EtcdServices& services;
    etcd::WatchHub& hub;
    std::unique_ptr<net::ClientListener> listener;  // Bound, not started.
    std::string name;                               // The node name reported to clients.
    std::string client_url;                         // Comma-separated.
    bool serves_json = true;
    std::uint32_t streams_max = 0;   // Per connection; 0 means no limit.
    rpc::RpcServer::Options server;  // Its session options are ignored.
    EtcdRetention retention{};
    std::function<std::string()> render_metrics;  // For Prometheus.
  };
  // Fails like RpcServer::Start.
  static Result<std::unique_ptr<EtcdApi>> Start(Setup setup);
  ~EtcdApi();
  EtcdApi(const EtcdApi&) = delete;
  EtcdApi& operator=(const EtcdApi&) = delete;

  // Call periodically. `serves` is whether the node is ready for requests.
  void Poll(bool serves);
  // Whether the cluster has committed this member's name and URLs since it started.
  bool is_published() const { return publication_->is_done; }

  // Stops accepting connections and rejects waiting clients. Shutdown ends the open streams.
  void StopAccepting();
  void Shutdown(std::chrono::milliseconds drain);
  const std::string& address() const { return port_->listener().address(); }
  EtcdMonitor& monitor() { return monitor_; }

 private:
  explicit EtcdApi(Setup setup);
  void DeleteStaleSnapshots() const;
  Result<void> Listen();
  void ServeGrpc(std::shared_ptr<net::AcceptedSocket> socket);
  void ServeHttp2(std::shared_ptr<net::AcceptedSocket> socket);
  void HandleHttp(rpc::HttpRequest request, std::shared_ptr<rpc::ResponseWriter> writer);
  void Publish();
  void CompactWhenDue();

  Setup setup_;
  AutoCompaction compaction_;  // Used only by Poll.
  CatchUpGate gate_{setup_.server.clock};
  std::atomic<bool> has_caught_up_{false};  // Set before the gate opens.
  EtcdMonitor monitor_;
  JsonGateway gateway_;
  std::unique_ptr<ClientPort> port_;
  std::unique_ptr<rpc::HttpServer> http_;
  std::unique_ptr<rpc::ConnectionMux> mux_;
  // Whether this node has published its client URL.
  // Shared with the replica, which may reply after this object is destroyed.
  struct Publication {
    std::atomic<bool> is_done{false};
    std::atomic<bool> is_pending{false};
  };
  const std::shared_ptr<Publication> publication_ = std::make_shared<Publication>();
};

}  // namespace firn::server
