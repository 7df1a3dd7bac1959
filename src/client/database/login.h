// SPDX-License-Identifier: Apache-2.0
//
// Exchanges a password for a token. The login uses the same connections as all other calls, and
// therefore the TLS settings of the URL.
#pragma once

#include "client/calls/retry_loop.h"
#include "client/database/cluster_url.h"

namespace firn::client {

// Returns ClientOptions::log_in for the URL's user, or null if it has none.
decltype(ClientOptions::log_in) LoginOf(const ClusterUrl& url);

}  // namespace firn::client
