// SPDX-License-Identifier: Apache-2.0
//
// Decides whether to trust a certificate. The handshakes of clients and peers ask here, and so do
// certified signatures. Thread-safe.
#pragma once

#include "firn/result.h"
#include "net/tls/tls_settings.h"

struct x509_store_ctx_st;  // OpenSSL's X509_STORE_CTX.

namespace firn::server {

// Verifies the chain in `store` against its authorities, then against the policy. Records the
// verdict in `store`.
bool VerifyCertificate(x509_store_ctx_st& store, const TlsPolicy& policy);

// Fails with kInvalidArgument if the policy names a revocation list that is unreadable.
Result<void> CheckRevocationList(const TlsPolicy& policy);

}  // namespace firn::server
