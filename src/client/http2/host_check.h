// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a server's certificate names a host. Thread-safe.
#pragma once

#include <openssl/x509.h>

#include <string>

namespace firn::client::http2 {

bool IsIpAddress(const std::string& host);

// Follows gRPC's rules, which differ from X509_check_host: a final dot is ignored, a wildcard
// covers any one label, a DNS name may spell an IP address, and the common name counts only if
// there is no alternative name of any type.
bool CertificateNamesHost(X509& certificate, const std::string& host);

}  // namespace firn::client::http2
