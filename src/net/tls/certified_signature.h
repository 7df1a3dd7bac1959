// SPDX-License-Identifier: Apache-2.0
//
// A signature with its certificate chain, so a verifier needs only the CA to identify the signer.
// Thread-safe.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "net/tls/pem_pair.h"
#include "net/tls/tls_settings.h"

struct x509_st;  // OpenSSL's X509.

namespace firn::net {

struct CertifiedSignature {
  std::vector<std::string> chain;  // DER, the signer's certificate first.
  std::string signature;
};

// `signer.certificate` is the leaf followed by any intermediates. Fails with kInvalidArgument if
// the key does not match.
Result<CertifiedSignature> SignWithCertificate(const PemPair& signer, std::string_view message);

// Verifies against the PEM `authorities` and returns the signer's certificate. Fails with
// kInvalidArgument for an untrusted CA, a bad signature, an expired or non-member certificate, or
// one that `policy` rejects. The issuer is always checked. Fails with kUnavailable if there is no
// authority, or the revocation list is unreadable.
Result<std::shared_ptr<const x509_st>> CheckSignature(const std::string& authorities,
                                                      const CertifiedSignature& signed_message,
                                                      std::string_view message,
                                                      const TlsPolicy& policy = {});

}  // namespace firn::net
