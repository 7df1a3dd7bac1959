// SPDX-License-Identifier: Apache-2.0
//
// The state with which a cluster begins. It has every voter, and the directories of a majority of
// them, because a later directory takes its place through the log, which needs a quorum.
#pragma once

#include <map>

#include "raft/types.h"
#include "replica/state/replica_state.h"
#include "replica/types/member.h"

namespace firn::cluster {

// Every cluster's log starts in this term, as if an earlier entry had created the membership.
inline constexpr Term kFoundingTerm{1};

ReplicaState FoundingState(NodeId founder, const std::map<NodeId, Member>& members);

}  // namespace firn::cluster
