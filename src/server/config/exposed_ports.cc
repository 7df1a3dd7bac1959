// SPDX-License-Identifier: Apache-2.0
#include "server/config/exposed_ports.h"

#include <utility>

#include "base/check.h"
#include "base/list_items.h"
#include "net/endpoint.h"
#include "replica/types/member_addresses.h"
#include "server/config/config.h"
#include "server/config/config_validation.h"

namespace firn::server {

namespace {

struct Listener {
  std::string_view setting;
  std::string address;
  bool has_tls;
  // False for the status pages, which check who may see the names of keys.
  bool requires_insecure;
  std::string_view risk;
};

// Returns the first address of the listener that other machines can reach without TLS, or "".
std::string ExposedAddress(const Listener& listener) {
  for (const std::string& address : ListItems(listener.address)) {
    const net::Endpoint endpoint = net::ParseEndpoint(address);
    if ((!listener.has_tls || endpoint.is_plaintext()) && !net::IsLocal(endpoint.address)) {
      return address;
    }
  }
  return "";
}

Result<void> CheckMetricsUrls(const Config& config, std::vector<std::string>& warnings) {
  for (const std::string& url : SplitAddresses(config.etcd_metrics_listen)) {
    const std::string setting = config.NameOf("etcd-metrics-listen") + " " + url;
    const net::Endpoint endpoint = net::ParseEndpoint(url);
    if (config.etcd_listen.empty()) {
      return InvalidConfig(setting +
                           SpellSettings(config, " requires the etcd API: set {etcd-listen}"));
    }
    if (endpoint.is_tls() && !config.tls.is_on()) {
      return InvalidConfig(
          setting +
          SpellSettings(config, " requires TLS: set {tls-certificate} and {tls-key}, or use http"));
    }
    if (!endpoint.is_tls() && !net::IsLocal(endpoint.address)) {
      warnings.push_back(setting + " exposes metrics to other machines without authentication");
    }
  }
  return {};
}

}  // namespace

Result<void> CheckExposure(const Config& config, std::vector<std::string>& warnings) {
  FIRN_TRY(CheckMetricsUrls(config, warnings));
  if (net::HasTlsEndpoint(config.http_listen) && !config.tls.is_on()) {
    return InvalidConfig(SpellSettings(
        config, "an https address in {http-listen} needs {tls-certificate} and {tls-key}"));
  }
  constexpr std::string_view kClients =
      "without TLS: passwords, tokens and data are sent in plain text, and unless auth is enabled, "
      "anyone can read and write all keys";
  const Listener listeners[] = {
      {"listen", config.listen, config.tls.is_on(), true, kClients},
      {"etcd-listen", config.etcd_listen, config.tls.is_on(), true, kClients},
      {"etcd-http-listen", config.etcd_http_listen, config.tls.is_on(), true, kClients},
      {"peer-listen", config.peer_listen,
       config.peer_port_has_tls() && !config.peer_tls.policy.trusts_any_issuer, true,
       "without peer certificates: anyone can impersonate a member and read or change all data, "
       "even with auth enabled"},
      {"http-listen", config.http_listen, false, false,
       "without authentication: its pages expose metrics and the addresses of all members"}};
  for (const Listener& listener : listeners) {
    const std::string address = ExposedAddress(listener);
    if (address.empty()) {
      continue;
    }
    const std::string exposed =
        config.NameOf(listener.setting) + " " + address + " can be reached from other machines ";
    if (listener.requires_insecure && !config.insecure) {
      return InvalidConfig(exposed + "without TLS: configure certificates, or pass " +
                           config.NameOf("insecure", "--") + " on a trusted network");
    }
    warnings.push_back(exposed + std::string(listener.risk));
  }
  return {};
}

std::string PortForStrangers(const Config& config) {
  if (config.insecure || config.client_certificates == net::ClientCertificates::kRequired) {
    return "";
  }
  for (const auto& [setting, addresses] : {std::pair{"listen", &config.listen},
                                           {"etcd-listen", &config.etcd_listen},
                                           {"etcd-http-listen", &config.etcd_http_listen}}) {
    for (const std::string& address : ListItems(*addresses)) {
      if (!net::IsLocal(net::ParseEndpoint(address).address)) {
        return config.NameOf(setting) + " " + address;
      }
    }
  }
  return "";
}

}  // namespace firn::server
