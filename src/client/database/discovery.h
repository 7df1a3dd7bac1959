// SPDX-License-Identifier: Apache-2.0
//
// Decides which of the addresses that a member advertises this client can use. Behind a tunnel or a
// container's port, a loopback address leads to another machine, and perhaps to another cluster.
#pragma once

#include <string>

#include "client/calls/retry_loop.h"
#include "client/database/cluster_url.h"
#include "client/database/responses.h"

namespace firn::client {

// `endpoint` has returned the status.
Routes RoutesOf(const ClusterUrl& url, const std::string& endpoint, const DecodedStatus& status);

}  // namespace firn::client
