// SPDX-License-Identifier: Apache-2.0
//
// The text of a token, which a user gets for a password: USER.NODE.SIGNATURE. The node that issued
// it has signed the user's name and password hash and the nonce of the time when users were
// enabled, so a token holds until one of them changes. Bytes of a name that metadata cannot carry
// are %XX, the signature is hexadecimal. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "etcd/auth.h"
#include "raft/types.h"

namespace firn::server {

struct UserToken {
  std::string user;
  NodeId node;  // That issued it.
  std::string signature;

  friend bool operator==(const UserToken&, const UserToken&) = default;
};
std::string Encode(const UserToken& token);
// Nothing when the text is none.
std::optional<UserToken> DecodeUserToken(std::string_view text);

// What the signature is of. The user exists.
std::string SignedBytes(const etcd::AuthState& state, const std::string& user);

// A token as releases without node keys issue and accept it: USER.MAC, by a secret that is in the
// store. For clusters that still have members of such a release. The user exists.
std::string MakeFormerToken(const etcd::AuthState& state, const std::string& user);

}  // namespace firn::server
