// SPDX-License-Identifier: Apache-2.0
//
// Translates between client writes and commands. Invalid requests are rejected before anything is
// proposed. Pure, thread-safe functions over untrusted input.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "firn/v1/kv.pb.h"
#include "replica/types/command.h"
#include "server/config/limits.h"
#include "server/member/rpc_error.h"

namespace firn::server {

// Owns its operations. The condition points into the request, which must outlive it.
struct ValidatedWrite {
  Command::Kind kind = Command::Kind::kWrite;
  RequestTag tag{};
  Condition condition{};
  std::string operations{};
  bool has_add = false;

  // The result points into this object and the author's name.
  Command AsCommand(const Author& author) const {
    return {.kind = kind,
            .tag = tag,
            .condition = condition,
            .operations = operations,
            .author = author};
  }
};

using WriteOrError = std::variant<ValidatedWrite, RpcError>;

// Returns nullopt if clients may use the key.
std::optional<RpcError> CheckKey(std::string_view key, const Limits& limits);
std::optional<RpcError> CheckValue(std::string_view value, const Limits& limits);
WriteOrError WithRequestId(const v1::RequestId& id, ValidatedWrite validated);

// The most operations in a batch, or mutations in a commit.
std::size_t WriteOperationsMax(const Limits& limits);
// These end the refusal of a batch or commit, and name the setting that would allow it.
std::string AdviceForOperations(const Limits& limits);
inline constexpr const char* kAdviceForBytes = "; split it, or raise --batch-max";
// Refuses a request whose deferred list (rpc/deferred_list.h) does not parse.
RpcError MalformedElement(const google::protobuf::Message& request);

WriteOrError Validate(const v1::PutRequest& request, const Limits& limits);
WriteOrError Validate(const v1::DeleteRequest& request, const Limits& limits);
WriteOrError Validate(const v1::DeleteRangeRequest& request, const Limits& limits);
WriteOrError Validate(const v1::BatchWriteRequest& request, const Limits& limits);
WriteOrError Validate(const v1::CompareAndSetRequest& request, const Limits& limits);
WriteOrError Validate(const v1::OpenSessionRequest& request, const Limits& limits);
WriteOrError Validate(const v1::CloseSessionRequest& request, const Limits& limits);

// Fills in the response to any of these requests, or returns an error.
template <typename Response>
std::optional<RpcError> Answer(const Outcome& outcome, Response& response) {
  if constexpr (requires { response.applied(); }) {
    response.set_applied(outcome.code == Outcome::Code::kApplied);
  } else if (outcome.code == Outcome::Code::kConditionFailed) {
    // Reusing a request id for another kind of request yields the original request's outcome.
    RpcError error = InvalidRequest(
        "the request id belongs to a failed CompareAndSet; use a new sequence for each request");
    error.effect = rpc::Effect::kNeverApplied;
    return error;
  }
  if constexpr (requires { response.revision(); }) {
    response.set_revision(outcome.revision);
  }
  return RpcErrorOf(outcome);
}

}  // namespace firn::server
