// SPDX-License-Identifier: Apache-2.0
#include "server/pre_join_service.h"

#include <string_view>
#include <utility>

#include "base/check.h"
#include "firn/v1/cluster.pb.h"
#include "server/firn/cluster_service.h"
#include "server/member/rpc_error.h"
#include "server/service/client_port.h"

namespace firn::server {

namespace {

// Ignores its request. The method map owns the reply and outlives all calls.
class FixedReply final : public rpc::ServerCall {
 public:
  FixedReply(const rpc::RpcStatus& outcome, const v1::GetStatusResponse& response)
      : rpc::ServerCall(Shape::kUnary), outcome_(outcome), response_(response) {}

 private:
  void OnMessage(std::string_view) override { Respond(outcome_, response_); }
  void OnLargeMessage() override { OnMessage({}); }

  const rpc::RpcStatus& outcome_;
  const v1::GetStatusResponse& response_;
};

}  // namespace

Result<std::unique_ptr<ClientPort>> ServePreJoin(const Config& config,
                                                 rpc::RpcServer::Options server,
                                                 std::unique_ptr<net::ClientListener> listener,
                                                 const WaitingNode& node) {
  v1::GetStatusResponse status;
  status.set_directory_id(node.reply.members.at(node.reply.node).directory);
  status.set_peer_address(node.reply.peer_address);
  for (const std::string& address : node.reply.awaited_addresses) {
    status.add_awaited_addresses(address);
  }
  status.set_version(FIRN_VERSION);
  status.set_failure("not in a cluster yet: " + node.why);
  const auto reply = [&status](const rpc::RpcStatus& outcome) {
    return [outcome, status] { return std::make_shared<FixedReply>(outcome, status); };
  };
  server.session.methods = {{kGetStatusPath, reply({})},
                            {"", reply(StatusOf(NotJoinedYet(node.why)))}};
  FIRN_TRY_ASSIGN(std::unique_ptr<ClientPort> port,
                  ClientPort::Create({.listener = std::move(listener),
                                      .server = std::move(server),
                                      .reflection = config.reflection}));
  port->Listen(config.limits);
  return port;
}

}  // namespace firn::server
