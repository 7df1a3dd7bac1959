// SPDX-License-Identifier: Apache-2.0
//
// Without an administrator, a node may only change its own membership: join, move, request
// promotion, or replace its former self after losing its disk.
#pragma once

#include <optional>
#include <vector>

#include "cluster/member/node_proof.h"
#include "replica/replica.h"
#include "server/member/rpc_error.h"

namespace firn::server {

// Returns nullopt if the change is allowed. `members` is the leader's view.
std::optional<RpcError> CheckAuthority(const MembershipRequest& request,
                                       const cluster::NodeProof& proof,
                                       const std::vector<MemberStatus>& members);

}  // namespace firn::server
