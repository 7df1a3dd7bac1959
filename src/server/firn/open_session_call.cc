// SPDX-License-Identifier: Apache-2.0
#include "server/firn/open_session_call.h"

#include <optional>
#include <utility>
#include <variant>

#include "base/hash.h"
#include "server/firn/level_wait.h"

namespace firn::server {

void OpenSessionCall::Start() {
  const Replica& replica = service_.replica;
  if (replica.cluster_level() >= kLevelOfSessionOffsets) {
    // Some bits of a cluster's id come from etcd's token, and are not random.
    offset_ = Mix64(0, replica.identity().cluster) | 1;
  } else if (!std::exchange(has_tried_level_, true) &&
             !service_.level.DeferIfObstructed(kLevelOfSessionOffsets)) {
    return TryLevel(service_, call_, kLevelOfSessionOffsets);
  }
  auto write = std::get<ValidatedWrite>(Validate(request_, service_.limits));
  write.tag.sequence = offset_;
  Submit(service_, call_, std::move(write));
}

void OpenSessionCall::OnOutcome(CallContext& call, const Outcome& outcome) {
  const std::optional<RpcError> error = RpcErrorOf(outcome);
  response_.set_session(SessionIdOf(offset_, outcome.revision));
  call.End(error ? StatusOf(*error) : rpc::RpcStatus{});
}

}  // namespace firn::server
