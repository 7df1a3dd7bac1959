// SPDX-License-Identifier: Apache-2.0
//
// What an operator can configure about one port's TLS.
#pragma once

#include <cstdint>
#include <string>

namespace firn::net {

enum class ClientCertificates : std::uint8_t {
  kIgnored,
  kOptional,  // Verified if presented.
  kRequired,
};

enum class TlsVersion : std::uint8_t { k12, k13 };

enum class CertificateRules : std::uint8_t {
  kFirn,  // The first common name counts.
  kEtcd,  // The last one does. Also refuses broken policy constraints, and features that Go lacks.
};

// Restricts connections beyond what the CA does. Lists are comma-separated; empty allows all.
struct TlsPolicy {
  TlsVersion version_min = TlsVersion::k12;
  TlsVersion version_max = TlsVersion::k13;
  std::string ciphers{};        // IANA names. They apply to TLS 1.2 only.
  std::string crl{};            // Path to a revocation list in PEM or DER, read at every handshake.
  std::string allowed_names{};  // Common names.
  std::string allowed_hosts{};  // Subject alternative names.
  bool names_users = true;      // Whether a client's common name authenticates it as that user.
  bool trusts_any_issuer = false;  // Encrypts without authenticating the remote side.
  CertificateRules rules = CertificateRules::kFirn;
};

// Paths to PEM files.
struct TlsFiles {
  std::string certificate{};  // Empty: no TLS.
  std::string key{};
  std::string authority{};  // The CA that verifies the remote side.
  TlsPolicy policy{};

  bool is_on() const { return !certificate.empty(); }
};

}  // namespace firn::net
