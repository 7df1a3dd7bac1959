// SPDX-License-Identifier: Apache-2.0
#include "client/database/discovery.h"

#include <algorithm>
#include <string_view>

#include "client/calls/endpoint_text.h"

namespace firn::client {
namespace {

bool IsSocketPath(std::string_view address) { return address.starts_with("unix:"); }

std::string_view HostPart(std::string_view address) {
  return address.substr(0, address.rfind(':'));
}

std::string_view PortPart(std::string_view address) {
  return address.substr(HostPart(address).size());
}

bool IsWildcard(std::string_view address) {
  return HostPart(address) == "0.0.0.0" || HostPart(address) == "[::]";
}

// Whether the address means another place on each machine.
bool IsMachineLocal(std::string_view address) {
  const std::string_view host = HostPart(address);
  return IsSocketPath(address) || IsWildcard(address) || host == "localhost" || host == "[::1]" ||
         host.starts_with("127.");
}

bool IsSameAddress(std::string_view used, std::string_view advertised) {
  return used == advertised || (HostPart(used) == "localhost" && IsMachineLocal(advertised) &&
                                PortPart(used) == PortPart(advertised));
}

}  // namespace

Routes RoutesOf(const ClusterUrl& url, const std::string& endpoint, const DecodedStatus& status) {
  const auto self =
      std::ranges::find(status.members, status.node_id, &DecodedStatus::Member::node_id);
  const std::string_view own = self == status.members.end() ? "" : self->address;
  const bool is_direct = IsSameAddress(endpoint, own);
  // A list of remote hosts probably has other names for the members. A single one may be a proxy.
  const bool is_alias =
      url.endpoints.size() > 1 && !IsMachineLocal(endpoint) && !IsMachineLocal(own);
  Routes routes{.endpoints = url.endpoints,
                .follows_redirects = !url.is_unix && (is_direct || is_alias),
                .cluster_id = status.cluster_id,
                .has_one_member = status.members.size() == 1,
                .origin_id = status.origin_id};
  // A socket or a tunnel may be what keeps the traffic private.
  if (url.is_unix || (!is_direct && IsMachineLocal(endpoint))) {
    return routes;
  }
  for (const DecodedStatus::Member& member : status.members) {
    const Result<std::string> address =
        member.node_id == status.node_id ? endpoint : ReadEndpoint(member.address, url.has_tls);
    if (!address || (IsMachineLocal(*address) && !IsMachineLocal(endpoint))) {
      continue;
    }
    if (std::ranges::find(routes.endpoints, *address) == routes.endpoints.end()) {
      routes.endpoints.push_back(*address);
    }
    if (is_direct && member.node_id == status.leader_id) {
      routes.leader = *address;
    }
  }
  return routes;
}

}  // namespace firn::client
