// SPDX-License-Identifier: Apache-2.0
//
// Maps errors from the replica, state machine, engine and server to gRPC statuses, with a
// machine-readable reason and an actionable message (see docs/reference/errors.md). Stateless
// and thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "firn/result.h"
#include "firn/v1/kv.pb.h"
#include "replica/types/requests.h"
#include "rpc/rpc_status.h"

namespace firn::server {

struct RpcError {
  rpc::RpcCode code = rpc::RpcCode::kInternal;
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

// `status` must not be kDone. `reason` is that of a MembershipReply; commands have none.
RpcError RpcErrorOf(CommandStatus status, RequestKind kind, const LeaderHint& leader,
                    std::string_view reason = {});
// Returns nullopt if the command was applied or its condition failed.
std::optional<RpcError> RpcErrorOf(const Outcome& outcome);
RpcError RpcErrorOf(const Error& error);
// Errors raised by the server itself.
RpcError InvalidRequest(std::string text);
RpcError Overloaded(std::string text, std::uint64_t retry_after_ms);
RpcError ScanExpired(std::string text);
RpcError Draining();
// `by` names the foreign member that claims this node.
RpcError Claimed(const std::string& by);
// The node has not joined a cluster yet.
RpcError NotJoinedYet(const std::string& why);
RpcError Cancelled();

// "UNAVAILABLE"
std::string_view Name(rpc::RpcCode code);

// The reason goes into the status details, and into plain trailers for clients that skip those.
rpc::RpcStatus StatusOf(const RpcError& error);

}  // namespace firn::server
