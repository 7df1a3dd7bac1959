// SPDX-License-Identifier: Apache-2.0
//
// Questions that the services ask about a replica's status.
#pragma once

#include "replica/replica.h"
#include "server/member/rpc_error.h"

namespace firn::server {

// Returns the leader unless it is this node. Copies the status, so use it only on error paths.
LeaderHint LeaderOf(const Replica& replica);
const MemberStatus* FindMember(const ReplicaStatus& status, NodeId id);
bool IsVoter(const ReplicaStatus& status, NodeId id);
// The replica also reports `needs_space` when it has run out of descriptors.
bool IsDiskFull(const ReplicaStatus& status);

}  // namespace firn::server
