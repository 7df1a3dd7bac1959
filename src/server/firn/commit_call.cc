// SPDX-License-Identifier: Apache-2.0
#include "server/firn/commit_call.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>

#include "server/firn/database_validation.h"

namespace firn::server {
namespace {

// Such a put would delete its key, although its time has not come on any clock.
std::optional<RpcError> CheckExpiryTimes(const v1::CommitRequest& request, const Replica& replica) {
  constexpr std::chrono::seconds kFarAhead{2};
  const UnixTime now = replica.ClusterNow();
  UnixTime latest_past{0};
  for (const v1::Mutation& mutation : request.mutations()) {
    if (const UnixTime time = MillisecondsOf(mutation.expires_at_ms());
        mutation.has_put() && time <= now) {
      latest_past = std::max(latest_past, time);
    }
  }
  const UnixTime ahead =
      latest_past == UnixTime{0} ? UnixTime{0} : replica.Status().clock.time_ahead;
  if (ahead < kFarAhead || latest_past <= now - ahead) {
    return std::nullopt;
  }
  return RpcErrorOf(CommandStatus::kRefused, RequestKind::kWrite, {},
                    "expires_at_ms " + std::to_string(latest_past.count()) +
                        " has passed by the cluster's time, which is " +
                        std::to_string(ahead.count()) +
                        " ms ahead of the members' clocks; use expire_after_ms");
}

}  // namespace

void CommitCall::Start() {
  for (const std::string& token : request_.release_snapshots()) {
    service_.snapshots.Release(token, call_.access().user());
  }
  if (const std::optional<RpcError> error = CheckExpiryTimes(request_, service_.replica)) {
    return call_.End(StatusOf(*error));
  }
  Submit(service_, call_, Validate(request_, service_.limits, service_.replica.identity().cluster));
}

void CommitCall::OnOutcome(CallContext& call, const Outcome& outcome) {
  if (const std::optional<RpcError> error = RpcErrorOf(outcome)) {
    return call.End(StatusOf(*error));
  }
  if (outcome.code == Outcome::Code::kConditionFailed) {
    service_.conflicts.fetch_add(1, std::memory_order_relaxed);
    return call.End(StatusOf(RpcError{
        .code = rpc::RpcCode::kAborted,
        .reason = v1::ErrorDetail::CONFLICT,
        .text = "a key that the transaction read has changed; nothing was written, run it again"}));
  }
  service_.commits.fetch_add(1, std::memory_order_relaxed);
  response_.set_revision(outcome.revision);
  call.End({});
}

}  // namespace firn::server
