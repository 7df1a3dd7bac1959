// SPDX-License-Identifier: Apache-2.0
//
// Users, their roles, and what these permit. They are rows of the store, changed by commands of the
// log: a pure function of the rows before, as in store.h.
//
//   'a' 'u' name -> a user        'a' 'r' name -> a role        'a' 's' -> a nonce
//
// The nonce is made when users are enabled, and tokens of an earlier time end with it. It is no
// secret, unless members of releases before node keys take part (server/services/access_control.h).
//
// Each change has a revision. What was permitted at one is checked anew at the next.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/store.h"
#include "firn/result.h"

namespace firn::etcd {

inline constexpr std::string_view kRootName =
    "root";  // Of the user, and of the role that may do all.

struct Permission {
  enum class Kind : std::uint8_t { kRead = 0, kWrite = 1, kBoth = 2 };
  Kind kind = Kind::kRead;
  std::string key;
  std::string end;

  friend bool operator==(const Permission&, const Permission&) = default;
};

struct User {
  std::string password_hash;  // Empty: the user comes with a certificate.
  std::vector<std::string> roles;

  bool HasRole(std::string_view role) const;
  friend bool operator==(const User&, const User&) = default;
};

struct Role {
  std::vector<Permission> permissions;

  friend bool operator==(const Role&, const Role&) = default;
};

struct ChangeAuth {
  enum class Kind : std::uint8_t {
    kEnable = 0,  // `text`: the nonce.
    kDisable = 1,
    kAddUser = 2,  // `text`: the password's hash.
    kDeleteUser = 3,
    kChangePassword = 4,  // As kAddUser.
    kGrantRole = 5,       // `text`: the role.
    kRevokeRole = 6,
    kAddRole = 7,
    kDeleteRole = 8,
    kGrantPermission = 9,
    kRevokePermission = 10,  // Its kind does not matter.
  };
  Kind kind = Kind::kEnable;
  std::string_view name{};  // Of the user or role.
  std::string_view text{};
  KeyInterval keys{};
  Permission::Kind permission = Permission::Kind::kRead;

  friend bool operator==(const ChangeAuth&, const ChangeAuth&) = default;
};
void Encode(std::string& out, const ChangeAuth& change);
Result<ChangeAuth> DecodeChangeAuth(Decoder& in);

// Errors are the disk's.
Result<TxnError> Run(const ChangeAuth& change, RowStore& rows, StoreState& state);

// All that is permitted, as of one revision.
struct AuthState {
  std::map<std::string, User, std::less<>> users;
  std::map<std::string, Role, std::less<>> roles;
  std::string nonce;

  // Whether one of the user's roles, or several together, permit this for all the keys.
  bool Permits(const User& user, Permission::Kind kind, const KeyInterval& keys) const;
};
Result<AuthState> ReadAuth(const RowReader& rows);

}  // namespace firn::etcd
