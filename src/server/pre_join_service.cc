// SPDX-License-Identifier: Apache-2.0
#include "server/pre_join_service.h"

#include <utility>

#include "base/check.h"
#include "firn/v1/cluster.pb.h"
#include "server/node_setup.h"
#include "server/services/rpc_counts.h"
#include "server/services/rpc_error.h"

namespace firn::server {
namespace {

// Ignores its request. The answer belongs to the method map, which outlives all calls.
class FixedReply final : public ServerCall {
 public:
  FixedReply(const RpcStatus& outcome, const v1::GetStatusResponse& response)
      : ServerCall(Shape::kUnary), outcome_(outcome), response_(response) {}

 private:
  void OnMessage(std::string_view) override { Respond(outcome_, response_); }

  const RpcStatus& outcome_;
  const v1::GetStatusResponse& response_;
};

}  // namespace

Result<std::unique_ptr<PreJoinService>> PreJoinService::Open(Setup setup) {
  v1::GetStatusResponse status;
  status.set_directory_id(setup.directory);
  status.set_peer_address(setup.peer_address);
  for (const std::string& address : setup.awaited_addresses) {
    status.add_awaited_addresses(address);
  }
  status.set_version(FIRN_VERSION);
  status.set_failure("in no cluster yet: " + setup.why);
  const auto reply = [&status](const RpcStatus& outcome) {
    return [outcome, status] { return std::make_shared<FixedReply>(outcome, status); };
  };
  const MethodMap methods = {{PathOf(Method::kGetStatus), reply({})},
                             {"", reply(StatusOf(NotLetInYet(setup.why)))}};

  const Config& config = setup.config;
  std::unique_ptr<PreJoinService> room(new PreJoinService(config.limits));
  FIRN_TRY_ASSIGN(
      room->port_,
      ClientPort::Create({.listener = std::move(setup.listener),
                          .server = RpcOptionsOf(config, setup.clock, room->budget_, methods),
                          .reflection = config.reflection}));
  room->port_->Listen(config.limits);
  return room;
}

}  // namespace firn::server
