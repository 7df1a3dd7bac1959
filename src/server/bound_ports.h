// SPDX-License-Identifier: Apache-2.0
//
// Binds a node's ports, and divides the file descriptors among them.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cluster/server_addresses.h"
#include "firn/result.h"
#include "net/bound_endpoints.h"
#include "net/client_listener.h"
#include "net/descriptor_budget.h"
#include "server/config/config.h"
#include "server/etcd/metrics_ports.h"

namespace firn::server {

// Bound, not started. A listener is null if its port is disabled.
struct BoundPorts {
  cluster::ServerAddresses addresses;
  std::unique_ptr<net::ClientListener> client;
  net::PortDescriptors client_descriptors;
  std::unique_ptr<net::ClientListener> etcd;
  std::unique_ptr<MetricsPorts> metrics;
  std::unique_ptr<net::ClientListener> http;
  net::BoundEndpoints peer;  // Only reserved: the transport binds it again.
};

net::DescriptorBudget DescriptorBudgetOf(const Config& config);
// The port of firn.v1. It has TLS whenever the node has, also on a Unix socket.
Result<std::unique_ptr<net::ClientListener>> BindClientPort(const Config& config,
                                                            const std::string& address);
// A port 0 becomes the port of the previous start. Errors name the setting to change.
Result<BoundPorts> BindPorts(const Config& config, const net::DescriptorBudget& descriptors);
// Lowers the connection limit to what the descriptors allow, with a warning.
Limits FitConnections(Limits limits, const net::DescriptorBudget& descriptors);
// The comma-separated URLs that etcd clients are given.
std::string EtcdUrlsOf(const Config& config, const cluster::ServerAddresses& bound);
// Those on which the node listens for loopback, if the advertised ones may refuse an owner.
std::vector<std::string> LoopbackEtcdUrlsOf(const Config& config,
                                            const cluster::ServerAddresses& bound);

}  // namespace firn::server
