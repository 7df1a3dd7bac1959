// SPDX-License-Identifier: Apache-2.0
#include "server/firn/commit_call.h"

#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "server/firn/database_validation.h"
#include "server/firn/hold_request.h"
#include "server/firn/token_owners.h"

namespace firn::server {

void CommitCall::Start() {
  Replica& replica = service_.replica;
  if (std::cmp_less_equal(request_.release_snapshots_size(),
                          service_.limits.batch_operations_max)) {
    ReleaseSnapshots(service_, call_, request_.release_snapshots());
  }
  const std::optional<RpcError> too_early = CheckExpiryTimes(
      request_, replica.ClusterNow(), [&replica] { return replica.Status().clock.time_ahead; });
  WriteOrError write = too_early ? *too_early
                                 : Validate(request_, service_.limits, replica.identity().cluster,
                                            call_.MayHaveUnknownFields());
  if (std::holds_alternative<RpcError>(write)) {
    SendHoldUpdate(replica, call_.access(), {.id = request_.hold_id()});
  }
  Submit(service_, call_, std::move(write));
}

void CommitCall::OnOutcome(CallContext& call, const Outcome& outcome) {
  if (const std::optional<RpcError> error = RpcErrorOf(outcome)) {
    return Reject(*error);
  }
  if (outcome.code == Outcome::Code::kConditionFailed) {
    service_.conflicts.fetch_add(1, std::memory_order_relaxed);
    return Reject(
        {.code = rpc::RpcCode::kAborted,
         .cause = rpc::Cause::kConflict,
         .effect = rpc::Effect::kNeverApplied,
         .reason = v1::ErrorDetail::CONFLICT,
         .text = "a key that the transaction read has changed; nothing was written, run it again"});
  }
  service_.commits.fetch_add(1, std::memory_order_relaxed);
  response_.set_revision(outcome.revision);
  call.End({});
}

}  // namespace firn::server
