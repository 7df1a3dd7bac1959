// SPDX-License-Identifier: Apache-2.0
//
// Detects that another cluster considers this node a member. A single node with such a claim on it
// most likely lost its disk and founded a new cluster while its peers were down, so it stops
// serving. The CLAIMED file makes the next startup recheck the claim. A node deliberately recovered
// from that cluster (replica/node/recovery.h) keeps serving.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "cluster/local_node.h"
#include "firn/result.h"
#include "peer/peer_transport.h"

namespace firn::cluster {

// How long a node listens for former peers. The short time covers two connect intervals and a
// handshake; the long one also covers older releases, which redial once a second.
inline constexpr std::chrono::milliseconds kShortListen{150};
inline constexpr std::chrono::milliseconds kLongListen{1'500};

// Members redial each other constantly. Returns the first peer that dials this node as a member of
// its cluster, or "" if none does in time.
Result<std::string> ListenForCallers(const LocalNode& node, PeerTransportConfig peer_config,
                                     std::chrono::milliseconds duration);

// Makes the node reject all requests. Returns false if it has been claimed before.
using ClaimHandler = std::function<bool(const std::string& by)>;

void RecordClaim(const ClusterSettings& config, const std::string& by,
                 const ClaimHandler& on_claim);
// Call before opening the peer port.
Result<void> RecheckClaim(const LocalNode& node, PeerTransportConfig peer_config,
                          const ClaimHandler& on_claim);

}  // namespace firn::cluster
