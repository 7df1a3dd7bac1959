// SPDX-License-Identifier: Apache-2.0
//
// Decides whether to trust a certificate. The handshakes of clients and peers ask here, and so do
// certified signatures. The rules are those of Go's crypto/x509, for which etcd's users have made
// their certificates (docs/internals/certificates.md). Thread-safe.
#pragma once

#include <cstdint>

#include "firn/result.h"
#include "net/tls/tls_settings.h"

struct x509_st;            // OpenSSL's X509.
struct x509_store_ctx_st;  // OpenSSL's X509_STORE_CTX.
struct x509_store_st;      // OpenSSL's X509_STORE.

namespace firn::net {

// A member is both a client and a server. It must prove both even where it acts as a client,
// because a client's certificate from the same CA may name a host too. etcd asks only for kClient.
enum class CertificateUse : std::uint8_t { kClient, kServer, kMember };

// Whether its extended key usage allows that.
bool AllowsUse(x509_st& certificate, CertificateUse use);

// Call once for the authorities against which chains are verified.
void PrepareAuthorities(x509_store_st& authorities);

// Verifies the chain in `store` against its authorities, then against the policy. Records the
// verdict in `store`.
bool VerifyCertificate(x509_store_ctx_st& store, CertificateUse use, const TlsPolicy& policy);

// Fails with kInvalidArgument if the policy names a revocation list that is unreadable.
Result<void> CheckRevocationList(const TlsPolicy& policy);

}  // namespace firn::net
