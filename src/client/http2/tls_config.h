// SPDX-License-Identifier: Apache-2.0
//
// Builds OpenSSL's context from a client's options and from gRPC's environment variables, which
// docs/reference/settings.md lists. Thread-safe.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <string>

#include "client/calls/options.h"
#include "firn/result.h"

namespace firn::client::http2 {

using TlsConfig = std::shared_ptr<SSL_CTX>;

// Returns null if TLS is off.
Result<TlsConfig> MakeTlsConfig(const TlsOptions& options);

// Returns the reason for this thread's first OpenSSL error, and clears its errors.
std::string TakeOpenSslError();

}  // namespace firn::client::http2
