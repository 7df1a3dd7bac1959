// SPDX-License-Identifier: Apache-2.0
//
// Users, roles and permissions. They are stored as rows and changed by log commands, each a pure
// function of the existing rows, as in store.h.
//
//   'a' 'u' name -> a user        'a' 'r' name -> a role        'a' 's' -> a nonce
//
// Enabling auth generates the nonce, which invalidates earlier tokens. It is secret only if some
// members run a release that predates node keys (server/access/access_control.h).
//
// Each change increments the auth revision, after which permissions are checked again.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/permission_index.h"
#include "etcd/store.h"
#include "firn/result.h"

namespace firn::etcd {

inline constexpr std::string_view kRootName = "root";  // Both the superuser and its role.

struct User {
  std::string password_hash;  // Empty if the user authenticates by certificate.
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
    kChangePassword = 4,  // Same as kAddUser.
    kGrantRole = 5,       // `text`: the role.
    kRevokeRole = 6,
    kAddRole = 7,
    kDeleteRole = 8,
    kGrantPermission = 9,
    kRevokePermission = 10,  // Ignores `permission`.
  };
  Kind kind = Kind::kEnable;
  std::string_view name{};  // User or role name.
  std::string_view text{};
  KeyInterval keys{};
  Permission::Kind permission = Permission::Kind::kRead;

  friend bool operator==(const ChangeAuth&, const ChangeAuth&) = default;
};
void Encode(std::string& out, const ChangeAuth& change);
Result<ChangeAuth> DecodeChangeAuth(Decoder& in);

// Returns an Error only for storage failures.
Result<TxnError> Run(const ChangeAuth& change, RowStore& rows, StoreState& state);

// All users and roles at one auth revision. They must not change after the first check.
struct AuthState {
  std::map<std::string, User, std::less<>> users;
  std::map<std::string, Role, std::less<>> roles;
  std::string nonce;
  mutable PermissionIndex index{};

  // Whether the user's roles together grant `kind` for all of `keys`. `user` is in `users`.
  bool Permits(const User& user, Permission::Kind kind, const KeyInterval& keys) const {
    return KeysOf(user, kind, Permission::Scope::kKeys).Contains(keys);
  }
  const PermittedKeys& KeysOf(const User& user, Permission::Kind kind,
                              Permission::Scope scope) const;
};
Result<AuthState> ReadAuth(const RowReader& rows);
RowRange AuthRows();

}  // namespace firn::etcd
