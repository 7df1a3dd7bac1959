// SPDX-License-Identifier: Apache-2.0
#include "net/bound_endpoints.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/check.h"
#include "base/list_items.h"
#include "net/endpoint.h"

namespace firn::net {

namespace {

// Returns the port. Skips addresses that this machine lacks, such as ::1 with IPv6 disabled, as
// long as one binds. Fails if the port is in use on any address.
Result<std::uint16_t> BindEndpoint(const Endpoint& endpoint,
                                   std::vector<BoundEndpoints::Socket>& sockets) {
  FIRN_TRY_ASSIGN(std::vector<SocketAddress> resolved, Resolve(endpoint.address));
  std::uint16_t port = 0;
  for (SocketAddress& at : resolved) {
    if (port != 0) {  // Reuse the first socket's port.
      at.SetPort(port);
    }
    auto socket = std::ranges::find_if(sockets, [&at](const BoundEndpoints::Socket& other) {
      return other.bound.address() == at;
    });
    if (socket == sockets.end()) {
      Result<BoundSocket> bound = BoundSocket::Bind(at, endpoint.address);
      const bool is_absent = !bound && bound.error().code == ErrorCode::kNotFound;
      if (is_absent && (port != 0 || &at != &resolved.back())) {
        continue;
      }
      FIRN_TRY_ASSIGN(BoundSocket added, std::move(bound));
      socket = sockets.insert(sockets.end(), {.bound = std::move(added)});
    }
    socket->has_tls_scheme |= endpoint.is_tls();
    socket->has_plaintext_scheme |= endpoint.is_plaintext();
    port = socket->bound.address().port();
  }
  return port;
}

}  // namespace

Result<BoundEndpoints> BoundEndpoints::Bind(const std::string& list) {
  BoundEndpoints bound;
  for (const std::string& item : ListItems(list)) {
    const std::uint16_t first_port = PortOf(bound.address);
    const Endpoint endpoint = ParseEndpoint(WithDefaultPort(item, first_port));
    FIRN_TRY_ASSIGN(const std::uint16_t port, BindEndpoint(endpoint, bound.sockets));
    bound.list += (bound.list.empty() ? "" : ",") + WithDefaultPort(item, port);
    if (bound.address.empty() || (first_port == 0 && port != 0)) {
      bound.address = WithDefaultPort(endpoint.address, port);
    }
  }
  if (bound.sockets.empty()) {
    return Error{ErrorCode::kInvalidArgument, "listen on " + list + ": expected host:port"};
  }
  return bound;
}

Result<void> BoundEndpoints::Listen() {
  for (Socket& socket : sockets) {
    FIRN_TRY(socket.bound.Listen());
  }
  return {};
}

}  // namespace firn::net
