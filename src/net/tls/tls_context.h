// SPDX-License-Identifier: Apache-2.0
//
// Applies a TLS policy to OpenSSL's contexts.
#pragma once

#include "firn/result.h"
#include "net/tls/tls_settings.h"

struct ssl_ctx_st;  // OpenSSL's SSL_CTX.

namespace firn::server {

// Copies the policy into the context, whose minimum version it never lowers. Fails for an unknown
// cipher suite, an empty version range or an unreadable revocation list.
Result<void> ApplyTlsPolicy(ssl_ctx_st& context, const TlsPolicy& policy);
// Null unless a policy was applied.
const TlsPolicy* TlsPolicyOf(const ssl_ctx_st& context);

}  // namespace firn::server
