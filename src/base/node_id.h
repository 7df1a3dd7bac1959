// SPDX-License-Identifier: Apache-2.0
//
// Identifies a member of a cluster, in Raft as well as in certificates.
#pragma once

#include "base/strong_id.h"

namespace firn {

using NodeId = StrongId<struct NodeTag>;  // 0 means none. Never reused once removed.

}  // namespace firn
