// SPDX-License-Identifier: Apache-2.0
//
// Certificates for tests.
#pragma once

#include <openssl/bio.h>
#include <openssl/pem.h>

#include <string>

#include "net/tls/certificate_authority.h"
#include "net/tls/openssl.h"

namespace firn::net {

inline const PemPair& TestAuthority() {
  static const PemPair authority = MakeCertificateAuthority("firn test authority").value();
  return authority;
}

inline openssl::Certificate ParseCertificate(const std::string& pem) {
  const openssl::Bio text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  return openssl::Certificate(PEM_read_bio_X509(text.get(), nullptr, nullptr, nullptr));
}

}  // namespace firn::net
