// SPDX-License-Identifier: Apache-2.0
//
// `firn user` manages users.
#include <unistd.h>

#include <cstdio>
#include <string>

#include "base/check.h"
#include "base/text/ascii.h"
#include "cli/commands/commands.h"
#include "cli/store/etcd_command.h"
#include "etcd/rpc.pb.h"

namespace firn::cli {

namespace {

namespace pb = etcdserverpb;

Result<std::string> ReadNewPassword(const ClientContext& context, const std::string& user) {
  std::FILE* in = context.streams.in;
  FIRN_TRY_ASSIGN(const std::string typed, ReadPassword("New password for " + user, in));
  const bool is_terminal = ::isatty(::fileno(in)) != 0;
  if (is_terminal) {
    if (typed.find('\x03') != std::string::npos) {  // Ctrl-C sends no signal at the prompt.
      return Error{ErrorCode::kInvalidArgument, "interrupted"};
    }
    FIRN_TRY_ASSIGN(const std::string repeated, ReadPassword("Repeat the password", in));
    if (repeated != typed) {
      return Error{ErrorCode::kInvalidArgument, "the passwords differ"};
    }
  }
  std::string password(text::TrimRight(typed, "\r"));
  if (password.empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 "the password is empty; add a user who has only a certificate with --no-password"};
  }
  if (!is_terminal && HasStraySpace(password)) {
    return Error{ErrorCode::kInvalidArgument,
                 "the password starts or ends with a space; remove the space, or type the password "
                 "on a terminal if you mean it"};
  }
  return password;
}

void AddUserAdd(const ClientRoot& parent) {
  const EtcdCommand command(
      parent, "add", "Add a user; the password is read from standard input",
      "  firn user add ann\n"
      "  firn user add ann < password.txt\n"
      "  firn user add app --no-password\n\n"
      "A password has at most 72 bytes and no zero byte. Firn stores its bcrypt hash.\n");
  const auto& name = command.Required("NAME", "User name");
  const bool& has_no_password =
      command.Flag("--no-password", "The user logs in only with a certificate, now and later");
  command.RunConnected([&](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
    pb::AuthUserAddRequest request;
    request.set_name(name);
    request.mutable_options()->set_no_password(has_no_password);
    if (!has_no_password) {
      FIRN_TRY_ASSIGN(*request.mutable_password(), ReadNewPassword(context, name));
    }
    FIRN_TRY(etcd.Write<pb::AuthUserAddResponse>("/etcdserverpb.Auth/UserAdd", request));
    if (has_no_password && name == "root" && context.client_options.tls.certificate.empty()) {
      context.Warn("root can log in only with a client certificate; try one before 'auth enable'");
    }
    return PrintAuthChange(context, "user " + name + " added");
  });
}

void AddUserList(const ClientRoot& parent) {
  EtcdCommand(parent, "list", "List the users", "  firn user list\n")
      .RunConnected([](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
        FIRN_TRY_ASSIGN(const auto response,
                        etcd.Read<pb::AuthUserListResponse>("/etcdserverpb.Auth/UserList",
                                                            pb::AuthUserListRequest()));
        return PrintNames(context, "users", {response.users().begin(), response.users().end()});
      });
}

void AddUserShow(const ClientRoot& parent) {
  const EtcdCommand command(parent, "show", "List a user's roles", "  firn user show ann\n");
  const auto& name = command.Required("NAME", "User name");
  command.RunConnected([&](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
    pb::AuthUserGetRequest request;
    request.set_name(name);
    FIRN_TRY_ASSIGN(const auto response,
                    etcd.Read<pb::AuthUserGetResponse>("/etcdserverpb.Auth/UserGet", request));
    return PrintNames(context, "roles", {response.roles().begin(), response.roles().end()});
  });
}

void AddUserPasswd(const ClientRoot& parent) {
  const EtcdCommand command(parent, "passwd", "Change a password, which ends the user's tokens",
                            "  firn user passwd ann\n\n"
                            "A user who was added with --no-password never gets a password.\n");
  const auto& name = command.Required("NAME", "User name");
  command.RunConnected([&](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
    pb::AuthUserChangePasswordRequest request;
    request.set_name(name);
    FIRN_TRY_ASSIGN(*request.mutable_password(), ReadNewPassword(context, name));
    FIRN_TRY(etcd.Write<pb::AuthUserChangePasswordResponse>("/etcdserverpb.Auth/UserChangePassword",
                                                            request));
    return PrintAuthChange(context, "password of " + name + " changed");
  });
}

void AddUserGrant(const ClientRoot& parent) {
  const EtcdCommand command(parent, "grant", "Give a user a role", "  firn user grant ann app\n");
  const auto& name = command.Required("NAME", "User name");
  const auto& role =
      command.Required("ROLE", "Role name; 'root' is built in and allows everything");
  command.RunConnected([&](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
    pb::AuthUserGrantRoleRequest request;
    request.set_user(name);
    request.set_role(role);
    FIRN_TRY(
        etcd.Write<pb::AuthUserGrantRoleResponse>("/etcdserverpb.Auth/UserGrantRole", request));
    return PrintAuthChange(context, "user " + name + " has the role " + role);
  });
}

void AddUserRevoke(const ClientRoot& parent) {
  const EtcdCommand command(parent, "revoke", "Take a role from a user",
                            "  firn user revoke ann app\n");
  const auto& name = command.Required("NAME", "User name");
  const auto& role = command.Required("ROLE", "Role name");
  command.RunConnected([&](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
    pb::AuthUserRevokeRoleRequest request;
    request.set_name(name);
    request.set_role(role);
    FIRN_TRY(
        etcd.Write<pb::AuthUserRevokeRoleResponse>("/etcdserverpb.Auth/UserRevokeRole", request));
    return PrintAuthChange(context, "user " + name + " no longer has the role " + role);
  });
}

void AddUserRemove(const ClientRoot& parent) {
  const EtcdCommand command(parent, "remove", "Remove a user", "  firn user remove ann\n");
  const auto& name = command.Required("NAME", "User name");
  command.RunConnected([&](const ClientContext& context, EtcdConnection& etcd) -> Outcome {
    pb::AuthUserDeleteRequest request;
    request.set_name(name);
    FIRN_TRY(etcd.Write<pb::AuthUserDeleteResponse>("/etcdserverpb.Auth/UserDelete", request));
    return PrintAuthChange(context, "user " + name + " removed");
  });
}

}  // namespace

void AddUserCommand(const ClientRoot& root) {
  const Command user = root.firn.Add("user", "Manage users", R"(Examples:
  firn user add ann; firn user grant ann app
  firn user list

Both APIs share users and roles. The node must run with --etcd-listen. Once authentication is
enabled, changes need the root role.)");
  for (const auto add : {AddUserAdd, AddUserList, AddUserShow, AddUserPasswd, AddUserGrant,
                         AddUserRevoke, AddUserRemove}) {
    add({user, root.environment});
  }
}

}  // namespace firn::cli
