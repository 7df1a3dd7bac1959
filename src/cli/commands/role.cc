// SPDX-License-Identifier: Apache-2.0
//
// `firn role` manages roles and their permissions.
#include <algorithm>
#include <array>
#include <optional>
#include <string>

#include "base/check.h"
#include "base/printable.h"
#include "cli/commands/commands.h"
#include "cli/common/json_output.h"
#include "cli/common/prefix_end.h"
#include "cli/store/etcd_command.h"
#include "etcd/keyspace_grant.h"
#include "etcd/rpc.pb.h"
#include "format/keyspace.h"

namespace firn::cli {

namespace {

namespace pb = etcdserverpb;

// In the order of authpb::Permission::Type.
constexpr std::array<const char*, 3> kPermissionNames = {"read", "write", "readwrite"};

// etcd's first key, and also its open end.
std::string ZeroKey() { return {'\0'}; }

std::string RangeEndOfPrefix(const std::string& prefix) {
  const std::string end = PrefixEnd(prefix);
  return end.empty() ? ZeroKey() : end;
}

authpb::Permission PermissionOf(const std::string& key, const std::string& end) {
  authpb::Permission permission;
  permission.set_key(key);
  permission.set_range_end(end);
  return permission;
}

// The flags that name the keys of a permission.
class PermissionFlags {
 public:
  explicit PermissionFlags(const Command& command)
      : command_(command),
        prefix_(command.Option("--prefix", "The keys with this prefix")),
        key_(command.Option("--key", "This key")),
        end_(command.Option("--end", "With --key: the range from there to this key (exclusive)")),
        is_all_(command.Flag("--all", "All keys")),
        keyspace_(
            command.Option("--keyspace", "In this keyspace: all of it, unless keys are given")),
        is_all_keyspaces_(command.Flag("--all-keyspaces", "All keys of all named keyspaces")) {}

  Result<authpb::Permission> Read(const ClientContext& context) const {
    if (!is_all_keyspaces_) {
      return command_.Has("--keyspace") ? ReadInKeyspace(context) : ReadKeys(context);
    }
    if (HasKeys() || is_all_ || command_.Has("--keyspace")) {
      return Error{
          ErrorCode::kInvalidArgument,
          "--all-keyspaces takes no keys and no --keyspace: name those in another command"};
    }
    return PermissionOf(std::string(kKeyspaceMark), std::string(kKeyspacesEnd));
  }

 private:
  bool HasKeys() const {
    return command_.Has("--prefix") || command_.Has("--key") || command_.Has("--end");
  }

  Result<authpb::Permission> ReadInKeyspace(const ClientContext& context) const {
    if (keyspace_.empty()) {
      return Error{ErrorCode::kInvalidArgument,
                   "--keyspace is empty: omit it for the default keyspace"};
    }
    FIRN_TRY_ASSIGN(const authpb::Permission keys,
                    HasKeys() ? ReadKeys(context) : PermissionOf("", ZeroKey()));
    std::string end = keys.range_end();
    if (!end.empty()) {
      end = end == ZeroKey() ? etcd::GrantEndOf(keyspace_) : etcd::GrantKeyOf(keyspace_, end);
    }
    return PermissionOf(etcd::GrantKeyOf(keyspace_, keys.key()), end);
  }

  Result<authpb::Permission> ReadKeys(const ClientContext& context) const {
    const bool is_prefix = command_.Has("--prefix");
    FIRN_TRY_ASSIGN(const std::string key, context.Decode(is_prefix ? prefix_ : key_));
    if (int{is_prefix} + int{command_.Has("--key")} + int{is_all_} != 1 ||
        (key.empty() && !is_all_) || (command_.Has("--end") && !command_.Has("--key"))) {
      return Error{ErrorCode::kInvalidArgument,
                   "specify one of a non-empty --prefix, a non-empty --key, and --all"};
    }
    authpb::Permission permission;
    permission.set_key(is_all_ ? ZeroKey() : key);
    FIRN_TRY_ASSIGN(*permission.mutable_range_end(),
                    is_all_ || is_prefix ? RangeEndOfPrefix(key) : context.Decode(end_));
    return permission;
  }

