// SPDX-License-Identifier: Apache-2.0
//
// Which membership changes a leader proposes (I-R8, I-R16). Raft keeps any change safe; these rules
// keep the cluster available. A node that loses its disk repeatedly must not use up the majority,
// so a newcomer never joins beside the member whose address it has, and the number of voters never
// grows while one of them is silent. A majority of the voters keep copies of their own (I-A34).
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <variant>
#include <vector>

#include "raft/membership.h"
#include "raft/progress.h"
#include "replica/state/replica_state.h"
#include "replica/types/requests.h"

namespace firn {

struct ClusterView {
  const ReplicaState& state;
  NodeId self;
  LogIndex commit;
  const std::vector<PeerProgress>& peers;
  LogIndex caught_up_at{};   // A learner is promoted once it has written and applied this entry.
  bool is_term_new = false;  // Running members may not have answered this leader yet.
  std::set<NodeId> borrowers{};  // They read tables from another member's archive.
};

// Returns the change to propose, or an immediate reply. Removing the leader yields kNotLeader,
// because it must transfer leadership first.
std::variant<MembershipChange, MembershipReply> CheckMembershipChange(
    const MembershipRequest& request, const ClusterView& view);

struct VoterCopies {
  const std::vector<NodeId>& voters;
  std::set<NodeId> borrowers;
  std::function<bool(NodeId)> helps_to_commit;
};
// Whether the cluster cannot commit without this member.
bool IsNeededForQuorum(NodeId member, const VoterCopies& copies);
// Whether an intact member that needs a snapshot keeps its outdated copy until another borrower has
// finished. It does not if the cluster cannot commit without it.
bool MustWaitToBorrow(NodeId member, const VoterCopies& copies);

}  // namespace firn
