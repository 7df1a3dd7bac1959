// SPDX-License-Identifier: Apache-2.0
//
// A signature by the key of a certificate, sent with its chain: who knows the authority alone can
// tell who signed. Pure. Thread-safe.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "rpc/tls/certificates.h"

struct x509_st;  // OpenSSL's X509.

namespace firn {

struct CertifiedSignature {
  std::vector<std::string> chain;  // DER, the signer's certificate first.
  std::string signature;
};

// `signer` holds the certificate, behind it those between it and the authority. kInvalidArgument
// when the two do not belong together.
Result<CertifiedSignature> SignWithCertificate(const PemPair& signer, std::string_view message);

// The signer's certificate. kInvalidArgument says why it does not count: an authority other than
// those of the PEM text, a wrong signature, a certificate that is too old or not for clients.
Result<std::shared_ptr<const x509_st>> CheckSignature(const std::string& authorities,
                                                      const CertifiedSignature& signed_message,
                                                      std::string_view message);

}  // namespace firn
