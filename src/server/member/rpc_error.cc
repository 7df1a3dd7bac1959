// SPDX-License-Identifier: Apache-2.0
#include "server/member/rpc_error.h"

#include <google/protobuf/any.pb.h>
#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <array>

#include "base/descriptor_shortage.h"
#include "base/printable.h"
#include "env/descriptor_table.h"
#include "format/addition.h"
#include "replica/types/database_commands.h"

namespace firn::server {
namespace {

using Reason = v1::ErrorDetail;
using rpc::Cause;
using rpc::Effect;

constexpr const char* kDetailsTrailer = "grpc-status-details-bin";

// Roughly how long an election, a group commit or a flush takes to change the outcome.
constexpr std::uint64_t kElectionRetryMs = 100;
constexpr std::uint64_t kOverloadRetryMs = 50;
// Another node may lead by then.
constexpr std::uint64_t kFullRetryMs = 200;

constexpr std::array<std::string_view, 17> kStatusNames = {
    "OK",        "CANCELLED",      "UNKNOWN",           "INVALID_ARGUMENT",   "DEADLINE_EXCEEDED",
    "NOT_FOUND", "ALREADY_EXISTS", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION",
    "ABORTED",   "OUT_OF_RANGE",   "UNIMPLEMENTED",     "INTERNAL",           "UNAVAILABLE",
    "DATA_LOSS", "UNAUTHENTICATED"};

RpcError NotLeader(const LeaderHint& leader) {
  if (leader.node.value == 0) {
    return {
        .code = rpc::RpcCode::kUnavailable,
        .cause = Cause::kNoLeader,
        .effect = Effect::kNotApplied,
        .reason = Reason::NO_LEADER,
        .text = "no leader is known; the request had no effect, retry shortly or try another node",
        .retry_after_ms = kElectionRetryMs};
  }
  return {.code = rpc::RpcCode::kFailedPrecondition,
          .cause = Cause::kNotLeader,
          .effect = Effect::kNotApplied,
          .reason = Reason::NOT_LEADER,
          .text = "this node is not the leader; the request had no effect, send it to node " +
                  std::to_string(leader.node.value) + " at " + leader.address,
          .leader = leader.node,
          .leader_address = leader.address};
}

// Reads have no side effects, so they are always safe to retry.
RpcError Unknown(RequestKind kind, const LeaderHint& leader) {
  if (kind == RequestKind::kRead) {
    return {.code = rpc::RpcCode::kUnavailable,
            .cause = Cause::kUnconfirmed,
            .effect = Effect::kNotApplied,
            .reason = Reason::NO_LEADER,
            .text = "no leader confirmed the read in time; retry",
            .leader = leader.node,
            .leader_address = leader.address,
            .retry_after_ms = kElectionRetryMs};
  }
  return {
      .code = rpc::RpcCode::kUnknown,
      .cause = Cause::kUnconfirmed,
      .effect = Effect::kPossiblyApplied,
      .reason = Reason::OUTCOME_UNKNOWN,
      .text = kind == RequestKind::kWrite
                  ? "the leader changed or its reply was lost; the write may have been applied, "
                    "retry with the same request id"
                  : "the leader changed or its reply was lost; check the member list, then retry",
      .leader = leader.node,
      .leader_address = leader.address};
}

// The gRPC code for an engine error, and what the client should do.
std::pair<rpc::RpcCode, const char*> CodeAndAdvice(ErrorCode code) {
  switch (code) {
    case ErrorCode::kInvalidArgument: return {rpc::RpcCode::kInvalidArgument, "change the request"};
    case ErrorCode::kNotFound: return {rpc::RpcCode::kNotFound, "check the name"};
    case ErrorCode::kAlreadyExists: return {rpc::RpcCode::kAlreadyExists, "choose another name"};
    case ErrorCode::kBusy: return {rpc::RpcCode::kUnavailable, "retry shortly"};
    case ErrorCode::kCorruption:
      return {rpc::RpcCode::kDataLoss,
              "try another node; a cluster repairs this one by itself, and a single node needs a "
              "backup"};
    case ErrorCode::kIo:
      return {rpc::RpcCode::kInternal, "try another node, and check this one's system log"};
    case ErrorCode::kNoSpace:
      return {rpc::RpcCode::kResourceExhausted, "free space on the node's disk, then retry"};
    case ErrorCode::kReadOnly:
      return {rpc::RpcCode::kInternal, "try another node, and restart this one"};
    case ErrorCode::kUnsupported:
      return {rpc::RpcCode::kUnimplemented, "try a node that runs a newer version"};
    case ErrorCode::kClosed: return {rpc::RpcCode::kUnavailable, "try another node"};
    case ErrorCode::kUnknownOutcome:
      return {rpc::RpcCode::kUnknown, "retry with the same request id"};
    case ErrorCode::kSnapshotLost:
    case ErrorCode::kConflict: return {rpc::RpcCode::kAborted, "retry"};
    case ErrorCode::kUnavailable: return {rpc::RpcCode::kUnavailable, "retry, or try another node"};
  }
  return {rpc::RpcCode::kInternal, "try another node"};
}

}  // namespace

Cause CauseOf(CommandStatus status) {
  switch (status) {
    case CommandStatus::kNotLeader: return Cause::kNoLeader;
    case CommandStatus::kOverloaded: return Cause::kBusy;  // The leader does not say which queue.
    case CommandStatus::kStopped: return Cause::kNodeStopping;
    case CommandStatus::kTooStale: return Cause::kTooStale;
    case CommandStatus::kRefused: return Cause::kTooManyOperations;
    case CommandStatus::kFull: return Cause::kNoSpace;
    case CommandStatus::kUnfit: return Cause::kNodeFailed;
    case CommandStatus::kColdRows: return Cause::kArchiveUnavailable;
    case CommandStatus::kUnknown:
    case CommandStatus::kDone: break;
  }
  return Cause::kUnconfirmed;
}

Cause CauseOf(const Error& error) {
  switch (error.code) {
    case ErrorCode::kInvalidArgument: return Cause::kInvalidRequest;
    case ErrorCode::kBusy: return Cause::kBusy;
    case ErrorCode::kCorruption: return Cause::kDataCorrupt;
    case ErrorCode::kNoSpace: return Cause::kNoSpace;
    case ErrorCode::kUnsupported: return Cause::kUnsupported;
    case ErrorCode::kClosed: return Cause::kNodeStopping;
    case ErrorCode::kConflict: return Cause::kConflict;
    case ErrorCode::kUnavailable: return Cause::kArchiveUnavailable;
    case ErrorCode::kUnknownOutcome: return Cause::kUnconfirmed;
    case ErrorCode::kSnapshotLost: return Cause::kSnapshotLost;
    case ErrorCode::kNotFound:
    case ErrorCode::kAlreadyExists:
    case ErrorCode::kIo:
    case ErrorCode::kReadOnly: break;
  }
  return Cause::kNodeFailed;
}

RpcError RpcErrorOf(CommandStatus status, RequestKind kind, const LeaderHint& leader,
                    std::string_view reason) {
  const auto reason_or = [reason](std::string_view usual) {
    return std::string(reason.empty() ? usual : reason);
  };
  const Cause cause = CauseOf(status);
  switch (status) {
    case CommandStatus::kNotLeader: return NotLeader(leader);
    case CommandStatus::kOverloaded:
      return Overloaded(cause,
                        reason_or("too many requests are waiting for the disk or for a quorum"),
                        kOverloadRetryMs);
    case CommandStatus::kStopped:
      return {.code = rpc::RpcCode::kUnavailable,
              .cause = cause,
              .effect = kind == RequestKind::kRead ? Effect::kNotApplied : Effect::kPossiblyApplied,
              .reason = Reason::NODE_STOPPED,
              .text = kind == RequestKind::kRead
                          ? "the node has stopped; try another node"
                          : "the node has stopped; the request may have been applied, retry on "
                            "another node with the same request id"};
    case CommandStatus::kTooStale:
      return {
          .code = rpc::RpcCode::kUnavailable,
          .cause = cause,
          .effect = Effect::kNotApplied,
          .reason = Reason::TOO_STALE,
          .text =
              "this node cannot meet the staleness bound; try another node, or allow older data",
          .leader = leader.node,
          .leader_address = leader.address};
    case CommandStatus::kUnfit:
      return {.code = rpc::RpcCode::kUnavailable,
              .cause = cause,
              .effect = Effect::kNotApplied,
              .reason = Reason::TOO_STALE,
              .text =
                  "this node cannot apply writes to its store; the request had no effect, try "
                  "another node",
              .leader = leader.node,
              .leader_address = leader.address};
    case CommandStatus::kRefused:
      return RefusedInThisState(
          kind == RequestKind::kMembership ? Cause::kMembershipRefused : cause,
          reason_or("the write has too many operations for one log entry; split it"));
    case CommandStatus::kColdRows:
      return Overloaded(
          cause,
          "the write reads cold data, and the archive's store is unavailable: `firn status` shows "
          "why",
          kFullRetryMs);
    case CommandStatus::kFull:
      return Overloaded(cause,
                        posix::LacksDescriptors() ? kDescriptorShortage
                                                  : "the leader's disk is full: free space on it",
                        kFullRetryMs);
    case CommandStatus::kUnknown:
    case CommandStatus::kDone: break;
  }
  RpcError unknown = Unknown(kind, leader);
  if (!reason.empty()) {
    unknown.text = std::string(reason) + "; " + unknown.text;
  }
  return unknown;
}

std::optional<RpcError> RpcErrorOf(const Outcome& outcome) {
  switch (outcome.code) {
    case Outcome::Code::kApplied:
    case Outcome::Code::kConditionFailed: return std::nullopt;
    case Outcome::Code::kUnknownSession:
      return RpcError{.code = rpc::RpcCode::kFailedPrecondition,
                      .cause = Cause::kSessionExpired,
                      .effect = Effect::kNotApplied,
                      .reason = Reason::SESSION_EXPIRED,
                      .text =
                          "the session is closed, expired or unknown; open a new one, and check "
                          "whether the write was applied before retrying"};
    case Outcome::Code::kForgotten:
      return RpcError{.code = rpc::RpcCode::kFailedPrecondition,
                      .cause = CauseOf(Limit::kSessionResults),
                      .effect = Effect::kNotApplied,
                      .reason = Reason::RESULT_FORGOTTEN,
                      .text =
                          "the session no longer has this request's result; check whether it was "
                          "applied before retrying with a new sequence"};
    case Outcome::Code::kAuthChanged:
      return RpcError{
          .code = rpc::RpcCode::kUnavailable,
          .cause = Cause::kBusy,
          .effect = Effect::kNotApplied,
          .text = "users or roles changed concurrently; the request had no effect, retry"};
    case Outcome::Code::kNoKeyspace:
      return RpcError{.code = rpc::RpcCode::kNotFound,
                      .cause = Cause::kKeyspaceNotFound,
                      .effect = Effect::kNeverApplied,
                      .reason = Reason::KEYSPACE_NOT_FOUND,
                      .text = "a keyspace does not exist or was dropped; nothing was written"};
    case Outcome::Code::kReservedKey:
      return RpcError{.code = rpc::RpcCode::kInvalidArgument,
                      .cause = Cause::kReservedKey,
                      .effect = Effect::kNeverApplied,
                      .text =
                          "keys that start with ff f1 52 4e a7 3c 9b e4 are reserved for "
                          "keyspaces; use another key"};
    case Outcome::Code::kKeysUnderMark:
      return RpcError{.code = rpc::RpcCode::kFailedPrecondition,
                      .cause = Cause::kReservedKey,
                      .effect = Effect::kNeverApplied,
                      .reason = Reason::REFUSED,
                      .text =
                          "cannot create a keyspace while keys start with ff f1 52 4e a7 3c 9b e4; "
                          "move or delete them"};
    case Outcome::Code::kValueTooLarge:
      return RpcError{.code = rpc::RpcCode::kFailedPrecondition,
                      .cause = CauseOf(Limit::kWriteSize),
                      .effect = Effect::kNeverApplied,
                      .reason = Reason::REFUSED,
                      .text =
                          "an append would exceed the size limit of values; nothing was written: "
                          "continue in another key"};
    case Outcome::Code::kClocksDisagree:
      return RpcError{
          .code = rpc::RpcCode::kFailedPrecondition,
          .cause = Cause::kClocksDisagree,
          .effect = Effect::kNeverApplied,
          .reason = Reason::REFUSED,
          .text =
              "cannot start a lifetime, because no majority of the voters' clocks agrees; nothing "
              "was written: correct the clocks, or start the voters that are down"};
    case Outcome::Code::kTooManyKeyspaces:
      return RpcError{.code = rpc::RpcCode::kFailedPrecondition,
                      .cause = CauseOf(Limit::kKeyspaces),
                      .effect = Effect::kNeverApplied,
                      .reason = Reason::REFUSED,
                      .text =
                          "cannot create a keyspace: the cluster has 100000, or has used all "
                          "numbers; drop or reuse one"};
    case Outcome::Code::kNotRun:
      return RpcError{.code = rpc::RpcCode::kFailedPrecondition,
                      .cause = Cause::kNotRun,
                      .effect = Effect::kNeverApplied,
                      .reason = Reason::REFUSED,
                      .text =
                          "the commit was left out of its call; nothing was written: send it as "
                          "the only commit of a call, with a new request ID"};
    case Outcome::Code::kNotAnInteger:
    case Outcome::Code::kSumOverflows: {
      const std::string key = DecodeRefusedKey(outcome.details);
      const bool overflows = outcome.code == Outcome::Code::kSumOverflows;
      return RpcError{.code = rpc::RpcCode::kFailedPrecondition,
                      .cause = Cause::kInvalidAdd,
                      .effect = Effect::kNeverApplied,
                      .reason = Reason::REFUSED,
                      .text = (overflows ? SumOverflows(key) : NotAnInteger(key)).context};
    }
    case Outcome::Code::kListed:
      return RpcError{.code = rpc::RpcCode::kFailedPrecondition,
                      .cause = Cause::kIdOfOtherCommits,
                      .effect = Effect::kPossiblyApplied,
                      .text =
                          "the request ID was used for another list of commits; send it as the "
                          "fence of an Exchange to get their outcomes"};
  }
  return std::nullopt;
}

RpcError RpcErrorOf(const Error& error) {
  const auto [code, advice] = CodeAndAdvice(error.code);
  // A flush or a compaction may fail halfway, unless the engine has refused to start it.
  const bool is_refused = code == rpc::RpcCode::kInvalidArgument ||
                          code == rpc::RpcCode::kUnimplemented || code == rpc::RpcCode::kAborted;
  return {.code = code,
          .cause = CauseOf(error),
          .effect = is_refused ? Effect::kNotApplied : Effect::kPossiblyApplied,
          .text = error.Describe() + "; " +
                  (IsOutOfDescriptors(error)
                       ? "try another node, and raise this one's open file limit (ulimit -n)"
                       : advice)};
}

RpcError InvalidRequest(std::string text, Cause cause) {
  return {.code = rpc::RpcCode::kInvalidArgument,
          .cause = cause,
          .effect = Effect::kNotApplied,
          .text = std::move(text)};
}

RpcError OverLimit(Limit limit, std::string text) {
  NoteLimitReached(limit);
  return InvalidRequest(std::move(text), CauseOf(limit));
}

RpcError RefusedInThisState(Cause cause, std::string text) {
  return {.code = rpc::RpcCode::kFailedPrecondition,
          .cause = cause,
          .effect = Effect::kNotApplied,
          .reason = Reason::REFUSED,
          .text = std::move(text)};
}

RpcError KeysHeld(RequestKind kind) {
  return kind == RequestKind::kRead
             ? Overloaded(CauseOf(Limit::kHolds), "other transactions hold these keys",
                          kOverloadRetryMs)
             : Overloaded(CauseOf(Limit::kHeldWrites),
                          "a write must wait while a transaction holds its keys", kOverloadRetryMs);
}

RpcError Overloaded(Cause cause, std::string text, std::uint64_t retry_after_ms) {
  return {.code = rpc::RpcCode::kResourceExhausted,
          .cause = cause,
          .effect = Effect::kNotApplied,
          .reason = Reason::OVERLOADED,
          .text = std::move(text) + "; the request had no effect, retry after " +
                  std::to_string(retry_after_ms) + " ms",
          .retry_after_ms = retry_after_ms};
}

RpcError NoRequestMemory() {
  constexpr std::uint64_t kMemoryRetryMs = 50;
  return Overloaded(CauseOf(Limit::kRequestMemory), "in-flight calls have used up --request-memory",
                    kMemoryRetryMs);
}

RpcError ScanExpired(std::string text) {
  return {.code = rpc::RpcCode::kAborted,
          .cause = Cause::kSnapshotLost,
          .effect = Effect::kNotApplied,
          .reason = Reason::SCAN_EXPIRED,
          .text = std::move(text) + "; restart the scan"};
}

RpcError Draining() {
  return {.code = rpc::RpcCode::kUnavailable,
          .cause = Cause::kNodeStopping,
          .effect = Effect::kNotApplied,
          .reason = Reason::DRAINING,
          .text = "the node is shutting down; the request had no effect, try another node"};
}

RpcError Claimed(const std::string& by) {
  return {.code = rpc::RpcCode::kUnavailable,
          .cause = Cause::kNotAMember,
          .effect = Effect::kNotApplied,
          .reason = Reason::DRAINING,
          .text = by + " claims this node as a member of its cluster, so this node " +
                  "probably has the wrong data; the request had no effect, try another node"};
}

RpcError NotJoinedYet(const std::string& why) {
  return {.code = rpc::RpcCode::kUnavailable,
          .cause = Cause::kNotAMember,
          .effect = Effect::kNotApplied,
          .reason = Reason::NO_LEADER,
          .text = "this node has not joined a cluster yet: " + why +
                  "; the request had no effect, try another node",
          .retry_after_ms = kElectionRetryMs};
}

RpcError Cancelled(Cause cause) {
  return {.code = rpc::RpcCode::kCancelled,
          .cause = cause,
          .effect = Effect::kPossiblyApplied,
          .text = "the client disconnected or its deadline expired"};
}

namespace {

v1::ErrorDetail DetailOf(const RpcError& error) {
  v1::ErrorDetail detail;
  detail.set_reason(error.reason);
  detail.set_leader_id(error.leader.value);
  detail.set_leader_address(error.leader_address);
  detail.set_retry_after_ms(error.retry_after_ms);
  detail.set_cause(static_cast<v1::Cause>(error.cause));
  detail.set_effect(static_cast<v1::Effect>(error.effect));
  return detail;
}

// Encodes a google.rpc.Status: code = 1, message = 2, details = 3.
std::string EncodeStatus(rpc::RpcCode code, const std::string& text,
                         const v1::ErrorDetail& detail) {
  google::protobuf::Any any;
  any.PackFrom(detail);
  google::protobuf::UnknownFieldSet status;
  status.AddVarint(1, static_cast<std::uint64_t>(code));
  status.AddLengthDelimited(2, text);
  status.AddLengthDelimited(3, any.SerializeAsString());
  std::string details;
  status.SerializeToString(&details);
  return details;
}

// Reverses EncodeStatus.
v1::ErrorDetail DetailIn(const std::string& encoded) {
  google::protobuf::UnknownFieldSet status;
  google::protobuf::Any any;
  v1::ErrorDetail detail;
  if (status.ParseFromString(encoded) && status.field_count() == 3 &&
      any.ParseFromString(status.field(2).length_delimited())) {
    any.UnpackTo(&detail);
  }
  return detail;
}

}  // namespace

std::string_view Name(rpc::RpcCode code) {
  const auto status = static_cast<std::size_t>(code);
  return status < kStatusNames.size() ? kStatusNames[status] : kStatusNames[2];
}

rpc::RpcStatus StatusOf(const RpcError& error) {
  rpc::MetadataList metadata;
  if (error.reason != Reason::REASON_UNSPECIFIED) {
    metadata.emplace_back(kDetailsTrailer, EncodeStatus(error.code, error.text, DetailOf(error)));
    metadata.emplace_back("firn-reason", v1::ErrorDetail::Reason_Name(error.reason));
  }
  if (error.leader.value != 0) {
    metadata.emplace_back("firn-leader-id", std::to_string(error.leader.value));
    metadata.emplace_back("firn-leader", error.leader_address);
  }
  if (error.retry_after_ms != 0) {
    metadata.emplace_back("firn-retry-after-ms", std::to_string(error.retry_after_ms));
  }
  return {error.code, error.text, std::move(metadata), error.cause, error.effect};
}

// A client could not parse a response with a message that is not UTF-8, as a path may be.
v1::Failure FailureOf(const rpc::RpcStatus& status) {
  constexpr std::size_t kMessageBytesMax = 800;
  constexpr std::size_t kEscapeBytes = 4;
  const std::string& text = status.message;
  const bool is_plain = text.size() <= kMessageBytesMax && std::ranges::all_of(text, [](char byte) {
                          return static_cast<unsigned char>(byte) < 0x80;
                        });
  v1::Failure failure;
  failure.set_code(static_cast<std::uint32_t>(status.code));
  failure.set_message(is_plain ? text : Printable(text, kMessageBytesMax / kEscapeBytes));
  v1::ErrorDetail& detail = *failure.mutable_detail();
  for (const auto& [name, value] : status.trailers) {
    if (name == kDetailsTrailer) {
      detail = DetailIn(value);
    }
  }
  detail.set_cause(static_cast<v1::Cause>(status.cause));
  detail.set_effect(static_cast<v1::Effect>(status.effect));
  return failure;
}

rpc::RpcStatus AsPossiblyApplied(rpc::RpcStatus status) {
  status.effect = Effect::kPossiblyApplied;
  for (auto& [name, value] : status.trailers) {
    if (name == kDetailsTrailer) {
      v1::ErrorDetail detail = DetailIn(value);
      detail.set_effect(v1::EFFECT_POSSIBLY_APPLIED);
      value = EncodeStatus(status.code, status.message, detail);
    }
  }
  return status;
}

}  // namespace firn::server
