// SPDX-License-Identifier: Apache-2.0
#include "server/firn/commit_call.h"

#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "server/firn/deferred_validation.h"
#include "server/firn/hold_request.h"
#include "server/firn/token_owners.h"

namespace firn::server {

WriteOrError PrepareCommit(DatabaseService& service, CallContext& call,
                           const v1::CommitRequest& request, CommitPlace place) {
  Replica& replica = service.replica;
  if (std::cmp_less_equal(request.release_snapshots_size(), service.limits.batch_operations_max)) {
    ReleaseSnapshots(service, call, request.release_snapshots());
  }
  const std::optional<RpcError> too_early =
      CheckExpiryTimes(request, replica.ClusterNow() + replica.WallOffset(),
                       [&replica] { return replica.Status().clock.time_ahead; });
  WriteOrError write = too_early ? *too_early
                                 : Validate(request, service.limits, replica.identity().cluster,
                                            call.MayHaveUnknownFields(), place);
  if (std::holds_alternative<RpcError>(write)) {
    SendHoldUpdate(replica, call.access(), {.id = request.hold_id()});
  }
  return write;
}

std::optional<RpcError> CountCommitOutcome(DatabaseService& service, const Outcome& outcome) {
  if (outcome.code == Outcome::Code::kConditionFailed) {
    service.conflicts.fetch_add(1, std::memory_order_relaxed);
    return RpcError{
        .code = rpc::RpcCode::kAborted,
        .cause = rpc::Cause::kConflict,
        .effect = rpc::Effect::kNeverApplied,
        .reason = v1::ErrorDetail::CONFLICT,
        .text = "a key that the transaction read has changed; nothing was written, run it again"};
  }
  if (outcome.code == Outcome::Code::kApplied) {
    service.commits.fetch_add(1, std::memory_order_relaxed);
  }
  return RpcErrorOf(outcome);
}

void CommitCall::Start() {
  ValidateThen(
      service_, call_, request_,
      [this] { return PrepareCommit(service_, call_, request_, CommitPlace::kOwnCall); },
      [this](WriteOrError write) {
        const bool is_fence =
            request_.read_sets_size() == 1 && request_.read_sets(0).point().cluster_id() == 0;
        Submit(service_, call_, std::move(write), is_fence);
      });
}

void CommitCall::OnOutcome(CallContext& call, const Outcome& outcome) {
  if (const std::optional<RpcError> error = CountCommitOutcome(service_, outcome)) {
    return Reject(*error);
  }
  response_.set_revision(outcome.revision);
  for (const std::int64_t sum : DecodeSums(outcome.details)) {
    response_.add_sums(sum);
  }
  call.End({});
}

}  // namespace firn::server
