// SPDX-License-Identifier: Apache-2.0
//
// Rows expire by the cluster's time. Commands, changes and responses have the wall clock's, which
// differs by ReplicaState::wall_offset.
#pragma once

#include <algorithm>

#include "format/expiry.h"

namespace firn {

// Keeps 0 and the maximum, which both mean that there is no such time.
inline UnixTime WallTimeOf(UnixTime stored, UnixTime wall_offset) {
  return stored <= UnixTime{0} || stored == UnixTime::max()
             ? stored
             : std::max(EndAfter(stored, wall_offset), UnixTime{1});
}

// Clients send 1 for a time that has passed, whatever the clocks show.
inline UnixTime ClusterTimeOf(UnixTime wall, UnixTime wall_offset) {
  return wall == UnixTime{1} ? wall : WallTimeOf(wall, -wall_offset);
}

}  // namespace firn
