// SPDX-License-Identifier: Apache-2.0
//
// Exchanges a password for a token. The login uses the same connections as all other calls, and
// therefore the TLS settings of the URL.
#pragma once

#include <chrono>

#include "client/calls/retry_loop.h"
#include "client/database/cluster_url.h"

namespace firn::client {

// See Tokens::LogIn.
void StartLogin(RetryLoop& loop, const ClusterUrl& url, std::chrono::milliseconds timeout,
                Tokens::Callback done);

}  // namespace firn::client
