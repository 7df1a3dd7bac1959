// SPDX-License-Identifier: Apache-2.0

#include "server/etcd/metrics_ports.h"

#include "base/check.h"
#include "net/endpoint.h"
#include "net/log.h"
#include "server/etcd/etcd_monitor.h"
#include "server/status/node_pages.h"

namespace firn::server {

Result<std::unique_ptr<MetricsPorts>> MetricsPorts::Bind(const std::vector<std::string>& urls,
                                                         const net::DescriptorBudget& descriptors) {
  auto bound = std::make_unique<MetricsPorts>();
  for (const std::string& url : urls) {
    FIRN_TRY_ASSIGN(auto listener, net::ClientListener::Bind(url));
    listener->SetDescriptors(descriptors.ForPortWithSpares());
    bound->ports_.push_back({.url = net::WithDefaultPort(url, net::PortOf(listener->address())),
                             .listener = std::move(listener)});
  }
  return bound;
}

Result<void> MetricsPorts::Start(EtcdMonitor& monitor, const rpc::RpcServer::Options& client_port) {
  if (ports_.empty()) {
    return {};
  }
  FIRN_TRY_ASSIGN(loop_,
                  net::EventLoop::Start("firn-monitor", client_port.scheduler, client_port.clock));
  for (Port& port : ports_) {
    rpc::HttpServer::Setup setup{.loop = *loop_,
                                 .clock = client_port.clock,
                                 .handle = std::bind_front(&EtcdMonitor::Handle, &monitor),
                                 .limits = kPageLimits};
    if (net::ParseEndpoint(port.url).is_tls()) {
      setup.tls = client_port.tls;
      setup.client_certificates = client_port.client_certificates;
    }
    FIRN_TRY_ASSIGN(port.server, rpc::HttpServer::Start(std::move(setup)));
    const std::size_t limit = 2 * kPageLimits.connections_max;  // The server evicts before this.
    port.listener->Start(client_port.scheduler, client_port.clock,
                         {.total = limit, .per_client = limit},
                         std::bind_front(&rpc::HttpServer::Serve, port.server.get()));
    net::Log(net::LogLevel::kInfo, "serving etcd metrics", {{"url", port.url}});
  }
  return {};
}

}  // namespace firn::server
