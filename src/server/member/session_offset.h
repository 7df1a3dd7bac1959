// SPDX-License-Identifier: Apache-2.0
//
// Gives each cluster session IDs of its own (I-S17).
#pragma once

#include <cstdint>

#include "base/hash.h"
#include "replica/replica.h"

namespace firn::server {

// Returns the offset for SessionIdOf, or 0 below kLevelOfSessionOffsets.
inline std::uint64_t SessionOffsetOf(const Replica& replica) {
  // Some bits of a cluster's id come from etcd's token, and are not random.
  return replica.cluster_level() >= kLevelOfSessionOffsets
             ? Mix64(0, replica.identity().cluster) | 1
             : 0;
}

}  // namespace firn::server
