// SPDX-License-Identifier: Apache-2.0
#include "server/services/rpc_error.h"

#include <google/protobuf/any.pb.h>
#include <google/protobuf/unknown_field_set.h>

namespace firn::server {
namespace {

using Reason = v1::ErrorDetail;

// Roughly how long an election, a group commit or a flush takes to change the outcome.
constexpr std::uint64_t kElectionRetryMs = 100;
constexpr std::uint64_t kOverloadRetryMs = 50;
// Another node may lead by then.
constexpr std::uint64_t kFullRetryMs = 200;

RpcError NotLeader(const LeaderHint& leader) {
  if (leader.node.value == 0) {
    return {.code = RpcCode::kUnavailable,
            .reason = Reason::NO_LEADER,
            .text = "no leader is known; nothing was done, ask again soon or ask another node",
            .retry_after_ms = kElectionRetryMs};
  }
  return {.code = RpcCode::kFailedPrecondition,
          .reason = Reason::NOT_LEADER,
          .text = "this node does not lead; nothing was done, ask node " +
                  std::to_string(leader.node.value) + " at " + leader.address,
          .leader = leader.node,
          .leader_address = leader.address};
}

// Reads have no side effects, so they are always safe to retry.
RpcError Unknown(RequestKind kind, const LeaderHint& leader) {
  if (kind == RequestKind::kRead) {
    return {.code = RpcCode::kUnavailable,
            .reason = Reason::NO_LEADER,
            .text = "no leader confirmed the read in time; ask again",
            .leader = leader.node,
            .leader_address = leader.address,
            .retry_after_ms = kElectionRetryMs};
  }
  return {.code = RpcCode::kUnknown,
          .reason = Reason::OUTCOME_UNKNOWN,
          .text = kind == RequestKind::kWrite
                      ? "leadership or the answer was lost before the outcome was seen; it was "
                        "applied or not, ask again with the same request id"
                      : "leadership or the answer was lost before the outcome was seen; look at "
                        "the members, then ask again",
          .leader = leader.node,
          .leader_address = leader.address};
}

// The gRPC code for an engine error, and what the client should do.
std::pair<RpcCode, const char*> CodeAndAdvice(ErrorCode code) {
  switch (code) {
    case ErrorCode::kInvalidArgument: return {RpcCode::kInvalidArgument, "change the request"};
    case ErrorCode::kNotFound: return {RpcCode::kNotFound, "check the name"};
    case ErrorCode::kAlreadyExists: return {RpcCode::kAlreadyExists, "choose another name"};
    case ErrorCode::kBusy: return {RpcCode::kUnavailable, "ask again soon"};
    case ErrorCode::kCorruption:
      return {RpcCode::kDataLoss, "ask another node, and replace this one's data"};
    case ErrorCode::kIo:
      return {RpcCode::kInternal, "ask another node, and see this one's system log"};
    case ErrorCode::kNoSpace:
      return {RpcCode::kResourceExhausted, "free space on the node's disk, then ask again"};
    case ErrorCode::kReadOnly:
      return {RpcCode::kInternal, "ask another node, and restart this one"};
    case ErrorCode::kUnsupported: return {RpcCode::kUnimplemented, "ask a node of a newer version"};
    case ErrorCode::kClosed: return {RpcCode::kUnavailable, "ask another node"};
    case ErrorCode::kConflict: return {RpcCode::kAborted, "ask again"};
  }
  return {RpcCode::kInternal, "ask another node"};
}

}  // namespace

RpcError RpcErrorOf(CommandStatus status, RequestKind kind, const LeaderHint& leader,
                    std::string_view reason) {
  switch (status) {
    case CommandStatus::kNotLeader: return NotLeader(leader);
    case CommandStatus::kOverloaded:
      return Overloaded("too many requests wait for the disk or for a quorum", kOverloadRetryMs);
    case CommandStatus::kStopped:
      return {.code = RpcCode::kUnavailable,
              .reason = Reason::NODE_STOPPED,
              .text = kind == RequestKind::kRead
                          ? "the node takes no part any more; ask another"
                          : "the node takes no part any more; it was done or not, ask another "
                            "with the same request id"};
    case CommandStatus::kTooStale:
      return {.code = RpcCode::kUnavailable,
              .reason = Reason::TOO_STALE,
              .text =
                  "no state here is known to be as fresh as was asked; ask another node, or "
                  "accept an older state",
              .leader = leader.node,
              .leader_address = leader.address};
    case CommandStatus::kRefused:
      return {.code = RpcCode::kFailedPrecondition,
              .reason = Reason::REFUSED,
              .text = std::string(reason)};
    case CommandStatus::kFull:
      return Overloaded("the disk of the leader is full: free space on it", kFullRetryMs);
    case CommandStatus::kUnknown:
    case CommandStatus::kDone: break;
  }
  return Unknown(kind, leader);
}

std::optional<RpcError> RpcErrorOf(const Outcome& outcome) {
  switch (outcome.code) {
    case Outcome::Code::kApplied:
    case Outcome::Code::kConditionFailed: return std::nullopt;
    case Outcome::Code::kUnknownSession:
      return RpcError{.code = RpcCode::kFailedPrecondition,
                      .reason = Reason::SESSION_EXPIRED,
                      .text =
                          "the session was closed, has expired or never was; open another, and "
                          "read before you repeat what may have been done"};
    case Outcome::Code::kForgotten:
      return RpcError{.code = RpcCode::kFailedPrecondition,
                      .reason = Reason::RESULT_FORGOTTEN,
                      .text =
                          "the request is older than what its session remembers; read before "
                          "you repeat it under a new sequence"};
    case Outcome::Code::kAuthChanged:
      return RpcError{.code = RpcCode::kUnavailable,
                      .text = "users or roles changed meanwhile; nothing was done, ask again"};
  }
  return std::nullopt;
}

RpcError RpcErrorOf(const Error& error) {
  const auto [code, advice] = CodeAndAdvice(error.code);
  return {.code = code, .text = error.Describe() + "; " + advice};
}

RpcError InvalidRequest(std::string text) {
  return {.code = RpcCode::kInvalidArgument, .text = std::move(text)};
}

RpcError Overloaded(std::string text, std::uint64_t retry_after_ms) {
  return {.code = RpcCode::kResourceExhausted,
          .reason = Reason::OVERLOADED,
          .text = std::move(text) + "; nothing was done, ask again after " +
                  std::to_string(retry_after_ms) + " ms",
          .retry_after_ms = retry_after_ms};
}

RpcError ScanExpired(std::string text) {
  return {.code = RpcCode::kAborted,
          .reason = Reason::SCAN_EXPIRED,
          .text = std::move(text) + "; begin the scan anew"};
}

RpcError Draining() {
  return {.code = RpcCode::kUnavailable,
          .reason = Reason::DRAINING,
          .text = "the node is being stopped; nothing was done, ask another"};
}

RpcError Claimed(const std::string& by) {
  return {.code = RpcCode::kUnavailable,
          .reason = Reason::DRAINING,
          .text = by + " takes this node for a member of its own, so that the data here are most " +
                  "likely not what you look for; nothing was done, ask another node"};
}

RpcError NotJoinedYet(const std::string& why) {
  return {.code = RpcCode::kUnavailable,
          .reason = Reason::NO_LEADER,
          .text = "this node is in no cluster yet: " + why + "; nothing was done, ask another",
          .retry_after_ms = kElectionRetryMs};
}

RpcError Cancelled() {
  return {.code = RpcCode::kCancelled, .text = "the caller went away or its deadline passed"};
}

namespace {

// Encodes a google.rpc.Status: code = 1, message = 2, details = 3.
std::string DetailsOf(const RpcError& error) {
  v1::ErrorDetail detail;
  detail.set_reason(error.reason);
  detail.set_leader_id(error.leader.value);
  detail.set_leader_address(error.leader_address);
  detail.set_retry_after_ms(error.retry_after_ms);
  google::protobuf::Any any;
  any.PackFrom(detail);
  google::protobuf::UnknownFieldSet status;
  status.AddVarint(1, static_cast<std::uint64_t>(error.code));
  status.AddLengthDelimited(2, error.text);
  status.AddLengthDelimited(3, any.SerializeAsString());
  std::string details;
  status.SerializeToString(&details);
  return details;
}

}  // namespace

RpcStatus StatusOf(const RpcError& error) {
  MetadataList metadata;
  if (error.reason != Reason::REASON_UNSPECIFIED) {
    metadata.emplace_back("grpc-status-details-bin", DetailsOf(error));
    metadata.emplace_back("firn-reason", v1::ErrorDetail::Reason_Name(error.reason));
  }
  if (error.leader.value != 0) {
    metadata.emplace_back("firn-leader-id", std::to_string(error.leader.value));
    metadata.emplace_back("firn-leader", error.leader_address);
  }
  if (error.retry_after_ms != 0) {
    metadata.emplace_back("firn-retry-after-ms", std::to_string(error.retry_after_ms));
  }
  return {error.code, error.text, std::move(metadata)};
}

}  // namespace firn::server
