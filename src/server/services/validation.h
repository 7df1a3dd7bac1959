// SPDX-License-Identifier: Apache-2.0
//
// From the requests of clients that change something to commands of the replica, and from outcomes
// to responses. Everything that can be known to be wrong is refused here, before anything is
// proposed. Pure functions over untrusted requests; thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "firn/v1/cluster.pb.h"
#include "firn/v1/kv.pb.h"
#include "firn/v1/storage.pb.h"
#include "replica/command.h"
#include "replica/requests.h"
#include "server/services/limits.h"
#include "server/services/rpc_error.h"

namespace firn::server {

// --- Write validation.

// The condition points into the request, which outlives this; the operations are its own.
struct ValidatedWrite {
  Command::Kind kind = Command::Kind::kWrite;
  RequestTag tag{};
  Condition condition{};
  std::string operations{};

  // Points into this, and to the author's name.
  Command AsCommand(const Author& author) const {
    return {.kind = kind,
            .tag = tag,
            .condition = condition,
            .operations = operations,
            .author = author};
  }
};

using WriteOrError = std::variant<ValidatedWrite, RpcError>;

// Nothing when it is a key that clients may use.
std::optional<RpcError> CheckKey(std::string_view key, const Limits& limits);

WriteOrError Validate(const v1::PutRequest& request, const Limits& limits);
WriteOrError Validate(const v1::DeleteRequest& request, const Limits& limits);
WriteOrError Validate(const v1::BatchWriteRequest& request, const Limits& limits);
WriteOrError Validate(const v1::CompareAndSetRequest& request, const Limits& limits);
WriteOrError Validate(const v1::OpenSessionRequest& request, const Limits& limits);
WriteOrError Validate(const v1::CloseSessionRequest& request, const Limits& limits);

// Fills the response, or says why there is none.
std::optional<RpcError> Answer(const Outcome& outcome, v1::PutResponse& response);
std::optional<RpcError> Answer(const Outcome& outcome, v1::DeleteResponse& response);
std::optional<RpcError> Answer(const Outcome& outcome, v1::BatchWriteResponse& response);
std::optional<RpcError> Answer(const Outcome& outcome, v1::CompareAndSetResponse& response);
std::optional<RpcError> Answer(const Outcome& outcome, v1::OpenSessionResponse& response);
std::optional<RpcError> Answer(const Outcome& outcome, v1::CloseSessionResponse& response);

// --- Operator validation.
//
// From the requests of operators, about members and about the store of one node, to what the
// replica and the engine are asked. What can be known to be wrong is refused here, before anybody
// is asked. Pure functions over untrusted requests; thread-safe.

using MembershipOrError = std::variant<MembershipRequest, RpcError>;

MembershipOrError Validate(const v1::AddMemberRequest& request, const Limits& limits);
MembershipOrError Validate(const v1::PromoteMemberRequest& request);
MembershipOrError Validate(const v1::RemoveMemberRequest& request);

// Which levels are merged into the ones below them.
struct LevelsToCompact {
  bool all = false;
  int level = 0;  // Unless all are.
};

std::variant<LevelsToCompact, RpcError> Validate(const v1::TriggerCompactionRequest& request);

}  // namespace firn::server
