// SPDX-License-Identifier: Apache-2.0
//
// The production Transport and Alarms: gRPC over nghttp2, OpenSSL and poll(2).
#pragma once

#include <memory>

#include "client/calls/options.h"
#include "client/calls/transport.h"
#include "client/http2/target.h"

namespace firn::client {

// Uses `tls`, `reload_tls` and `token` of the options. Connections and the background thread start
// on first use. Unusable TLS options fail each attempt, with WireCause::kTlsFailed.
//
// A forked child must neither use nor destroy what it inherited, and calls this again.
Dependencies MakeHttp2Dependencies(const ClientOptions& options);
// The same with injected dependencies.
Dependencies MakeHttp2Dependencies(const ClientOptions& options,
                                   const std::shared_ptr<const Clock>& clock,
                                   http2::Resolver resolver);

// Makes one attempt, without retries.
Attempt SendAndWait(Transport& transport, OutgoingRequest outgoing);

}  // namespace firn::client
