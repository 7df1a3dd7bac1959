// SPDX-License-Identifier: Apache-2.0
//
// A node with an empty directory that is told of no others may be the first of a new cluster, or
// one whose disk was lost or is not mounted. The others would know: members dial each other all the
// time. So it listens at its old address for a moment before it begins anything.
#pragma once

#include <functional>
#include <string>

#include "env/scheduler.h"
#include "firn/result.h"
#include "replica/peer/peer_transport.h"

namespace firn::server {

// Who has called this node as a member of its own cluster; empty: nobody, for longer than members
// wait between two calls. Nobody can know a port that the system is to choose: then at once.
// `is_stopping`, which may be null, ends it early. As PeerTransport::Listen.
Result<std::string> ListenForCallers(PeerTransportConfig wire, Scheduler& scheduler,
                                     const std::function<bool()>& is_stopping);

}  // namespace firn::server
