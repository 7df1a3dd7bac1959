// SPDX-License-Identifier: Apache-2.0
//
// Maps errors from the replica, state machine, engine and server to gRPC statuses, with a
// cause, an effect, often a reason, and an actionable message (see docs/reference/errors.md).
// Stateless and thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "firn/result.h"
#include "firn/v1/kv.pb.h"
#include "limits/limit_cause.h"
#include "replica/types/requests.h"
#include "rpc/rpc_status.h"

namespace firn::server {

// One failure, of a call or of an operation in it. The first three fields have no default, so that
// an error without them does not compile.
struct RpcError {
  rpc::RpcCode code;
  rpc::Cause cause;
  rpc::Effect effect;
  v1::ErrorDetail::Reason reason = v1::ErrorDetail::REASON_UNSPECIFIED;
  std::string text{};  // Lower case, no final period; ends with the next step.
  NodeId leader{};     // 0 if unknown.
  std::string leader_address{};
  std::uint64_t retry_after_ms = 0;
};

// Determines how a lost reply is reported.
enum class RequestKind : std::uint8_t { kWrite, kRead, kMembership };

// The leader, as far as this node knows.
struct LeaderHint {
  NodeId node;  // 0 if unknown.
  std::string address{};
};

rpc::Cause CauseOf(CommandStatus status);
rpc::Cause CauseOf(const Error& error);

// `status` must not be kDone. `reason` is that of a MembershipReply; commands have none.
RpcError RpcErrorOf(CommandStatus status, RequestKind kind, const LeaderHint& leader,
                    std::string_view reason = {});
// Returns nullopt if the command was applied or its condition failed.
std::optional<RpcError> RpcErrorOf(const Outcome& outcome);
RpcError RpcErrorOf(const Error& error);
// Errors raised by the server itself.
RpcError InvalidRequest(std::string text, rpc::Cause cause = rpc::Cause::kInvalidRequest);
// The request itself exceeds the limit, so a retry cannot succeed. Counts the limit, too.
RpcError OverLimit(Limit limit, std::string text);
RpcError RefusedInThisState(rpc::Cause cause, std::string text);
// A write, or the hold of a read, has got HeldReply.
RpcError KeysHeld(RequestKind kind);
RpcError Overloaded(rpc::Cause cause, std::string text, std::uint64_t retry_after_ms);
// The request budget has no room for the call.
RpcError NoRequestMemory();
RpcError ScanExpired(std::string text);
RpcError Draining();
// `by` names the foreign member that claims this node.
RpcError Claimed(const std::string& by);
// The node has not joined a cluster yet.
RpcError NotJoinedYet(const std::string& why);
RpcError Cancelled(rpc::Cause cause = rpc::Cause::kCancelled);

// "UNAVAILABLE"
std::string_view Name(rpc::RpcCode code);

// The reason goes into the status details, and into plain trailers for clients that skip those.
rpc::RpcStatus StatusOf(const RpcError& error);
// Reverses StatusOf, for an operation of a call. The message is UTF-8, and below 900 bytes.
v1::Failure FailureOf(const rpc::RpcStatus& status);
// For a call that fails after the log has applied its command.
rpc::RpcStatus AsPossiblyApplied(rpc::RpcStatus status);

}  // namespace firn::server
