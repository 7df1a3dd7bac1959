// SPDX-License-Identifier: Apache-2.0
//
// Gives each cluster session IDs of its own (I-S17).
#pragma once

#include <cstdint>

#include "base/hash.h"
#include "replica/replica.h"

namespace firn::server {

// Returns the offset for SessionIdOf.
inline std::uint64_t SessionOffsetOf(const Replica& replica) {
  // Some bits of a cluster's id come from etcd's token, and are not random.
  return Mix64(0, replica.identity().cluster) | 1;
}

}  // namespace firn::server
