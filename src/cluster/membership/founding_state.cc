// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/founding_state.h"

namespace firn::cluster {

ReplicaState FoundingState(NodeId founder, const std::map<NodeId, Member>& members) {
  ReplicaState state;
  state.index = {1};
  state.term = kFoundingTerm;
  state.members = members;
  state.largest_node = members.rbegin()->first;
  for (const auto& [id, member] : members) {
    const bool votes = id == founder || member.wants_vote;
    (votes ? state.membership.voters : state.membership.learners).push_back(id);
  }
  return state;
}

}  // namespace firn::cluster
