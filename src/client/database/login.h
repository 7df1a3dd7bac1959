// SPDX-License-Identifier: Apache-2.0
//
// Exchanges a password for a token. Only the port of the etcd API does that, so the login asks one
// member after another for that port.
#pragma once

#include <chrono>

#include "base/clock.h"
#include "client/calls/retry_loop.h"
#include "client/database/cluster_url.h"

namespace firn::client {

// These must outlive the login.
struct LoginSetup {
  RetryLoop& loop;
  const Clock& clock;
  const ClusterUrl& url;
};

// See Tokens::LogIn.
void StartLogin(const LoginSetup& setup, std::chrono::milliseconds timeout, Tokens::Callback done);

}  // namespace firn::client
