// SPDX-License-Identifier: Apache-2.0
#include "server/page_addresses.h"

#include "net/endpoint.h"

namespace firn::server {
namespace {

std::string HostPart(const std::string& address) { return address.substr(0, address.rfind(':')); }

}  // namespace

std::string PageUrl(const Config& config, const std::string& bound, const std::string& client) {
  if (bound.empty() || (IsLocal(bound) && !IsLocal(client))) {
    return "";
  }
  const bool shares_host = IsWildcard(bound) || HostPart(bound) == HostPart(config.listen);
  return (HasTlsEndpoint(config.http_listen) ? "https://" : "http://") +
         HostPart(shares_host ? client : bound) + ":" + std::to_string(PortOf(bound)) + "/";
}

PortProtection PortProtectionOf(const Config& config) {
  const Endpoint page = ParseEndpoint(config.http_listen);
  const bool has_tls = config.tls.is_on();
  return {
      .requires_certificate =
          has_tls && config.client_certificates == ClientCertificates::kRequired,
      .lacks_tls = has_tls && !page.is_tls(),
      .is_more_exposed =
          IsLocal(config.listen) ||
          (!IsWildcard(config.listen) && HostPart(config.listen) != HostPart(page.address)),
      .host_names = {HostPart(page.address), HostPart(config.listen), HostPart(config.advertise)}};
}

}  // namespace firn::server