  const Command command_;
  const std::string& prefix_;
  const std::string& key_;
  const std::string& end_;
  const bool& is_all_;
  const std::string& keyspace_;
  const bool& is_all_keyspaces_;
};

std::string DescribeKeys(const ClientContext& context, const authpb::Permission& permission,
                         JsonObject& json) {
  const std::string& end = permission.range_end();
  const auto add = [&](const std::string& name, const std::string& bytes) {
    AddBytes(json, name, bytes, context.notation);
    return "--" + name + " " + context.Encode(bytes);
  };
  if (end == RangeEndOfPrefix(permission.key())) {
    return add("prefix", permission.key());
  }
  const std::string first = add("key", permission.key());
  return end.empty() ? first : first + " " + add("end", end);
}

// Names the keys by the flags that grant or revoke them.
std::string DescribePermission(const ClientContext& context, const authpb::Permission& permission,
                               JsonObject& json) {
  const std::string& key = permission.key();
  const std::string& end = permission.range_end();
  if (key == ZeroKey() && end == ZeroKey()) {
    json.Add("all", true);
    return "--all";
  }
  if (key == kKeyspaceMark && end == kKeyspacesEnd) {
    json.Add("all_keyspaces", true);
    return "--all-keyspaces";
  }
  const std::optional<std::string> name = etcd::KeyspaceOfGrant(key);
  const std::string first = etcd::GrantKeyOf(name.value_or(""), "");
  const bool is_open = name && end == etcd::GrantEndOf(*name);
  if (!name || (!is_open && (key == first || (!end.empty() && !end.starts_with(first))))) {
    return DescribeKeys(context, permission, json);
  }
  AddBytes(json, "keyspace", *name, context.notation);
  std::string text = "--keyspace " + Printable(*name);
  if (key != first) {
    const std::string inner_end = is_open ? ZeroKey() : end.substr(end.empty() ? 0 : first.size());
    text += " " + DescribeKeys(context, PermissionOf(key.substr(first.size()), inner_end), json);
  }
  return text;
}

void AddRoleAdd(const ClientRoot& parent) {
  const EtcdCommand command(parent, "add", "Add a role without permissions",
                            "  firn role add app\n");
  const auto& name = command.Required("NAME", "Role name");
  command.RunConnected([&](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
    pb::AuthRoleAddRequest request;
    request.set_name(name);
    FIRN_TRY(etcd.Write<pb::AuthRoleAddResponse>("/etcdserverpb.Auth/RoleAdd", request));
    return PrintAuthChange(context, "role " + name + " added");
  });
}

void AddRoleList(const ClientRoot& parent) {
  EtcdCommand(parent, "list", "List the roles", "  firn role list\n")
      .RunConnected([](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
        FIRN_TRY_ASSIGN(const auto response,
                        etcd.Read<pb::AuthRoleListResponse>("/etcdserverpb.Auth/RoleList",
                                                            pb::AuthRoleListRequest()));
        return PrintNames(context, "roles", {response.roles().begin(), response.roles().end()});
      });
}

void AddRoleShow(const ClientRoot& parent) {
  const EtcdCommand command(parent, "show", "List a role's permissions", "  firn role show app\n");
  const auto& name = command.Required("NAME", "Role name");
  command.RunConnected([&](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
    pb::AuthRoleGetRequest request;
    request.set_role(name);
    FIRN_TRY_ASSIGN(const auto response,
                    etcd.Read<pb::AuthRoleGetResponse>("/etcdserverpb.Auth/RoleGet", request));
    JsonArray permissions;
    std::string text;
    for (const authpb::Permission& permission : response.perm()) {
      const auto type = static_cast<std::size_t>(permission.permtype());
      const std::string access = type < kPermissionNames.size() ? kPermissionNames[type] : "none";
      JsonObject json{{"access", access}};
      text += access + " " + DescribePermission(context, permission, json) + "\n";
      permissions.Append(json);
    }
    return context.PrintResult({{"permissions", permissions}}, text);
  });
}

void AddRoleGrant(const ClientRoot& parent) {
  const EtcdCommand command(
      parent, "grant", "Let a role read or write keys, in both APIs",
      "  firn role grant app readwrite --prefix app/\n"
      "  firn role grant auditor read --all\n"
      "  firn role grant app readwrite --keyspace sessions\n\n"
      "A grant without a keyspace, even one for all keys, covers no named keyspace. A grant on\n"
      "keyspaces covers no other key, and the keyspaces need not exist yet. A user can open and\n"
      "list each keyspace on which it has any grant. To create, configure or drop a keyspace,\n"
      "the user needs write access to all of it. etcd's tools show these grants as ranges that\n"
      "start with ff f1 52 4e a7 3c 9b e4.\n");
  const auto& name = command.Required("NAME", "Role name");
  const auto& access = command.Required("ACCESS", "read, write or readwrite");
  const PermissionFlags keys(command);
  command.RunConnected([&, keys](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
    const auto* type = std::ranges::find(kPermissionNames, access);
    if (type == kPermissionNames.end()) {
      return Error{ErrorCode::kInvalidArgument, "ACCESS must be read, write or readwrite"};
    }
    pb::AuthRoleGrantPermissionRequest request;
    request.set_name(name);
    FIRN_TRY_ASSIGN(*request.mutable_perm(), keys.Read(context));
    request.mutable_perm()->set_permtype(
        static_cast<authpb::Permission::Type>(type - kPermissionNames.begin()));
    FIRN_TRY(etcd.Write<pb::AuthRoleGrantPermissionResponse>(
        "/etcdserverpb.Auth/RoleGrantPermission", request));
    return PrintAuthChange(context, "permission granted to role " + name);
  });
}

void AddRoleRevoke(const ClientRoot& parent) {
  const EtcdCommand command(parent, "revoke", "Take back a permission, named as it was granted",
                            "  firn role revoke app --prefix app/\n");
  const auto& name = command.Required("NAME", "Role name");
  const PermissionFlags keys(command);
  command.RunConnected([&, keys](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
    FIRN_TRY_ASSIGN(const authpb::Permission permission, keys.Read(context));
    pb::AuthRoleRevokePermissionRequest request;
    request.set_role(name);
    request.set_key(permission.key());
    request.set_range_end(permission.range_end());
    FIRN_TRY(etcd.Write<pb::AuthRoleRevokePermissionResponse>(
        "/etcdserverpb.Auth/RoleRevokePermission", request));
    return PrintAuthChange(context, "permission revoked from role " + name);
  });
}

void AddRoleRemove(const ClientRoot& parent) {
  const EtcdCommand command(parent, "remove", "Remove a role, also from its users",
                            "  firn role remove app\n");
  const auto& name = command.Required("NAME", "Role name");
  command.RunConnected([&](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
    pb::AuthRoleDeleteRequest request;
    request.set_role(name);
    FIRN_TRY(etcd.Write<pb::AuthRoleDeleteResponse>("/etcdserverpb.Auth/RoleDelete", request));
    return PrintAuthChange(context, "role " + name + " removed");
  });
}

}  // namespace

void AddRoleCommand(const ClientRoot& root) {
  const Command role = root.firn.Add("role", "Manage roles and their permissions", R"(Examples:
  firn role add app; firn role grant app readwrite --prefix app/
  firn role show app

Both APIs share users and roles. The node must run with --etcd-listen. Once authentication is
enabled, changes need the root role.)");
  for (const auto add :
       {AddRoleAdd, AddRoleList, AddRoleShow, AddRoleGrant, AddRoleRevoke, AddRoleRemove}) {
    add({role, root.environment});
  }
}

}  // namespace firn::cli
