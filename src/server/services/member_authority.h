// SPDX-License-Identifier: Apache-2.0
//
// What a node may change of the membership by its own proof, without an administrator: itself. It
// joins, moves, asks for its vote, and takes the place of a member whose disk was its own.
#pragma once

#include <optional>
#include <vector>

#include "replica/replica.h"
#include "server/services/node_proof.h"
#include "server/services/refusal.h"

namespace firn::server {

// Nothing: it may. `members` as the leader knows them.
std::optional<RpcError> CheckAuthority(const MembershipRequest& request, const NodeProof& proof,
                                       const std::vector<MemberStatus>& members);

}  // namespace firn::server
