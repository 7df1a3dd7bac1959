// SPDX-License-Identifier: Apache-2.0
//
// etcd's Auth service: manages users and roles, and exchanges passwords for tokens. AccessControl
// enforces the permissions.
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/method_table.h"
#include "server/etcd/passwords.h"
#include "server/etcd/proto_conversion.h"

namespace firn::server {
namespace {

using Kind = etcd::ChangeAuth::Kind;

constexpr std::size_t kNonceBytes = 32;

Method MethodOf(Kind kind) {
  switch (kind) {
    case Kind::kEnable: return Method::kEtcdAuthEnable;
    case Kind::kDisable: return Method::kEtcdAuthDisable;
    case Kind::kAddUser: return Method::kEtcdUserAdd;
    case Kind::kDeleteUser: return Method::kEtcdUserDelete;
    case Kind::kChangePassword: return Method::kEtcdUserChangePassword;
    case Kind::kGrantRole: return Method::kEtcdUserGrantRole;
    case Kind::kRevokeRole: return Method::kEtcdUserRevokeRole;
    case Kind::kAddRole: return Method::kEtcdRoleAdd;
    case Kind::kDeleteRole: return Method::kEtcdRoleDelete;
    case Kind::kGrantPermission: return Method::kEtcdRoleGrantPermission;
    case Kind::kRevokePermission: return Method::kEtcdRoleRevokePermission;
  }
  return Method::kEtcdAuthStatus;
}

// The affected user or role, for the access log.
std::string SubjectOf(const etcd::ChangeAuth& change) {
  const bool names_role = change.kind == Kind::kGrantRole || change.kind == Kind::kRevokeRole;
  return std::string(change.name) + (names_role ? ": " + std::string(change.text) : "");
}

// `change` must point into the request or `storage`. `revision` is the auth revision at which it
// was authorized, by default the one at which the call was admitted.
template <typename Response>
// NOLINTNEXTLINE(readability-function-size): the last two parameters are optional.
void Change(EtcdNode& node, CallContext& call, const etcd::ChangeAuth& change, Response& response,
            const std::shared_ptr<const std::string>& storage = nullptr,
            std::optional<std::uint64_t> revision = std::nullopt) {
  Submit(node, call, change, revision.value_or(call.access().revision()),
         [&node, &call, &response, storage, method = MethodOf(change.kind),
          subject = SubjectOf(change)](const EtcdOutcome& outcome) {
           if (outcome.result.refusal == etcd::TxnError::kAuthChanged) {
             return call.Restart();
           }
           node.FillHeader(*response.mutable_header(), outcome.result.revision);
           if (outcome.status.ok()) {
             node.server.access_log.NoteChange(method, call.access().user(),
                                               call.GetCredentials().address, subject);
           }
           call.End(outcome.status);
         });
}

// Runs `task` on a password thread after a linearizable read, so users and roles are current.
void RunWhenFresh(EtcdNode& node, CallContext& call, PasswordWorkers::Task task) {
  node.server.replica.Read([&node, &call, task = std::move(task)](CommandStatus read) {
    call.Post([&node, &call, task, read] {
      read == CommandStatus::kDone ? node.passwords.Run(task) : call.End(EtcdStatusOf(read));
    });
  });
}

// As in etcd, a user added without a password never gets one, and changing to an empty password
// disables login until the next change.
std::string HashFor(const etcd::ChangeAuth& change, const etcd::AuthState& state) {
  if (change.kind == Kind::kChangePassword) {
    const auto user = state.users.find(change.name);
    if (user == state.users.end() || user->second.password_hash.empty()) {
      return {};
    }
    if (change.text.empty()) {
      return HashUnknownPassword();
    }
  }
  return HashPassword(std::string(change.text));
}

// `change.text` is the password. Users may change during hashing, so the caller is authorized again
// afterwards.
template <typename Response>
void ChangePassword(EtcdNode& node, CallContext& call, const etcd::ChangeAuth& change,
                    Response& response) {
  if (const std::string_view why = ValidatePassword(change.text); !why.empty()) {
    return call.End({RpcCode::kInvalidArgument, "etcdserver: " + std::string(why)});
  }
  RunWhenFresh(node, call, [&node, &call, change, &response](const RpcStatus& status) {
    const auto state = node.server.access.State();
    if (!status.ok() || !state) {
      return call.End(status.ok() ? EtcdStatusOf(state.error()) : status);
    }
    const auto hash = std::make_shared<const std::string>(HashFor(change, **state));
    const Result<Access> access = node.server.access.Identify(call.GetCredentials());
    if (!access || access->MayAdminister() != Access::Denial::kNone) {
      return call.Post([&call] { call.Restart(); });  // Reports the denial.
    }
    Change(node, call, {.kind = change.kind, .name = change.name, .text = *hash}, response, hash,
           access->revision());
  });
}

// --- Logging in.

// Runs on a password thread.
void LogIn(EtcdNode& node, CallContext& call, const etcdserverpb::AuthenticateRequest& request,
           etcdserverpb::AuthenticateResponse& response) {
  const auto state = node.server.access.State();
  if (!state) {
    return call.End(EtcdStatusOf(state.error()));
  }
  const std::string address = call.GetCredentials().address;
  const auto user = (*state)->users.find(request.name());
  const bool is_known = user != (*state)->users.end();
  const std::string hash = is_known ? user->second.password_hash : "";
  if (!CheckPassword(request.password(), hash)) {
    node.throttle.NoteFailure(request.name(), address);
    node.server.access_log.NoteLogin(request.name(), address, false);
    return call.End(is_known && hash.empty() ? kErrNoPasswordUser : kErrAuthFailed);
  }
  const Result<std::string> token = node.server.access.IssueToken(**state, request.name());
  if (!token) {
    const bool is_verify_only = token.error().code == ErrorCode::kUnsupported;
    return call.End(is_verify_only ? RpcStatus{RpcCode::kUnknown, token.error().context}
                                   : EtcdStatusOf(token.error()));
  }
  node.throttle.NoteSuccess(request.name(), address);
  node.server.access_log.NoteLogin(request.name(), address, true);
  node.FillHeader(*response.mutable_header());
  response.set_token(*token);
  call.End(RpcStatus{});
}

// Also runs on a password thread, so that the first failures of a burst throttle the rest.
void LogInWhenDue(EtcdNode& node, CallContext& call,
                  const etcdserverpb::AuthenticateRequest& request,
                  etcdserverpb::AuthenticateResponse& response) {
  const std::string address = call.GetCredentials().address;
  const std::optional<std::chrono::nanoseconds> delay =
      node.throttle.Reserve(request.name(), address);
  if (!delay) {
    node.server.access_log.NoteRefusal(Method::kEtcdAuthenticate, request.name(), address,
                                       refusal_reason::kTooManyFailedLogins);
    return call.End({RpcCode::kResourceExhausted,
                     "etcdserver: too many requests: logins from this address are throttled "
                     "after repeated failures; try again later"});
  }
  if (delay->count() == 0) {
    return LogIn(node, call, request, response);
  }
  node.passwords.RunAfter(*delay, [&node, &call, &request, &response](const RpcStatus& status) {
    status.ok() ? LogIn(node, call, request, response) : call.End(status);
  });
}

// Responds from a linearizable read of users and roles.
template <typename Response>
void ReadAuthAndEnd(EtcdNode& node, CallContext& call, Response& response,
                    const std::function<RpcStatus(const etcd::AuthState&)>& build) {
  ReadAndEnd(node, call, *response.mutable_header(), [&node, build] {
    const auto state = node.server.access.State();
    return state ? build(**state) : EtcdStatusOf(state.error());
  });
}

// A permission must cover one key or a non-empty range.
bool IsRange(std::string_view key, std::string_view end) {
  return !key.empty() && (end.empty() || end == etcd::kOpenEnd || key < end);
}

void AnswerAuthEnable(EtcdNode& node, CallContext& call, const etcdserverpb::AuthEnableRequest&,
                      etcdserverpb::AuthEnableResponse& response) {
  node.server.workers.Post([&node, &call, &response] {
    node.server.level.Raise();  // Signs even the first tokens, if all members support it.
    const auto nonce = std::make_shared<const std::string>(
        RandomBytes(kNonceBytes) + etcd::BigEndian(node.server.replica.etcd().state.auth_revision));
    Change(node, call, {.kind = Kind::kEnable, .text = *nonce}, response, nonce);
  });
}

void AnswerAuthDisable(EtcdNode& node, CallContext& call, const etcdserverpb::AuthDisableRequest&,
                       etcdserverpb::AuthDisableResponse& response) {
  Change(node, call, {.kind = Kind::kDisable}, response);
}

void AnswerAuthStatus(EtcdNode& node, CallContext& call, const etcdserverpb::AuthStatusRequest&,
                      etcdserverpb::AuthStatusResponse& response) {
  CatchUpIfPossible(node, call, [&node, &call, &response] {
    const etcd::StoreState state = node.server.replica.etcd().state;
    node.FillHeader(*response.mutable_header(), state.revision);
    response.set_enabled(state.auth_enabled);
    response.set_authrevision(state.auth_revision);
    call.End(RpcStatus{});
  });
}

void AnswerAuthenticate(EtcdNode& node, CallContext& call,
                        const etcdserverpb::AuthenticateRequest& request,
                        etcdserverpb::AuthenticateResponse& response) {
  RunWhenFresh(node, call, [&node, &call, &request, &response](const RpcStatus& status) {
    if (status.ok()) {
      return node.server.access.is_on() ? LogInWhenDue(node, call, request, response)
                                        : call.End(kErrAuthNotEnabled);
    }
    node.server.access_log.NoteRefusal(Method::kEtcdAuthenticate, request.name(),
                                       call.GetCredentials().address, refusal_reason::kOverloaded);
    call.End(status);
  });
}

// --- Users.

void AnswerUserAdd(EtcdNode& node, CallContext& call,
                   const etcdserverpb::AuthUserAddRequest& request,
                   etcdserverpb::AuthUserAddResponse& response) {
  if (request.name().empty()) {
    return call.End(kErrEmptyUser);
  }
  if (request.options().no_password()) {
    return Change(node, call, {.kind = Kind::kAddUser, .name = request.name()}, response);
  }
  ChangePassword(node, call,
                 {.kind = Kind::kAddUser, .name = request.name(), .text = request.password()},
                 response);
}

void AnswerUserChangePassword(EtcdNode& node, CallContext& call,
                              const etcdserverpb::AuthUserChangePasswordRequest& request,
                              etcdserverpb::AuthUserChangePasswordResponse& response) {
  ChangePassword(
      node, call,
      {.kind = Kind::kChangePassword, .name = request.name(), .text = request.password()},
      response);
}

void AnswerUserGet(EtcdNode& node, CallContext& call,
                   const etcdserverpb::AuthUserGetRequest& request,
                   etcdserverpb::AuthUserGetResponse& response) {
  ReadAuthAndEnd(node, call, response, [&request, &response](const etcd::AuthState& state) {
    const auto user = state.users.find(request.name());
    if (user == state.users.end()) {
      return StatusOf(etcd::TxnError::kUserNotFound);
    }
    response.mutable_roles()->Assign(user->second.roles.begin(), user->second.roles.end());
    return RpcStatus{};
  });
}

void AnswerUserList(EtcdNode& node, CallContext& call, const etcdserverpb::AuthUserListRequest&,
                    etcdserverpb::AuthUserListResponse& response) {
  ReadAuthAndEnd(node, call, response, [&response](const etcd::AuthState& state) {
    for (const auto& [name, user] : state.users) {
      response.add_users(name);
    }
    return RpcStatus{};
  });
}

void AnswerUserDelete(EtcdNode& node, CallContext& call,
                      const etcdserverpb::AuthUserDeleteRequest& request,
                      etcdserverpb::AuthUserDeleteResponse& response) {
  Change(node, call, {.kind = Kind::kDeleteUser, .name = request.name()}, response);
}

void AnswerUserGrantRole(EtcdNode& node, CallContext& call,
                         const etcdserverpb::AuthUserGrantRoleRequest& request,
                         etcdserverpb::AuthUserGrantRoleResponse& response) {
  Change(node, call, {.kind = Kind::kGrantRole, .name = request.user(), .text = request.role()},
         response);
}

void AnswerUserRevokeRole(EtcdNode& node, CallContext& call,
                          const etcdserverpb::AuthUserRevokeRoleRequest& request,
                          etcdserverpb::AuthUserRevokeRoleResponse& response) {
  Change(node, call, {.kind = Kind::kRevokeRole, .name = request.name(), .text = request.role()},
         response);
}

// --- Roles.

void AnswerRoleAdd(EtcdNode& node, CallContext& call,
                   const etcdserverpb::AuthRoleAddRequest& request,
                   etcdserverpb::AuthRoleAddResponse& response) {
  if (request.name().empty()) {
    return call.End(kErrEmptyRole);
  }
  Change(node, call, {.kind = Kind::kAddRole, .name = request.name()}, response);
}

void AnswerRoleGet(EtcdNode& node, CallContext& call,
                   const etcdserverpb::AuthRoleGetRequest& request,
                   etcdserverpb::AuthRoleGetResponse& response) {
  ReadAuthAndEnd(node, call, response, [&request, &response](const etcd::AuthState& state) {
    const auto role = state.roles.find(request.role());
    if (role == state.roles.end()) {
      return StatusOf(etcd::TxnError::kRoleNotFound);
    }
    if (request.role() == etcd::kRootName) {  // Root's permissions are implicit.
      FillPermission({etcd::Permission::Kind::kBoth, "", std::string(etcd::kOpenEnd)},
                     *response.add_perm());
      return RpcStatus{};
    }
    for (const etcd::Permission& permission : role->second.permissions) {
      FillPermission(permission, *response.add_perm());
    }
    return RpcStatus{};
  });
}

void AnswerRoleList(EtcdNode& node, CallContext& call, const etcdserverpb::AuthRoleListRequest&,
                    etcdserverpb::AuthRoleListResponse& response) {
  ReadAuthAndEnd(node, call, response, [&response](const etcd::AuthState& state) {
    for (const auto& [name, role] : state.roles) {
      response.add_roles(name);
    }
    return RpcStatus{};
  });
}

void AnswerRoleDelete(EtcdNode& node, CallContext& call,
                      const etcdserverpb::AuthRoleDeleteRequest& request,
                      etcdserverpb::AuthRoleDeleteResponse& response) {
  Change(node, call, {.kind = Kind::kDeleteRole, .name = request.role()}, response);
}

void AnswerRoleGrantPermission(EtcdNode& node, CallContext& call,
                               const etcdserverpb::AuthRoleGrantPermissionRequest& request,
                               etcdserverpb::AuthRoleGrantPermissionResponse& response) {
  const authpb::Permission& permission = request.perm();
  if (!request.has_perm() || !authpb::Permission::Type_IsValid(permission.permtype())) {
    return call.End(kErrNoPermissionGiven);
  }
  if (!IsRange(permission.key(), permission.range_end())) {
    return call.End(StatusOf(etcd::TxnError::kInvalidAuthChange));
  }
  Change(node, call,
         {.kind = Kind::kGrantPermission,
          .name = request.name(),
          .keys = {.key = permission.key(), .end = permission.range_end()},
          .permission = static_cast<etcd::Permission::Kind>(permission.permtype())},
         response);
}

void AnswerRoleRevokePermission(EtcdNode& node, CallContext& call,
                                const etcdserverpb::AuthRoleRevokePermissionRequest& request,
                                etcdserverpb::AuthRoleRevokePermissionResponse& response) {
  Change(node, call,
         {.kind = Kind::kRevokePermission,
          .name = request.role(),
          .keys = {.key = request.key(), .end = request.range_end()}},
         response);
}

}  // namespace

void RegisterAuthService(MethodTable& table) {
  using namespace etcdserverpb;
  table.Add<AuthEnableRequest, AuthEnableResponse>(Method::kEtcdAuthEnable, {"/auth/enable"},
                                                   AnswerAuthEnable);
  table.Add<AuthDisableRequest, AuthDisableResponse>(Method::kEtcdAuthDisable, {"/auth/disable"},
                                                     AnswerAuthDisable);
  table.Add<AuthStatusRequest, AuthStatusResponse>(Method::kEtcdAuthStatus, {"/auth/status"},
                                                   AnswerAuthStatus);
  table.Add<AuthenticateRequest, AuthenticateResponse>(Method::kEtcdAuthenticate,
                                                       {"/auth/authenticate"}, AnswerAuthenticate);
  table.Add<AuthUserAddRequest, AuthUserAddResponse>(Method::kEtcdUserAdd, {"/auth/user/add"},
                                                     AnswerUserAdd);
  table.Add<AuthUserGetRequest, AuthUserGetResponse>(Method::kEtcdUserGet, {"/auth/user/get"},
                                                     AnswerUserGet);
  table.Add<AuthUserListRequest, AuthUserListResponse>(Method::kEtcdUserList, {"/auth/user/list"},
                                                       AnswerUserList);
  table.Add<AuthUserDeleteRequest, AuthUserDeleteResponse>(Method::kEtcdUserDelete,
                                                           {"/auth/user/delete"}, AnswerUserDelete);
  table.Add<AuthUserChangePasswordRequest, AuthUserChangePasswordResponse>(
      Method::kEtcdUserChangePassword, {"/auth/user/changepw"}, AnswerUserChangePassword);
  table.Add<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse>(
      Method::kEtcdUserGrantRole, {"/auth/user/grant"}, AnswerUserGrantRole);
  table.Add<AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse>(
      Method::kEtcdUserRevokeRole, {"/auth/user/revoke"}, AnswerUserRevokeRole);
  table.Add<AuthRoleAddRequest, AuthRoleAddResponse>(Method::kEtcdRoleAdd, {"/auth/role/add"},
                                                     AnswerRoleAdd);
  table.Add<AuthRoleGetRequest, AuthRoleGetResponse>(Method::kEtcdRoleGet, {"/auth/role/get"},
                                                     AnswerRoleGet);
  table.Add<AuthRoleListRequest, AuthRoleListResponse>(Method::kEtcdRoleList, {"/auth/role/list"},
                                                       AnswerRoleList);
  table.Add<AuthRoleDeleteRequest, AuthRoleDeleteResponse>(Method::kEtcdRoleDelete,
                                                           {"/auth/role/delete"}, AnswerRoleDelete);
  table.Add<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse>(
      Method::kEtcdRoleGrantPermission, {"/auth/role/grant"}, AnswerRoleGrantPermission);
  table.Add<AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse>(
      Method::kEtcdRoleRevokePermission, {"/auth/role/revoke"}, AnswerRoleRevokePermission);
}

}  // namespace firn::server
