// SPDX-License-Identifier: Apache-2.0
//
// Questions that the services ask about a replica's status.
#pragma once

#include <string_view>

#include "replica/replica.h"
#include "server/member/rpc_error.h"

namespace firn::server {

// The firn.v1 status of a request that the replica failed, with the leader as a hint.
RpcStatus StatusOfFailure(CommandStatus status, RequestKind kind, const Replica& replica,
                          std::string_view reason = {});
const MemberStatus* FindMember(const ReplicaStatus& status, NodeId id);
bool IsVoter(const ReplicaStatus& status, NodeId id);
bool IsLearner(const ReplicaStatus& status, NodeId id);
// The replica also reports `needs_space` when it has run out of descriptors.
bool IsDiskFull(const ReplicaStatus& status);

}  // namespace firn::server
