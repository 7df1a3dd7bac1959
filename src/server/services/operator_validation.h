// SPDX-License-Identifier: Apache-2.0
//
// From the requests of operators, about members and about the store of one node, to what the
// replica and the engine are asked. What can be known to be wrong is refused here, before anybody
// is asked. Pure functions over untrusted requests; thread-safe.
#pragma once

#include <variant>

#include "firn/v1/cluster.pb.h"
#include "firn/v1/storage.pb.h"
#include "replica/requests.h"
#include "server/services/limits.h"
#include "server/services/refusal.h"

namespace firn::server {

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
