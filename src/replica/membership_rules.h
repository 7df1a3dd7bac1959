// SPDX-License-Identifier: Apache-2.0
//
// Which membership changes a leader proposes (I-R8, I-R16). Raft keeps any change safe; these rules
// keep the cluster available. A node that loses its disk repeatedly must not use up the majority,
// so a newcomer never joins beside the member whose address it has, and the number of voters never
// grows while one of them is silent.
#pragma once

#include <map>
#include <variant>

#include "raft/raft.h"
#include "replica/requests.h"
#include "replica/state_machine.h"

namespace firn {

struct ClusterView {
  const ReplicaState& state;
  NodeId self;
  LogIndex commit;
  const std::vector<PeerProgress>& peers;
  std::uint64_t cluster_level = 0;
  std::uint64_t lag_max = 1'000;  // Entries that a learner may be behind when it gets its vote.
};

// The member of another directory that has the newcomer's peer address; 0: there is none.
NodeId MemberAt(const std::map<NodeId, Member>& members, const Member& newcomer);

// The change to propose, or the reply that is due without one: kNotLeader when the leader is to be
// removed, which has to hand over first.
std::variant<MembershipChange, MembershipReply> CheckMembershipChange(
    const MembershipRequest& request, const ClusterView& view);

}  // namespace firn
