// SPDX-License-Identifier: Apache-2.0
#include "server/bound_ports.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/list_items.h"
#include "cluster/addresses_file.h"
#include "net/endpoint.h"
#include "net/log.h"
#include "replica/membership_rules.h"
#include "replica/types/member_addresses.h"
#include "server/process_limits.h"

namespace firn::server {

namespace {

// Adds the name of the setting to change to a bind error.
template <typename Listening>
Result<Listening> ExplainBindError(const Config& config, std::string_view setting,
                                   Result<Listening> listening) {
  if (listening) {
    return listening;
  }
  const Error& error = listening.error();
  const std::string advice = "set " + config.NameOf(setting, "--") + " to another address";
  if (error.code == ErrorCode::kBusy) {
    return Error{
        error.code,
        error.context + ": stop the process that is using the port (see `ss -ltnp`), or " + advice};
  }
  if (error.code == ErrorCode::kNotFound) {
    return InvalidConfig(error.context + ": this machine has no such address; " + advice);
  }
  return Error{error.code, config.NameOf(setting, "--") + ": " + error.context};
}

// Gives each address of the list the port of `bound` in place of 0, and `scheme` if it has none.
std::string CompleteAddresses(const std::string& list, const std::string& bound,
                              const std::string& scheme = "") {
  std::string completed;
  for (const std::string& address : ListItems(list)) {
    completed += completed.empty() ? "" : ",";
    completed +=
        (net::ParseEndpoint(address).security == net::Endpoint::Security::kUnspecified ? scheme
                                                                                       : "") +
        cluster::WithFormerPort(address, bound);
  }
  return completed;
}

// etcd's flags do not name this port, so a restart must not fail if another socket has taken it.
Result<std::unique_ptr<net::ClientListener>> BindNativePort(const Config& config,
                                                            const std::string& former) {
  auto listener = BindClientPort(config, cluster::WithFormerPort(config.listen, former));
  return listener || !config.acts_as_etcd ? std::move(listener)
                                          : BindClientPort(config, config.listen);
}

Result<std::unique_ptr<net::ClientListener>> BindEtcdPort(const Config& config,
                                                          const std::string& former) {
  FIRN_TRY_ASSIGN(
      auto listener,
      ExplainBindError(config, "etcd-listen",
                       net::ClientListener::Bind(CompleteAddresses(config.etcd_listen, former))));
  if (!config.etcd_http_listen.empty()) {
    FIRN_TRY(ExplainBindError(config, "etcd-http-listen",
                              listener->BindSecondList(config.etcd_http_listen)));
  }
  return listener;
}

}  // namespace

Result<std::unique_ptr<net::ClientListener>> BindClientPort(const Config& config,
                                                            const std::string& address) {
  // As a URL, a socket's address would mean plaintext.
  return net::ClientListener::Bind(
      net::UnixPathOf(address) ? net::UrlOfAddress(address, config.tls.is_on()) : address);
}

net::DescriptorBudget DescriptorBudgetOf(const Config& config) {
  const std::size_t ports = 1 + (config.etcd_listen.empty() ? 0 : 1) +
                            (config.http_listen.empty() ? 0 : 1) +
                            SplitAddresses(config.etcd_metrics_listen).size();
  return {DescriptorLimit(), ports};
}

Result<BoundPorts> BindPorts(const Config& config, const net::DescriptorBudget& descriptors) {
  FIRN_TRY_ASSIGN(const cluster::ServerAddresses former, cluster::FormerAddresses(config.data));
  BoundPorts ports;
  // First, because the client port's address may be derived from it.
  if (!config.etcd_listen.empty()) {
    FIRN_TRY_ASSIGN(ports.etcd, BindEtcdPort(config, former.etcd));
    ports.addresses.etcd = ports.etcd->address();
  }
  FIRN_TRY_ASSIGN(ports.client,
                  ExplainBindError(config, "listen", BindNativePort(config, former.client)));
  ports.addresses.client = ports.client->address();
  ports.client_descriptors = descriptors.ForPort();
  ports.client->SetDescriptors(ports.client_descriptors);
  FIRN_TRY_ASSIGN(ports.metrics,
                  ExplainBindError(
                      config, "etcd-metrics-listen",
                      MetricsPorts::Bind(SplitAddresses(config.etcd_metrics_listen), descriptors)));
  if (const std::string listen = cluster::WithFormerPort(config.http_listen, former.http);
      !listen.empty()) {
    FIRN_TRY_ASSIGN(ports.http,
                    ExplainBindError(config, "http-listen", net::ClientListener::Bind(listen)));
    ports.addresses.http = ports.http->address();
    ports.http->SetDescriptors(descriptors.ForPortWithSpares());
  }
  const std::string peer_listen = CompleteAddresses(config.peer_listen, former.peer);
  FIRN_TRY_ASSIGN(ports.peer,
                  ExplainBindError(config, "peer-listen", net::BoundEndpoints::Bind(peer_listen)));
  return ports;
}

// The default limit per address follows the total, which must therefore be within reach.
Limits FitConnections(Limits limits, const net::DescriptorBudget& descriptors) {
  if (const std::size_t capacity = descriptors.port_capacity();
      capacity < static_cast<std::size_t>(limits.connections_max)) {
    limits.connections_max = static_cast<int>(capacity);
    net::Log(
        net::LogLevel::kWarning,
        "the open file limit restricts the connections of all ports together; raise it (ulimit -n)",
        {{"open_files", std::to_string(DescriptorLimit())},
         {"connections", std::to_string(capacity)}});
  }
  return limits;
}

std::string EtcdUrlsOf(const Config& config, const cluster::ServerAddresses& bound) {
  return CompleteAddresses(
      config.etcd_advertise.empty() ? config.etcd_listen : config.etcd_advertise, bound.etcd,
      config.tls.is_on() ? "https://" : "http://");
}

std::vector<std::string> LoopbackEtcdUrlsOf(const Config& config,
                                            const cluster::ServerAddresses& bound) {
  if (bound.etcd.empty() || config.etcd_advertise.empty() || !config.tls.is_on() ||
      config.insecure || config.acts_as_etcd) {
    return {};
  }
  std::vector<std::string> urls =
      ListItems(CompleteAddresses(config.etcd_listen, bound.etcd, "https://"));
  std::erase_if(urls, [](const std::string& url) {
    return std::ranges::none_of(
        std::array{"/0.0.0.0:", "/[::]:", "/127.", "/[::1]:", "/localhost:"},
        [&url](const char* host) { return url.contains(host); });
  });
  return urls;
}

}  // namespace firn::server
