// SPDX-License-Identifier: Apache-2.0
#include "replica/types/replica_status.h"

namespace firn {

std::string_view Describe(WriteObstacle obstacle) {
  switch (obstacle) {
    case WriteObstacle::kNone: break;
    case WriteObstacle::kCutOff:
      return "this leader's heartbeats reach a quorum, but its data does not";
    case WriteObstacle::kNoCommits: return "no quorum is writing this leader's entries to disk";
    case WriteObstacle::kBrokenLink:
      return "the link to the leader passes heartbeats, but loses data";
    case WriteObstacle::kStuckLeader: return "the leader cannot complete writes";
  }
  return "";
}

std::string_view WhyWritesFail(const ReplicaStatus& status) {
  // A broken link is the reason why the node has nothing to apply.
  if (status.is_apply_stuck && status.write_obstacle != WriteObstacle::kBrokenLink) {
    return "the node cannot apply writes to its store";
  }
  if (status.raft.leader == NodeId{}) {
    return "no leader is known";
  }
  if (status.is_catching_up && status.write_obstacle == WriteObstacle::kNone) {
    return "the node is catching up with its cluster";
  }
  return Describe(status.write_obstacle);
}

}  // namespace firn
