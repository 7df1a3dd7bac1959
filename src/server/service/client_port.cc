// SPDX-License-Identifier: Apache-2.0
#include "server/service/client_port.h"

#include <utility>

#include "base/check.h"
#include "base/text/hex.h"
#include "rpc/rpc_server.h"
#include "server/member/rpc_error.h"

namespace firn::server {

rpc::SessionOptions SessionOptionsFor(const Limits& limits, rpc::MethodMap methods) {
  return {.methods = std::move(methods),
          .message_bytes_max = limits.MessageBytesMax(),
          .metadata_bytes_max = limits.metadata_bytes_max,
          .streams_max = static_cast<std::uint32_t>(limits.streams_max),
          .handshake_timeout = limits.handshake_max,
          .overloaded = StatusOf(NoRequestMemory())};
}

void RefuseOtherClusters(std::uint64_t cluster_id, std::function<std::uint64_t()> origin,
                         rpc::SessionOptions& options) {
  options.admit = [own = text::HexNumber(cluster_id, 16),
                   origin = std::move(origin)](const rpc::MetadataList& metadata) {
    for (const auto& [name, value] : metadata) {
      if (std::string_view(name) == "firn-cluster" && value != own) {
        rpc::RpcStatus refusal = rpc::Refused(
            rpc::RpcCode::kFailedPrecondition, rpc::Cause::kOtherCluster,
            "this node belongs to another cluster, " + own + ": check the address", {{name, own}});
        if (const std::uint64_t known = origin(); known != 0) {
          refusal.trailers.emplace_back("firn-origin", text::HexNumber(known, 16));
        }
        return refusal;
      }
    }
    return rpc::RpcStatus{};
  };
}

ClientPort::ClientPort(Setup& setup)
    : scheduler_(setup.server.scheduler),
      clock_(setup.server.clock),
      standard_(setup.server.session.methods, setup.health_of, setup.reflection),
      listener_(std::move(setup.listener)) {}

Result<std::unique_ptr<ClientPort>> ClientPort::Create(Setup setup) {
  std::unique_ptr<ClientPort> port(new ClientPort(setup));
  setup.server.session.methods.merge(setup.unlisted_methods);
  FIRN_TRY_ASSIGN(port->server_, rpc::RpcServer::Start(std::move(setup.server)));
  return port;
}

void ClientPort::Listen(const Limits& limits, net::SocketHandler take) {
  listener_->Start(scheduler_, clock_,
                   {.total = static_cast<std::size_t>(limits.connections_max),
                    .per_client = static_cast<std::size_t>(limits.connections_per_client_max),
                    .first_request_timeout = limits.handshake_max},
                   take ? std::move(take) : std::bind_front(&rpc::RpcServer::Serve, server_.get()));
}

}  // namespace firn::server
