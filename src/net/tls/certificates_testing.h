// SPDX-License-Identifier: Apache-2.0
//
// Certificates for tests.
#pragma once

#include <openssl/bio.h>
#include <openssl/pem.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "net/tls/certificate_authority.h"
#include "net/tls/openssl.h"

namespace firn::net {

inline const PemPair& TestAuthority() {
  static const PemPair authority = MakeCertificateAuthority("firn test authority").value();
  return authority;
}

// Writes STEM.pem and the owner-only STEM.key, unless that exists.
inline Result<void> WritePem(const std::string& stem, const PemPair& pair) {
  if (std::filesystem::exists(stem + ".key")) {
    return Error{ErrorCode::kAlreadyExists, stem};
  }
  std::ofstream(stem + ".pem") << pair.certificate;
  std::ofstream(stem + ".key") << pair.key;
  using enum std::filesystem::perms;
  std::filesystem::permissions(stem + ".key", owner_read | owner_write);
  return {};
}

inline openssl::Certificate ParseCertificate(const std::string& pem) {
  const openssl::Bio text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  return openssl::Certificate(PEM_read_bio_X509(text.get(), nullptr, nullptr, nullptr));
}

}  // namespace firn::net
