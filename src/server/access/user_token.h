// SPDX-License-Identifier: Apache-2.0
//
// A token has the form USER.NODE.SIGNATURE. The issuer signs the user name, the password hash and
// the nonce chosen when auth was enabled, so changing any of them invalidates it. Name bytes that
// metadata cannot carry are escaped as %XX, and the signature is hex. If the token expires, the
// time follows both the signed bytes and the signature, as a varint. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/node_id.h"
#include "etcd/auth.h"

namespace firn::server {

struct UserToken {
  std::string user;
  NodeId node;  // The issuer.
  std::string signature;

  friend bool operator==(const UserToken&, const UserToken&) = default;
};
std::string Encode(const UserToken& token);
// Returns nullopt if the text is malformed.
std::optional<UserToken> DecodeUserToken(std::string_view text);

// Returns the bytes that a token's signature covers. The user must exist.
std::string SignedBytes(const etcd::AuthState& state, const std::string& user);

// Binds a JWT to the user's password and to this cluster's nonce, and reveals neither.
std::string LoginDigest(const etcd::AuthState& state, const std::string& user);

}  // namespace firn::server
