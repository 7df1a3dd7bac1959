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
    case WriteObstacle::kHungDisk: return "a write to this node's disk hangs";
    case WriteObstacle::kFullDisk: return "this node has no room to store writes";
    case WriteObstacle::kLagging: return "this node applies writes too slowly";
  }
  return "";
}

std::string_view WhyWritesFail(const ReplicaStatus& status) {
  using enum WriteObstacle;
  const WriteObstacle obstacle = status.write_obstacle;
  if (obstacle == kHungDisk || obstacle == kBrokenLink) {  // These cause the symptoms below.
    return Describe(obstacle);
  }
  if (status.is_apply_stuck) {
    return "the node cannot apply writes to its store";
  }
  if (status.raft.leader == NodeId{}) {
    return "no leader is known";
  }
  if (status.is_catching_up && (obstacle == kNone || obstacle == kLagging)) {
    return "the node is catching up with its cluster";
  }
  return Describe(obstacle);
}

}  // namespace firn
