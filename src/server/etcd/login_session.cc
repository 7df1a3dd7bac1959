// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/login_session.h"

#include <cstdint>
#include <string>

#include "server/member/session_offset.h"

namespace firn::server {
namespace {

constexpr const char* kSessionMetadata = "firn-session";

}  // namespace

void EndLogin(Replica& replica, CallContext& call, const Author& user) {
  const std::uint64_t offset = SessionOffsetOf(replica);
  if (call.Metadata(kSessionMetadata) != "open") {
    return call.End(rpc::RpcStatus{});
  }
  const auto end = [&call, offset](const CommandReply& reply) {
    rpc::RpcStatus status;
    if (reply.status == CommandStatus::kDone && reply.outcome.code == Outcome::Code::kApplied) {
      status.trailers.emplace_back(kSessionMetadata,
                                   std::to_string(SessionIdOf(offset, reply.outcome.revision)));
    }
    call.Post([&call, status] { call.End(status); });
  };
  replica.Submit({.kind = Command::Kind::kOpenSession, .tag = {.sequence = offset}, .author = user},
                 /*may_forward=*/true, NewWaiter(end));
}

}  // namespace firn::server
