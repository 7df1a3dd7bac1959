// SPDX-License-Identifier: Apache-2.0
#include "etcd/auth.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"

namespace firn::etcd {
namespace {

constexpr std::string_view kOpenEnd("\0", 1);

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

// Applies one ChangeAuth command.
class Changer {
 public:
  Changer(const ChangeAuth& change, RowStore& rows, StoreState& state)
      : change_(change), rows_(rows), state_(state) {}

  Result<TxnError> Run() {
    using enum ChangeAuth::Kind;
    switch (change_.kind) {
      case kEnable: return Enable();
      case kDisable: return Disable();
      case kAddUser: return AddUser();
      case kDeleteUser: return DeleteUser();
      case kChangePassword: return ChangePassword();
      case kGrantRole: return GrantRole();
      case kRevokeRole: return RevokeRole();
      case kAddRole: return AddRole();
      case kDeleteRole: return DeleteRole();
      case kGrantPermission: return GrantPermission();
      case kRevokePermission: return RevokePermission();
    }
    return TxnError::kNone;
  }

 private:
  TxnError Done() {
    ++state_.auth_revision;
    return TxnError::kNone;
  }
  Result<std::optional<User>> FindUser(std::string_view name) const {
    FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> row, rows_.Get(UserRow(name)));
    if (!row) {
      return std::optional<User>();
    }
    FIRN_TRY_ASSIGN(User user, DecodeUser(row->value));
    return std::optional(std::move(user));
  }
  Result<std::optional<Role>> FindRole(std::string_view name) const {
    FIRN_TRY_ASSIGN(const std::optional<RowReader::Row> row, rows_.Get(RoleRow(name)));
    if (!row) {
      return std::optional<Role>();
    }
    FIRN_TRY_ASSIGN(Role role, DecodeRole(row->value));
    return std::optional(std::move(role));
  }

  Result<TxnError> Enable() {
    if (state_.auth_enabled) {
      return TxnError::kNone;
    }
    FIRN_TRY_ASSIGN(const std::optional<User> root, FindUser(kRootName));
    if (!root) {
      return TxnError::kNoRootUser;
    }
    if (!root->HasRole(kRootName)) {
      return TxnError::kNoRootRole;
    }
    state_.auth_enabled = true;
    rows_.Put(NonceRow(), change_.text);
    return Done();
  }
  Result<TxnError> Disable() {
    if (!state_.auth_enabled) {
      return TxnError::kNone;
    }
    state_.auth_enabled = false;
    return Done();
  }

  Result<TxnError> AddUser() {
    FIRN_TRY_ASSIGN(const std::optional<User> user, FindUser(change_.name));
    if (user) {
      return TxnError::kUserExists;
    }
    rows_.Put(UserRow(change_.name),
              Encode(User{.password_hash = std::string(change_.text), .roles = {}}));
    return Done();
  }
  Result<TxnError> DeleteUser() {
    if (state_.auth_enabled && change_.name == kRootName) {
      return TxnError::kInvalidAuthChange;
    }
    FIRN_TRY_ASSIGN(const std::optional<User> user, FindUser(change_.name));
    if (!user) {
      return TxnError::kUserNotFound;
    }
    rows_.Delete(UserRow(change_.name));
    return Done();
  }
  Result<TxnError> ChangePassword() {
    FIRN_TRY_ASSIGN(std::optional<User> user, FindUser(change_.name));
    if (!user) {
      return TxnError::kUserNotFound;
    }
    user->password_hash = change_.text;
    rows_.Put(UserRow(change_.name), Encode(*user));
    return Done();
  }
  Result<TxnError> GrantRole() {
    FIRN_TRY_ASSIGN(std::optional<User> user, FindUser(change_.name));
    if (!user) {
      return TxnError::kUserNotFound;
    }
    FIRN_TRY_ASSIGN(const std::optional<Role> role, FindRole(change_.text));
    if (!role && change_.text != kRootName) {
      return TxnError::kRoleNotFound;
    }
    if (user->HasRole(change_.text)) {
      return TxnError::kNone;
    }
    user->roles.emplace_back(change_.text);
    std::ranges::sort(user->roles);
    rows_.Put(UserRow(change_.name), Encode(*user));
    return Done();
  }
  Result<TxnError> RevokeRole() {
    if (state_.auth_enabled && change_.name == kRootName && change_.text == kRootName) {
      return TxnError::kInvalidAuthChange;
    }
    FIRN_TRY_ASSIGN(std::optional<User> user, FindUser(change_.name));
    if (!user) {
      return TxnError::kUserNotFound;
    }
    if (std::erase(user->roles, change_.text) == 0) {
      return TxnError::kRoleNotGranted;
    }
    rows_.Put(UserRow(change_.name), Encode(*user));
    return Done();
  }

