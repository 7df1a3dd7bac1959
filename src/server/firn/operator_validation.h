// SPDX-License-Identifier: Apache-2.0
//
// Validates the requests of operators before anything is proposed or read. Pure, thread-safe
// functions over untrusted input.
#pragma once

#include <variant>

#include "firn/v1/cluster.pb.h"
#include "firn/v1/storage.pb.h"
#include "replica/types/requests.h"
#include "server/config/limits.h"
#include "server/member/rpc_error.h"
#include "server/usage/space_usage.h"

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
std::variant<SpaceQuery, RpcError> Validate(const v1::GetSpaceUsageRequest& request);

}  // namespace firn::server
