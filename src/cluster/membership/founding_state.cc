// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/founding_state.h"

namespace firn::cluster {

bool HasStartedMajority(NodeId founder, const std::map<NodeId, Member>& members) {
  int margin = 0;
  for (const auto& [id, member] : members) {
    if (id == founder || member.wants_vote) {
      margin += member.is_unstarted() ? -1 : 1;
    }
  }
  return margin > 0;
}

ReplicaState FoundingState(NodeId founder, const std::map<NodeId, Member>& members) {
  ReplicaState state;
  state.index = {1};
  state.term = kFoundingTerm;
  state.members = members;
  state.largest_node = members.rbegin()->first;
  const bool can_elect = HasStartedMajority(founder, members);
  for (const auto& [id, member] : members) {
    const bool votes = id == founder || (member.wants_vote && can_elect);
    (votes ? state.membership.voters : state.membership.learners).push_back(id);
  }
  return state;
}

}  // namespace firn::cluster
