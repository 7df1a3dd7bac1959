// SPDX-License-Identifier: Apache-2.0
//
// etcd's API on a port of its own: docs/protocol/etcd.md tells clients what it does.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "env/scheduler.h"
#include "etcd/service/auto_compaction.h"
#include "etcd/service/catch_up_gate.h"
#include "etcd/service/etcd_node.h"
#include "etcd/service/json_gateway.h"
#include "etcd/service/method_table.h"
#include "etcd/watch_hub.h"
#include "firn/result.h"
#include "rpc/listener.h"
#include "server/http/http_server.h"
#include "server/services/client_port.h"
#include "server/services/service_context.h"

namespace firn::server {

class EtcdApi {
 public:
  struct Setup {
    const ServiceContext& node;
    std::string directory;  // For files that are there for a while.
    std::shared_ptr<Scheduler> scheduler;
    std::unique_ptr<ClientListener> listener;  // Bound, not started.
    std::string name;                          // Of this node, as clients are told.
    std::string client_url;
    RpcServer::Options server;  // Its session options are ignored.
    std::uint64_t seed = 0;
    EtcdRetention retention{};
    std::chrono::milliseconds progress_interval{std::chrono::minutes(10)};   // Of idle watches.
    std::function<Result<void>(const MembershipRequest&)> change_at_leader;  // As in EtcdNode.
    std::function<std::string()> render_metrics;                             // For Prometheus.
  };
  // Fails like RpcServer::Start.
  static Result<std::unique_ptr<EtcdApi>> Start(Setup setup);
  ~EtcdApi();
  EtcdApi(const EtcdApi&) = delete;
  EtcdApi& operator=(const EtcdApi&) = delete;

  // The store has changed. Short; any thread.
  void NoteChange() { hub_.NoteRevision(); }
  // To be called now and then, with whether the node serves.
  void Poll(bool serves);

  // Takes no connections any more, and ends the streams that there are.
  void StopAccepting();
  void Shutdown(std::chrono::milliseconds drain);
  const std::string& address() const { return port_->listener().address(); }

 private:
  explicit EtcdApi(Setup setup);
  void DeleteLeftFiles() const;
  Result<void> Listen();
  Result<void> OpenPort();
  void ServeGrpc(std::shared_ptr<AcceptedSocket> socket);
  void Introduce();
  void CompactWhenDue();

  Setup setup_;
  etcd::WatchHub hub_;
  LeaseIds ids_;
  PageCounts counts_;
  OpenStreams streams_;
  PasswordWork passwords_;
  LoginThrottle throttle_;
  AutoCompaction compaction_;  // Of whoever polls.
  const EtcdNode node_;
  MethodTable methods_;
  CatchUpGate gate_{setup_.node.clock};
  JsonGateway gateway_;
  std::unique_ptr<ClientPort> port_;
  std::unique_ptr<HttpServer> http_;
  std::unique_ptr<ConnectionMux> sorter_;
  // Whether the others know how clients reach this node.
  std::atomic<bool> is_introduced_{false};
  std::atomic<bool> is_introducing_{false};
};

}  // namespace firn::server
