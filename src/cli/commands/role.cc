// SPDX-License-Identifier: Apache-2.0
//
// `firn role` manages roles and their permissions.
#include <algorithm>
#include <array>
#include <string>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/common/json_output.h"
#include "cli/common/prefix_end.h"
#include "cli/store/etcd_command.h"
#include "etcd/rpc.pb.h"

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

// The flags that name the keys of a permission.
class PermissionFlags {
 public:
  explicit PermissionFlags(const Command& command)
      : command_(command),
        prefix_(command.Option("--prefix", "The keys with this prefix")),
        key_(command.Option("--key", "This key")),
        end_(command.Option("--end", "With --key: the range from there to this key (exclusive)")),
        is_all_(command.Flag("--all", "All keys")) {}

  Result<authpb::Permission> Read(const ClientContext& context) const {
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

 private:
  const Command command_;
  const std::string& prefix_;
  const std::string& key_;
  const std::string& end_;
  const bool& is_all_;
};

// Names the keys by the flags that grant or revoke them.
std::string DescribeKeys(const ClientContext& context, const authpb::Permission& permission,
                         JsonObject& json) {
  const std::string& end = permission.range_end();
  if (permission.key() == ZeroKey() && end == ZeroKey()) {
    json.Add("all", true);
    return "--all";
  }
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
      text += access + " " + DescribeKeys(context, permission, json) + "\n";
      permissions.Append(json);
    }
    return context.PrintResult({{"permissions", permissions}}, text);
  });
}

void AddRoleGrant(const ClientRoot& parent) {
  const EtcdCommand command(parent, "grant", "Let a role read or write keys, in both APIs",
                            "  firn role grant app readwrite --prefix app/\n"
                            "  firn role grant auditor read --all\n");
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
