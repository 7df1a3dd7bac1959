// SPDX-License-Identifier: Apache-2.0
//
// How calls that are not carried out end: one table from what the replica, the state machine, the
// engine and the server itself say to gRPC's status, with a reason that programs can act on and a
// text that tells people what to do (docs/protocol/grpc.md lists it). Thread-safe: no state.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "firn/result.h"
#include "firn/v1/kv.pb.h"
#include "replica/requests.h"
#include "rpc/wire_format.h"

namespace firn::server {

struct RpcError {
  RpcCode code = RpcCode::kInternal;
  v1::ErrorDetail::Reason reason = v1::ErrorDetail::REASON_UNSPECIFIED;
  std::string text{};  // Lower case, without a final period; ends in what to do.
  NodeId leader{};     // 0: none is known.
  std::string leader_address{};
  std::uint64_t retry_after_ms = 0;
};

// What was asked for decides what a lost answer means.
enum class RequestKind : std::uint8_t { kWrite, kRead, kMembership };

// Who leads, as far as this node knows.
struct LeaderHint {
  NodeId node;  // 0: nobody.
  std::string address{};
};

// Of every status but kDone. `reason` is of kRefused.
RpcError RpcErrorOf(CommandStatus status, RequestKind kind, const LeaderHint& leader,
                    std::string_view reason = {});
// Nothing when the command was applied or its condition failed.
std::optional<RpcError> RpcErrorOf(const Outcome& outcome);
RpcError RpcErrorOf(const Error& error);
// The server's own.
RpcError InvalidRequest(std::string text);
RpcError Overloaded(std::string text, std::uint64_t retry_after_ms);
RpcError ScanExpired(std::string text);
RpcError Draining();
// `by`: members of another cluster that take this node for theirs.
RpcError Claimed(const std::string& by);
// Of a node that is in no cluster yet.
RpcError NotLetInYet(const std::string& why);
RpcError Cancelled();

// The reason goes into the status details, and into plain trailers for clients that skip those.
RpcStatus StatusOf(const RpcError& refusal);

}  // namespace firn::server
