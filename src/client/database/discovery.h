// SPDX-License-Identifier: Apache-2.0
//
// Decides which of the addresses that a member advertises this client may try. Behind a tunnel or
// a container's port, a loopback address leads to another machine, and perhaps to another cluster.
// Whether an address works is never guessed here: probes find that out (calls/endpoints.h).
#pragma once

#include <string>

#include "client/calls/retry_loop.h"
#include "client/database/cluster_url.h"
#include "client/database/responses.h"

namespace firn::client {

// `endpoint` has returned the status.
Routes RoutesOf(const ClusterUrl& url, const std::string& endpoint, const DecodedStatus& status);

// Returns ClientOptions::read_routes for the URL.
decltype(ClientOptions::read_routes) RoutesReaderOf(const ClusterUrl& url);

}  // namespace firn::client
