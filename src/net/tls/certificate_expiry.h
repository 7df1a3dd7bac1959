// SPDX-License-Identifier: Apache-2.0
//
// Finds the moment at which a port's TLS stops working unless its files are renewed. Pure
// functions.
#pragma once

#include <chrono>
#include <optional>

#include "net/tls/certificate_status.h"
#include "net/tls/tls_contents.h"
#include "net/tls/tls_settings.h"

struct x509_st;  // OpenSSL's X509.

namespace firn::net {

// Since the Unix epoch.
std::chrono::seconds ExpiryOf(const x509_st& certificate);
// From the start of its validity to its expiry.
std::chrono::seconds LifetimeOf(const x509_st& certificate);

// Returns the earliest of three expiries: that of the port's certificate, that of its issuers, and
// that of the last trusted authority. Any other authority may expire without effect, as an old one
// does that was left in the file. Empty if the port trusts any issuer, or has no certificate.
std::optional<CertificateExpiry> FirstExpiry(const TlsFiles& files, const TlsContents& contents);

}  // namespace firn::net
