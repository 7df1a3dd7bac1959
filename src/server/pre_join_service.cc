// SPDX-License-Identifier: Apache-2.0
#include "server/pre_join_service.h"

#include <string_view>
#include <utility>

#include "base/archive_key_trailer.h"
#include "base/check.h"
#include "firn/v1/cluster.pb.h"
#include "server/firn/cluster_service.h"
#include "server/member/rpc_error.h"
#include "server/service/client_port.h"
#include "server/status/health_diagnosis.h"

namespace firn::server {

namespace {

// Ignores its request.
class FixedReply final : public rpc::ServerCall {
 public:
  FixedReply(rpc::RpcStatus outcome, v1::GetStatusResponse response)
      : rpc::ServerCall(Shape::kUnary),
        outcome_(std::move(outcome)),
        response_(std::move(response)) {}

 private:
  void OnMessage(std::string_view) override { Respond(outcome_, response_); }
  void OnLargeMessage() override { OnMessage({}); }

  const rpc::RpcStatus outcome_;
  const v1::GetStatusResponse response_;
};

v1::GetStatusResponse StatusWhileWaiting(const WaitingNode::State& node) {
  const Member& self = node.reply.members.at(node.reply.node);
  v1::GetStatusResponse status;
  status.set_directory_id(self.directory);
  status.set_peer_address(node.reply.peer_address);
  for (const std::string& address : node.reply.awaited_addresses) {
    status.add_awaited_addresses(address);
  }
  status.set_version(FIRN_VERSION);
  status.set_supported_level(kClusterLevel);
  status.set_failure("not in a cluster yet: " + node.why);
  v1::Bootstrap& bootstrap = *status.mutable_bootstrap();
  bootstrap.set_list_hash(node.reply.settings_hash);
  bootstrap.set_defers_to(node.reply.defers_to);
  bootstrap.set_wants_vote(self.wants_vote);
  DescribeProblems({StartupProblem(node.why)}, *status.mutable_problem_list());
  return status;
}

}  // namespace

Result<std::unique_ptr<ClientPort>> ServePreJoin(const Config& config,
                                                 rpc::RpcServer::Options server,
                                                 std::unique_ptr<net::ClientListener> listener,
                                                 const WaitingNode& node) {
  const auto describe = [&node] {
    const WaitingNode::State state = node.Get();
    rpc::RpcStatus status;
    if (state.reply.has_archive_key) {
      status.trailers = {{kArchiveKeyTrailer, "true"}};
    }
    return std::make_shared<FixedReply>(std::move(status), StatusWhileWaiting(state));
  };
  const auto refuse = [&node] {
    return std::make_shared<FixedReply>(StatusOf(NotJoinedYet(node.Get().why)),
                                        v1::GetStatusResponse());
  };
  server.session.methods = {{kGetStatusPath, describe}, {"", refuse}};
  FIRN_TRY_ASSIGN(std::unique_ptr<ClientPort> port,
                  ClientPort::Create({.listener = std::move(listener),
                                      .server = std::move(server),
                                      .reflection = config.reflection}));
  port->Listen(config.limits);
  return port;
}

}  // namespace firn::server
