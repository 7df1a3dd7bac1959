// SPDX-License-Identifier: Apache-2.0
//
// The ports of --etcd-metrics-listen, which serve only the monitor.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "firn/result.h"
#include "net/client_listener.h"
#include "net/event_loop.h"
#include "rpc/http/http_server.h"
#include "rpc/rpc_server.h"
#include "server/etcd/etcd_monitor.h"

namespace firn::server {

class MetricsPorts {
 public:
  // Each URL has a scheme. Fails like ClientListener::Bind.
  static Result<std::unique_ptr<MetricsPorts>> Bind(const std::vector<std::string>& urls,
                                                    const net::DescriptorBudget& descriptors);
  // The https ports use the client port's certificates. Fails like HttpServer::Start.
  Result<void> Start(EtcdMonitor& monitor, const rpc::RpcServer::Options& client_port);

 private:
  struct Port {
    std::string url;  // With the actual port.
    std::unique_ptr<rpc::HttpServer> server{};
    std::unique_ptr<net::ClientListener> listener;  // Last, so that it stops first.
  };

  std::unique_ptr<net::EventLoop> loop_;
  std::vector<Port> ports_;
};

}  // namespace firn::server
