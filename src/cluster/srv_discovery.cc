// SPDX-License-Identifier: Apache-2.0
#include "cluster/srv_discovery.h"

#include <algorithm>
#include <set>
#include <vector>

#include "net/log.h"
#include "net/network_address.h"
#include "net/service_records.h"
#include "net/socket_address.h"

namespace firn::cluster {

namespace {

bool ResolveToSameSocket(const std::string& one, const std::string& other) {
  const Result<std::vector<net::SocketAddress>> first = net::Resolve(one);
  const Result<std::vector<net::SocketAddress>> second = first ? net::Resolve(other) : first;
  return second && std::ranges::find_first_of(*first, *second) != first->end();
}

// Returns "" if there is none. Only this node's name has to resolve yet.
std::string OwnRecord(const std::set<std::string>& records, const std::string& advertised) {
  if (records.contains(advertised)) {
    return advertised;
  }
  const auto own = std::ranges::find_if(
      records, [&](const std::string& record) { return ResolveToSameSocket(advertised, record); });
  return own == records.end() ? "" : *own;
}

}  // namespace

Result<ClusterSettings> DiscoverInitialCluster(ClusterSettings config,
                                               const std::string& advertised) {
  const bool has_tls = config.peer_port_has_tls;
  const std::string service =
      std::string(has_tls ? "_etcd-server-ssl" : "_etcd-server") +
      (config.discovery_srv_name.empty() ? "" : "-" + config.discovery_srv_name) + "._tcp." +
      config.discovery_srv;
  const std::string& setting = config.discovery_srv_spelling;
  const Result<std::vector<net::NetworkAddress>> targets = net::LookUpService(service);
  if (!targets) {
    return Error{ErrorCode::kInvalidArgument, setting + ": " + targets.error().context +
                                                  "; check the records with `" + "dig SRV " +
                                                  service + "`"};
  }
  std::set<std::string> records;
  for (const net::NetworkAddress& target : *targets) {
    records.insert(net::Format(target));
  }
  std::string listed;
  for (const std::string& record : records) {
    listed.append(listed.empty() ? "" : ", ").append(record);
    config.initial_cluster.append(config.initial_cluster.empty() ? "" : ",").append(record);
    config.initial_cluster.append(has_tls ? "=https://" : "=http://").append(record);
  }
  config.name = OwnRecord(records, advertised);
  if (config.name.empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 setting + ": " + service + " lists " + listed + ", but not " + advertised +
                     ": add a record for it, or correct " + config.peer_advertise_spelling};
  }
  net::Log(net::LogLevel::kInfo, "found members in DNS",
           {{"service", service}, {"members", listed}});
  return config;
}

}  // namespace firn::cluster
