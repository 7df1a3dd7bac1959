// SPDX-License-Identifier: Apache-2.0
//
// Lets members that know each other by their peer URLs move with nothing but new flags. An
// administrator may also have changed a URL, and the flags are then outdated. So a node publishes
// its address only if that has changed since its last start, which the file ADVERTISED records.
#pragma once

#include <string>

#include "firn/result.h"
#include "server/local_node.h"

namespace firn::server {

// Tells the transport which members respond at addresses of --initial-cluster that the member list
// does not have for them. Returns false while there are such addresses and no member is in reach.
bool SuggestListedPeers(const LocalNode& node, PeerTransport& transport);

// Has the leader register `advertised`, if this node has moved there. Blocks until it has, or has
// refused for too long. kClosed if the node stops first.
Result<void> PublishPeerUrls(const LocalNode& node, const std::string& advertised);

}  // namespace firn::server
