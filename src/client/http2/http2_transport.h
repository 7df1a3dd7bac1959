// SPDX-License-Identifier: Apache-2.0
//
// The production Transport and Alarms: gRPC over nghttp2, OpenSSL and poll(2).
#pragma once

#include "client/calls/options.h"
#include "client/calls/transport.h"

namespace firn::client {

// Uses `tls`, `token` and `connections` of the options. Connections and the background thread start
// on first use. Unusable TLS options fail each attempt, with WireCause::kTlsFailed.
//
// A forked child must neither use nor destroy what it inherited, and calls this again.
Dependencies MakeHttp2Dependencies(const ClientOptions& options);

}  // namespace firn::client
