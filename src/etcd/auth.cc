// SPDX-License-Identifier: Apache-2.0
#include "etcd/auth.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "etcd/keyspace_grant.h"

namespace firn::etcd {
namespace {

std::string AuthRowName(std::string_view kind, std::string_view name = {}) {
  return std::string(kRowPrefix).append("a").append(kind).append(name);
}
std::string UserRow(std::string_view name) { return AuthRowName("u", name); }
std::string RoleRow(std::string_view name) { return AuthRowName("r", name); }
std::string NonceRow() { return AuthRowName("s"); }

std::string Encode(const User& user) {
  std::string out;
  PutString(out, user.password_hash);
  for (const std::string& role : user.roles) {
    PutString(out, role);
  }
  return out;
}

std::string Encode(const Role& role) {
  std::string out;
  for (const Permission& permission : role.permissions) {
    out.push_back(static_cast<char>(permission.kind));
    PutString(out, permission.key);
    PutString(out, permission.end);
  }
  return out;
}

Error BadAuthRow() { return {ErrorCode::kCorruption, "etcd row: bad user or role"}; }

Result<User> DecodeUser(std::string_view bytes) {
  Decoder in(bytes);
  User user{.password_hash = std::string(in.String()), .roles = {}};
  while (in.ok() && !in.done()) {
    user.roles.emplace_back(in.String());
  }
  return in.ok() ? Result<User>(std::move(user)) : BadAuthRow();
}

Result<Role> DecodeRole(std::string_view bytes) {
  Decoder in(bytes);
  Role role;
  while (in.ok() && !in.done()) {
    const auto kind = in.Little<std::uint8_t>();
    Permission permission{
        .kind = static_cast<Permission::Kind>(kind), .key = std::string(in.String()), .end = {}};
    permission.end = in.String();
    role.permissions.push_back(std::move(permission));
    if (kind > static_cast<std::uint8_t>(Permission::Kind::kBoth)) {
      return BadAuthRow();
    }
  }
  return in.ok() ? Result<Role>(std::move(role)) : BadAuthRow();
}

TxnError CommitAuthChange(StoreState& state) {
  ++state.auth_revision;
  return TxnError::kNone;
}

Result<TxnError> SetEnabled(const ChangeAuth& change, RowStore& rows, StoreState& state) {
  const bool enable = change.kind == ChangeAuth::Kind::kEnable;
  if (state.auth_enabled == enable) {
    return TxnError::kNone;
  }
  if (enable) {
    FIRN_TRY_ASSIGN(const auto row, rows.Get(UserRow(kRootName)));
    if (!row) {
      return TxnError::kNoRootUser;
    }
    FIRN_TRY_ASSIGN(const User root, DecodeUser(row->value));
    if (!root.HasRole(kRootName)) {
      return TxnError::kNoRootRole;
    }
    rows.Put(NonceRow(), change.text);
  }
  state.auth_enabled = enable;
  return CommitAuthChange(state);
}

Result<TxnError> ChangeUser(const ChangeAuth& change, RowStore& rows, StoreState& state) {
  using enum ChangeAuth::Kind;
  FIRN_TRY_ASSIGN(const auto row, rows.Get(UserRow(change.name)));
  if (row.has_value() == (change.kind == kAddUser)) {
    return row ? TxnError::kUserExists : TxnError::kUserNotFound;
  }
  FIRN_TRY_ASSIGN(User user, row ? DecodeUser(row->value) : Result<User>(User()));
  if (change.kind == kDeleteUser) {
    rows.Delete(UserRow(change.name));
    return CommitAuthChange(state);
  }
  if (change.kind == kGrantRole) {
    FIRN_TRY_ASSIGN(const auto role, rows.Get(RoleRow(change.text)));
    if (!role && change.text != kRootName) {
      return TxnError::kRoleNotFound;
    }
    if (user.HasRole(change.text)) {
      return TxnError::kNone;
    }
    user.roles.emplace_back(change.text);
    std::ranges::sort(user.roles);
  } else if (change.kind == kRevokeRole) {
    if (std::erase(user.roles, change.text) == 0) {
      return TxnError::kRoleNotGranted;
    }
  } else {
    user.password_hash = change.text;
  }
  rows.Put(UserRow(change.name), Encode(user));
  return CommitAuthChange(state);
}

Result<TxnError> ChangeRole(const ChangeAuth& change, RowStore& rows, StoreState& state) {
  using enum ChangeAuth::Kind;
  FIRN_TRY_ASSIGN(const auto row, rows.Get(RoleRow(change.name)));
  if (row.has_value() == (change.kind == kAddRole)) {
    return row ? TxnError::kRoleExists : TxnError::kRoleNotFound;
  }
  FIRN_TRY_ASSIGN(Role role, row ? DecodeRole(row->value) : Result<Role>(Role()));
  if (change.kind == kDeleteRole) {  // Also revokes the role from all users.
    FIRN_TRY_ASSIGN(AuthState all, ReadAuth(rows));
    for (auto& [name, user] : all.users) {
      if (std::erase(user.roles, change.name) != 0) {
        rows.Put(UserRow(name), Encode(user));
      }
    }
    rows.Delete(RoleRow(change.name));
    return CommitAuthChange(state);
  }
  std::vector<Permission>& permissions = role.permissions;
  const std::size_t erased = std::erase_if(permissions, [&change](const Permission& each) {
    return each.key == change.keys.key && each.end == change.keys.end;
  });
  if (change.kind == kGrantPermission) {
    const Permission granted{.kind = change.permission,
                             .key = std::string(change.keys.key),
                             .end = std::string(change.keys.end)};
    permissions.insert(std::ranges::upper_bound(permissions, granted.key, {}, &Permission::key),
                       granted);
  } else if (change.kind == kRevokePermission && erased == 0) {
    return TxnError::kPermissionNotGranted;
  }
  rows.Put(RoleRow(change.name), Encode(role));
  return CommitAuthChange(state);
}

}  // namespace

bool User::HasRole(std::string_view role) const {
  return std::ranges::find(roles, role) != roles.end();
}

void Encode(std::string& out, const ChangeAuth& change) {
  out.push_back(static_cast<char>(change.kind));
  out.push_back(static_cast<char>(change.permission));
  for (const std::string_view text : {change.name, change.text, change.keys.key, change.keys.end}) {
    PutString(out, text);
  }
}

Result<ChangeAuth> DecodeChangeAuth(Decoder& in) {
  const auto kind = in.Little<std::uint8_t>();
  const auto permission = in.Little<std::uint8_t>();
  if (kind > static_cast<std::uint8_t>(ChangeAuth::Kind::kRevokePermission) ||
      permission > static_cast<std::uint8_t>(Permission::Kind::kBoth)) {
    return Error{ErrorCode::kUnsupported, "etcd command: unknown auth change; upgrade this node"};
  }
  ChangeAuth change{.kind = static_cast<ChangeAuth::Kind>(kind),
                    .permission = static_cast<Permission::Kind>(permission)};
  for (std::string_view* text : {&change.name, &change.text, &change.keys.key, &change.keys.end}) {
    *text = in.String();
  }
  return change;
}

Result<TxnError> Run(const ChangeAuth& change, RowStore& rows, StoreState& state) {
  using enum ChangeAuth::Kind;
  const bool removes_root =
      change.name == kRootName && (change.kind == kDeleteUser || change.kind == kDeleteRole ||
                                   (change.kind == kRevokeRole && change.text == kRootName));
  if (state.auth_enabled && removes_root) {
    return TxnError::kInvalidAuthChange;
  }
  switch (change.kind) {
    case kEnable:
    case kDisable: return SetEnabled(change, rows, state);
    case kAddUser:
    case kDeleteUser:
    case kChangePassword:
    case kGrantRole:
    case kRevokeRole: return ChangeUser(change, rows, state);
    case kAddRole:
    case kDeleteRole:
    case kGrantPermission:
    case kRevokePermission: return ChangeRole(change, rows, state);
  }
  return TxnError::kNone;
}

RowRange AuthRows() {
  RowRange rows{.from = AuthRowName({}), .to = AuthRowName({})};
  ++rows.to.back();
  return rows;
}

Result<AuthState> ReadAuth(const RowReader& rows) {
  AuthState state;
  const std::string users = UserRow({});
  const std::string roles = RoleRow({});
  FIRN_TRY(
      rows.Scan(AuthRows(), [&](std::string_view name, std::string_view value) -> Result<bool> {
        if (name.starts_with(users)) {
          FIRN_TRY_ASSIGN(state.users[std::string(name.substr(users.size()))], DecodeUser(value));
        } else if (name.starts_with(roles)) {
          FIRN_TRY_ASSIGN(state.roles[std::string(name.substr(roles.size()))], DecodeRole(value));
        } else {
          state.nonce = value;
        }
        return true;
      }));
  return state;
}

const PermittedKeys& AuthState::KeysOf(const User& user, Permission::Kind kind,
                                       Permission::Scope scope) const {
  if (const PermittedKeys* known = index.Find({&user, kind, scope})) [[likely]] {
    return *known;
  }
  static const Permission everything{.key = {}, .end = std::string(kOpenEnd)};
  std::vector<const Permission*> held;
  for (const std::string& name : user.roles) {
    if (name == kRootName) {
      held.push_back(&everything);
    } else if (const auto role = roles.find(name); role != roles.end()) {
      for (const Permission& permission : role->second.permissions) {
        if ((permission.kind == kind || permission.kind == Permission::Kind::kBoth) &&
            IsKeyspaceGrant(permission.key, permission.end) ==
                (scope == Permission::Scope::kKeyspaces)) {
          held.push_back(&permission);
        }
      }
    }
  }
  return index.Add({&user, kind, scope}, PermittedKeys(std::move(held)));
}

}  // namespace firn::etcd
