// SPDX-License-Identifier: Apache-2.0
#include "server/member/replica_failure.h"

#include "cluster/member/status_queries.h"

namespace firn::server {
namespace {

// Returns the leader unless it is this node.
LeaderHint LeaderOf(const Replica& replica) {
  const ReplicaStatus status = replica.Status();
  const NodeId leader = status.raft.leader;
  if (leader == replica.identity().node) {
    return {};  // This node became leader after rejecting the call, so a hint is useless.
  }
  const MemberStatus* member = cluster::FindMember(status, leader);
  return {.node = leader, .address = member == nullptr ? "" : member->member.client_address};
}

}  // namespace

rpc::RpcStatus StatusOfFailure(CommandStatus status, RequestKind kind, const Replica& replica,
                               std::string_view reason) {
  return StatusOf(RpcErrorOf(status, kind, LeaderOf(replica), reason));
}

}  // namespace firn::server
