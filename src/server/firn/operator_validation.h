// SPDX-License-Identifier: Apache-2.0
//
// Validates membership changes and compactions before anything is proposed. Pure, thread-safe
// functions over untrusted input.
#pragma once

#include <variant>

#include "firn/v1/cluster.pb.h"
#include "firn/v1/storage.pb.h"
#include "replica/requests.h"
#include "server/member/rpc_error.h"
#include "server/service/limits.h"

namespace firn::server {

using MembershipOrError = std::variant<MembershipRequest, RpcError>;

MembershipOrError Validate(const v1::AddMemberRequest& request, const Limits& limits);
MembershipOrError Validate(const v1::PromoteMemberRequest& request);
MembershipOrError Validate(const v1::RemoveMemberRequest& request);

struct LevelsToCompact {
  bool all = false;
  int level = 0;  // Compacted into the next level. Ignored if `all`.
};

std::variant<LevelsToCompact, RpcError> Validate(const v1::TriggerCompactionRequest& request);

}  // namespace firn::server
