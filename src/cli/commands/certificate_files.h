// SPDX-License-Identifier: Apache-2.0
//
// The files of `firn cert`. A certificate NAME.pem or NAME.crt has its key in NAME.key. Only a
// renewal replaces a file, and no certificate outlives the CA that signs it.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "firn/result.h"
#include "net/tls/certificate_authority.h"

namespace firn::cli {

inline constexpr std::chrono::days kCertificateLifetime{365};
inline constexpr std::chrono::days kAuthorityLifetime{3650};

bool PathExists(const std::string& path);

struct CertificatePaths {
  // Adds ".pem" to a name that ends with neither extension. Fails if the name is a URL.
  static Result<CertificatePaths> Of(const std::string& name);

  std::string certificate;
  std::string key;
};

// Returns a line for each certificate in the file.
Result<std::string> DescribeCertificates(const std::string& path);

// Fails with kAlreadyExists if either file exists. Only its owner can read the key.
Result<void> SaveNewPair(const CertificatePaths& paths, const net::PemPair& pair);

// Decides for a renewal whose flags may leave that open. A CA keeps its key, and any other
// certificate gets a new one, because its old key may have leaked. Fails if replacing the key would
// leave the old one in use, or drop its password.
Result<net::RenewedKey> ChooseRenewedKey(const CertificatePaths& paths,
                                         std::optional<net::RenewedKey> wanted);

class AuthorityFiles {
 public:
  // May ask on the terminal for the password of an encrypted key.
  static Result<AuthorityFiles> Load(const std::string& name);

  // Fails with kInvalidArgument, and says what to do, if the CA expires within `lifetime`.
  Result<void> CheckOutlives(std::chrono::hours lifetime) const;

  using Issuer = std::function<Result<net::PemPair>(const net::PemPair& authority, net::Validity)>;
  // Saves what `issue` returns, like SaveNewPair.
  Result<void> Issue(const CertificatePaths& paths, std::chrono::days lifetime,
                     const Issuer& issue) const;

  // Replaces a certificate that any CA in this CA's file has issued, or the CA's own. The files
  // keep their owner, group, ACL and mode.
  Result<void> Renew(const CertificatePaths& paths, std::optional<std::chrono::days> lifetime,
                     net::RenewedKey key);

 private:
  Result<void> RenewRoot(const CertificatePaths& paths, const std::string& pem,
                         std::chrono::days lifetime, net::RenewedKey key);

  CertificatePaths paths_;
  std::string pem_;  // The whole file, which holds two CAs while one replaces the other.
  net::UnlockedAuthority authority_;
};

}  // namespace firn::cli
