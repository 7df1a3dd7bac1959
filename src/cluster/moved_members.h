// SPDX-License-Identifier: Apache-2.0
//
// Lets members that know each other by their peer URLs move with nothing but new flags. An
// administrator may also have changed a URL, and the flags are then outdated. So a node publishes
// its address only if that has changed since its last start, which the file ADVERTISED records.
#pragma once

#include <functional>

#include "cluster/local_node.h"
#include "cluster/server_addresses.h"
#include "firn/result.h"

namespace firn::cluster {

// Tells the transport which members respond at addresses of --initial-cluster that the member list
// does not have for them. Returns false while there are such addresses and no member is in reach.
bool SuggestListedPeers(const LocalNode& node, PeerTransport& transport);

// Has the leader register `advertised`, if this node has moved there. Blocks until it has, or has
// refused for too long. kClosed if the node stops first.
Result<void> PublishOverPeerPort(const LocalNode& node, const AdvertisedAddresses& advertised);

// The same for a sole voter, before it serves: after a restore or a recovery, `member add` prints
// its URL as the only way into the cluster. Gives up after a few seconds, as on a full disk.
void PublishIfSoleVoter(LocalNode node, const AdvertisedAddresses& advertised,
                        const std::function<bool()>& is_stopping);

}  // namespace firn::cluster
