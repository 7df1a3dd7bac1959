// SPDX-License-Identifier: Apache-2.0

#include "server/member/status_queries.h"

#include <algorithm>

#include "env/descriptor_table.h"

namespace firn::server {

namespace {

// Returns the leader unless it is this node.
LeaderHint LeaderOf(const Replica& replica) {
  const ReplicaStatus status = replica.Status();
  const NodeId leader = status.raft.leader;
  if (leader == replica.identity().node) {
    return {};  // This node became leader after rejecting the call, so a hint is useless.
  }
  const MemberStatus* member = FindMember(status, leader);
  return {.node = leader, .address = member == nullptr ? "" : member->member.client_address};
}

}  // namespace

RpcStatus StatusOfFailure(CommandStatus status, RequestKind kind, const Replica& replica,
                          std::string_view reason) {
  return StatusOf(RpcErrorOf(status, kind, LeaderOf(replica), reason));
}

const MemberStatus* FindMember(const ReplicaStatus& status, NodeId id) {
  const auto found = std::ranges::find(status.members, id, &MemberStatus::id);
  return found == status.members.end() ? nullptr : &*found;
}

bool IsVoter(const ReplicaStatus& status, NodeId id) {
  const MemberStatus* member = FindMember(status, id);
  return member != nullptr && !member->is_learner;
}

bool IsLearner(const ReplicaStatus& status, NodeId id) {
  const MemberStatus* member = FindMember(status, id);
  return member != nullptr && member->is_learner;
}

bool IsDiskFull(const ReplicaStatus& status) {
  return status.needs_space && !posix::LacksDescriptors();
}

}  // namespace firn::server
