// SPDX-License-Identifier: Apache-2.0
#include "client/database/discovery.h"

#include <algorithm>
#include <optional>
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
  Routes routes{.endpoints = url.endpoints,
                .cluster_id = status.cluster_id,
                .origin_id = status.origin_id,
                .has_one_member = status.members.size() == 1,
                .source = endpoint,
                .is_direct = IsSameAddress(endpoint, own),
                .node_id = status.node_id,
                .leader_id = status.leader_id,
                .term = status.term};
  // A socket or a tunnel may be what keeps the traffic private.
  if (url.is_unix || (!routes.is_direct && IsMachineLocal(endpoint))) {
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
  }
  return routes;
}

decltype(ClientOptions::read_routes) RoutesReaderOf(const ClusterUrl& url) {
  return [url](const std::string& endpoint, const std::string& response) {
    const Result<DecodedStatus> status = DecodeStatus(response);
    return status ? std::optional(RoutesOf(url, endpoint, *status)) : std::nullopt;
  };
}

}  // namespace firn::client
