// SPDX-License-Identifier: Apache-2.0
//
// The last steps of joining by --initial-cluster, which delay the startup until the node is a full
// member.
#pragma once

#include <functional>

#include "cluster/local_node.h"
#include "firn/result.h"

namespace firn::cluster {

// Blocks until a node that has taken an announced place has caught up and has the vote it was
// announced with, and in a new cluster until a majority has. Returns at once for any other node.
Result<void> FinishJoining(LocalNode node, PeerTransport& transport,
                           std::function<bool()> is_stopping);

// Waits briefly for a new member's name and client URLs to appear in etcd's member list.
void AwaitPublication(const LocalNode& node);

}  // namespace firn::cluster
