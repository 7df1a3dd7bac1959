// SPDX-License-Identifier: Apache-2.0
#include "server/page_addresses.h"

#include "net/endpoint.h"

namespace firn::server {
namespace {

std::string HostPart(const std::string& address) { return address.substr(0, address.rfind(':')); }

}  // namespace

std::string PageUrl(const Config& config, const std::string& bound, const std::string& client) {
  if (bound.empty() || (net::IsLocal(bound) && !net::IsLocal(client))) {
    return "";
  }
  const bool shares_host = net::IsWildcard(bound) || HostPart(bound) == HostPart(config.listen);
  return (net::HasTlsEndpoint(config.http_listen) ? "https://" : "http://") +
         HostPart(shares_host && !net::UnixPathOf(client) ? client : bound) + ":" +
         std::to_string(net::PortOf(bound)) + "/";
}

PortProtection PortProtectionOf(const Config& config) {
  const net::Endpoint page = net::ParseEndpoint(config.http_listen);
  const bool has_tls = config.tls.is_on();
  return {
      .requires_certificate =
          has_tls && config.client_certificates == net::ClientCertificates::kRequired,
      .lacks_tls = has_tls && !page.is_tls(),
      .is_more_exposed =
          net::IsLocal(config.listen) ||
          (!net::IsWildcard(config.listen) && HostPart(config.listen) != HostPart(page.address)),
      .is_unix_socket = net::UnixPathOf(config.listen).has_value(),
      .host_names = {HostPart(page.address), HostPart(config.listen), HostPart(config.advertise)}};
}

}  // namespace firn::server
