// SPDX-License-Identifier: Apache-2.0
//
// The first calls of a handle. They find the members, and prove that the cluster has a leader and
// serves this user. None depends on another, so they share one round trip after the handshakes.
#pragma once

#include "client/calls/retry_loop.h"
#include "client/database/cluster_url.h"

namespace firn::client {

// Gives the routes to the loop, and returns them. Unless the URL has an `open_timeout`, it fails
// soon if every address refuses connections. After a failure, the caller must close the loop.
Result<Routes> OpenCluster(RetryLoop& loop, const ClusterUrl& url, const Dependencies& dependencies,
                           InterruptCheck is_interrupted);

}  // namespace firn::client
