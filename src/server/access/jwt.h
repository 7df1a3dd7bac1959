// SPDX-License-Identifier: Apache-2.0
//
// Signs and verifies JSON Web Tokens (RFC 7519) with etcd's claims. The configuration fixes the
// algorithm and the key; a token's header selects neither. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::server {

struct TokenDeadline;

// What a token of any kind asserts. Times count from the Unix epoch.
struct TokenClaims {
  std::string user;
  std::chrono::seconds not_before{0};
  std::chrono::seconds expires = std::chrono::seconds::max();
  std::uint64_t auth_revision = UINT64_MAX;  // The last one at which the token is valid.
  std::string login{};  // In a JWT that Firn issued: changes with the user's password.
  std::shared_ptr<TokenDeadline> deadline{};  // Of a simple token that expires when it is idle.
};

class JwtCodec {
 public:
  // Parses "jwt,sign-method=M,priv-key=FILE,pub-key=FILE,ttl=5m" and loads the keys. Returns
  // nullopt for "" and "simple". The caller adds the name of the setting to an error.
  static Result<std::optional<JwtCodec>> FromSetting(std::string_view setting);

  std::chrono::milliseconds ttl() const { return ttl_; }
  // Returns kUnsupported without a private key.
  Result<std::string> Sign(const TokenClaims& claims) const;
  // Checks the signature and the form. The caller checks the claims.
  std::optional<TokenClaims> Verify(std::string_view token) const;

 private:
  class Signer;

  std::shared_ptr<const Signer> signer_;
  std::chrono::milliseconds ttl_{0};
};

}  // namespace firn::server