  Result<TxnError> AddRole() {
    FIRN_TRY_ASSIGN(const std::optional<Role> role, FindRole(change_.name));
    if (role) {
      return TxnError::kRoleExists;
    }
    rows_.Put(RoleRow(change_.name), Encode(Role()));
    return Done();
  }
  // Also revokes the role from all users.
  Result<TxnError> DeleteRole() {
    if (state_.auth_enabled && change_.name == kRootName) {
      return TxnError::kInvalidAuthChange;
    }
    FIRN_TRY_ASSIGN(const std::optional<Role> role, FindRole(change_.name));
    if (!role) {
      return TxnError::kRoleNotFound;
    }
    FIRN_TRY_ASSIGN(AuthState all, ReadAuth(rows_));
    for (auto& [name, user] : all.users) {
      if (std::erase(user.roles, change_.name) != 0) {
        rows_.Put(UserRow(name), Encode(user));
      }
    }
    rows_.Delete(RoleRow(change_.name));
    return Done();
  }
  bool IsAboutTheseKeys(const Permission& permission) const {
    return permission.key == change_.keys.key && permission.end == change_.keys.end;
  }
  Result<TxnError> GrantPermission() {
    FIRN_TRY_ASSIGN(std::optional<Role> role, FindRole(change_.name));
    if (!role) {
      return TxnError::kRoleNotFound;
    }
    std::vector<Permission>& permissions = role->permissions;
    std::erase_if(permissions, [this](const Permission& each) { return IsAboutTheseKeys(each); });
    const Permission granted{.kind = change_.permission,
                             .key = std::string(change_.keys.key),
                             .end = std::string(change_.keys.end)};
    permissions.insert(std::ranges::upper_bound(permissions, granted.key, {}, &Permission::key),
                       granted);
    rows_.Put(RoleRow(change_.name), Encode(*role));
    return Done();
  }
  Result<TxnError> RevokePermission() {
    FIRN_TRY_ASSIGN(std::optional<Role> role, FindRole(change_.name));
    if (!role) {
      return TxnError::kRoleNotFound;
    }
    if (std::erase_if(role->permissions,
                      [this](const Permission& each) { return IsAboutTheseKeys(each); }) == 0) {
      return TxnError::kPermissionNotGranted;
    }
    rows_.Put(RoleRow(change_.name), Encode(*role));
    return Done();
  }

  const ChangeAuth& change_;
  RowStore& rows_;
  StoreState& state_;
};

// The end of a range, possibly unbounded.
struct RangeEnd {
  bool is_open = false;
  std::string key;

  friend auto operator<=>(const RangeEnd&, const RangeEnd&) = default;
};

RangeEnd EndOf(std::string_view key, std::string_view end) {
  if (end == kOpenEnd) {
    return {.is_open = true, .key = {}};
  }
  return {.is_open = false,
          .key = end.empty() ? std::string(key).append(1, '\0') : std::string(end)};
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
    return Error{ErrorCode::kUnsupported, "etcd command: a change of users needs a newer version"};
  }
  ChangeAuth change{.kind = static_cast<ChangeAuth::Kind>(kind),
                    .permission = static_cast<Permission::Kind>(permission)};
  for (std::string_view* text : {&change.name, &change.text, &change.keys.key, &change.keys.end}) {
    *text = in.String();
  }
  return change;
}

Result<TxnError> Run(const ChangeAuth& change, RowStore& rows, StoreState& state) {
  return Changer(change, rows, state).Run();
}

Result<AuthState> ReadAuth(const RowReader& rows) {
  AuthState state;
  const std::string users = UserRow({});
  const std::string roles = RoleRow({});
  std::string end = AuthRowName({});
  ++end.back();
  FIRN_TRY(rows.Scan(
      {.from = AuthRowName({}), .to = end},
      [&](std::string_view name, std::string_view value) -> Result<bool> {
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

// Sorts the permissions by key and checks that they cover the range without a gap.
bool AuthState::Permits(const User& user, Permission::Kind kind, const KeyInterval& keys) const {
  if (user.HasRole(kRootName)) {
    return true;
  }
  std::vector<const Permission*> held;
  for (const std::string& name : user.roles) {
    const auto role = roles.find(name);
    if (role != roles.end()) {
      for (const Permission& permission : role->second.permissions) {
        if (permission.kind == kind || permission.kind == Permission::Kind::kBoth) {
          held.push_back(&permission);
        }
      }
    }
  }
  std::ranges::sort(held, {}, [](const Permission* permission) { return permission->key; });
  RangeEnd reached{.is_open = false, .key = std::string(keys.key)};
  const RangeEnd wanted = EndOf(keys.key, keys.end);
  bool has_begun = false;  // Even an empty range needs permission for its start key.
  for (const Permission* permission : held) {
    if (reached.is_open || permission->key > reached.key) {
      break;
    }
    if (RangeEnd end = EndOf(permission->key, permission->end); end > reached) {
      reached = std::move(end);
      has_begun = true;
    }
  }
  return has_begun && reached >= wanted;
}

}  // namespace firn::etcd
