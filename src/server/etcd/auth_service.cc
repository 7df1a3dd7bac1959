// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/auth_service.h"

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "etcd/rpc.pb.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/login_session.h"
#include "server/etcd/passwords.h"
#include "server/etcd/proto_conversion.h"
#include "server/service/handlers.h"

namespace firn::server {
namespace {

using Denial = Access::Denial;

Denial AuthorizeUserGet(const AccessQuery& query, const etcdserverpb::AuthUserGetRequest& request) {
  return query.access().user() == request.name() ? query.access().IsKnown()
                                                 : query.access().MayAdminister();
}

Denial AuthorizeRoleGet(const AccessQuery& query, const etcdserverpb::AuthRoleGetRequest& request) {
  return query.access().HasRole(request.role()) ? Denial::kNone : query.access().MayAdminister();
}

using Kind = etcd::ChangeAuth::Kind;

constexpr std::size_t kNonceBytes = 32;

// The affected user or role, for the access log.
std::string SubjectOf(const etcd::ChangeAuth& change) {
  const bool names_role = change.kind == Kind::kGrantRole || change.kind == Kind::kRevokeRole;
  return std::string(change.name) + (names_role ? ": " + std::string(change.text) : "");
}

// `change` must point into the request or `storage`. `revision` is the auth revision at which it
// was authorized, by default the one at which the call was admitted.
template <typename Response>
// NOLINTNEXTLINE(readability-function-size): the last two parameters are optional.
void Change(EtcdAuthService& service, CallContext& call, const etcd::ChangeAuth& change,
            Response& response, const std::shared_ptr<const std::string>& storage = nullptr,
            std::optional<std::uint64_t> revision = std::nullopt) {
  service.node.Submit(
      call, change, revision.value_or(call.access().revision()),
      [&service, &call, &response, storage,
       subject = SubjectOf(change)](const EtcdOutcome& outcome) {
        if (outcome.result.error == etcd::TxnError::kAuthChanged) {
          return call.Restart();
        }
        service.node.FillHeader(*response.mutable_header(), outcome.result.revision);
        if (outcome.status.ok()) {
          service.access_log.NoteChange(call.method().row.name(), call.access().user(),
                                        call.GetCredentials().address, subject);
        }
        call.End(outcome.status);
      });
}

// Runs `task` on a password thread after a linearizable read, so users and roles are current.
void RunWhenFresh(EtcdAuthService& service, CallContext& call, PasswordWorkers::Task task) {
  service.replica.Read([&service, &call, task = std::move(task)](CommandStatus read) {
    call.Post([&service, &call, task, read] {
      read == CommandStatus::kDone ? service.passwords.Run(task) : call.End(EtcdStatusOf(read));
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
void ChangePassword(EtcdAuthService& service, CallContext& call, const etcd::ChangeAuth& change,
                    Response& response) {
  if (const std::string_view why = ValidatePassword(change.text); !why.empty()) {
    return call.End({rpc::RpcCode::kInvalidArgument, "etcdserver: " + std::string(why)});
  }
  RunWhenFresh(service, call, [&service, &call, change, &response](const rpc::RpcStatus& status) {
    const auto state = service.access.State();
    if (!status.ok() || !state) {
      return call.End(status.ok() ? EtcdStatusOf(state.error()) : status);
    }
    const auto hash = std::make_shared<const std::string>(HashFor(change, **state));
    const Result<Access> access = service.access.Identify(call.GetCredentials());
    if (!access || access->MayAdminister() != Access::Denial::kNone) {
      return call.Post([&call] { call.Restart(); });  // Reports the denial.
    }
    Change(service, call, {.kind = change.kind, .name = change.name, .text = *hash}, response, hash,
           access->revision());
  });
}

// Runs on a password thread.
void LogIn(EtcdAuthService& service, CallContext& call,
           const etcdserverpb::AuthenticateRequest& request,
           etcdserverpb::AuthenticateResponse& response) {
  // This is read first, so the log opens no session if users change after the state is read.
  const std::uint64_t auth_revision = service.replica.etcd().state.auth_revision;
  const auto state = service.access.State();
  if (!state) {
    return call.End(EtcdStatusOf(state.error()));
  }
  const std::string address = call.GetCredentials().address;
  const auto user = (*state)->users.find(request.name());
  const bool is_known = user != (*state)->users.end();
  const std::string hash = is_known ? user->second.password_hash : "";
  if (!CheckPassword(request.password(), hash)) {
    service.throttle.NoteFailure(request.name(), address);
    service.access_log.NoteLogin(request.name(), address, false);
    return call.End(is_known && hash.empty() ? kErrNoPasswordUser : kErrAuthFailed);
  }
  const Result<std::string> token = service.access.IssueToken(**state, request.name());
  if (!token) {
    const bool is_verify_only = token.error().code == ErrorCode::kUnsupported;
    return call.End(is_verify_only ? rpc::Refused(rpc::RpcCode::kUnknown, rpc::Cause::kLoginFailed,
                                                  token.error().context)
                                   : EtcdStatusOf(token.error()));
  }
  service.throttle.NoteSuccess(request.name(), address);
  service.access_log.NoteLogin(request.name(), address, true);
  service.node.FillHeader(*response.mutable_header());
  response.set_token(*token);
  EndLogin(service.replica, call, {.user = request.name(), .auth_revision = auth_revision});
}

// Also runs on a password thread, so that the first failures of a burst throttle the rest.
void LogInWhenDue(EtcdAuthService& service, CallContext& call,
                  const etcdserverpb::AuthenticateRequest& request,
                  etcdserverpb::AuthenticateResponse& response) {
  const std::string address = call.GetCredentials().address;
  const std::optional<std::chrono::nanoseconds> delay =
      service.throttle.Reserve(request.name(), address);
  if (!delay) {
    service.access_log.NoteRefusal(call.method().row.name(), request.name(), address,
                                   refusal_reason::kTooManyFailedLogins);
    return call.End(
        rpc::Refused(rpc::RpcCode::kResourceExhausted, CauseOf(Limit::kLoginDelay),
                     "etcdserver: too many requests: logins from this address are throttled "
                     "after repeated failures; try again later"));
  }
  if (delay->count() == 0) {
    return LogIn(service, call, request, response);
  }
  service.passwords.RunAfter(
      *delay, [&service, &call, &request, &response](const rpc::RpcStatus& status) {
        status.ok() ? LogIn(service, call, request, response) : call.End(status);
      });
}

// Responds from a linearizable read of users and roles.
template <typename Response>
void ReadAuthAndEnd(EtcdAuthService& service, CallContext& call, Response& response,
                    const std::function<rpc::RpcStatus(const etcd::AuthState&)>& build) {
  service.node.ReadAndEnd(call, *response.mutable_header(), [&service, build] {
    const auto state = service.access.State();
    return state ? build(**state) : EtcdStatusOf(state.error());
  });
}

// A permission must cover one key or a non-empty range.
bool IsRange(std::string_view key, std::string_view end) {
  return !key.empty() && (end.empty() || end == etcd::kOpenEnd || key < end);
}

void AnswerAuthEnable(EtcdAuthService& service, CallContext& call,
                      const etcdserverpb::AuthEnableRequest&,
                      etcdserverpb::AuthEnableResponse& response) {
  const auto nonce = std::make_shared<const std::string>(
      RandomBytes(kNonceBytes) + etcd::BigEndian(service.replica.etcd().state.auth_revision));
  Change(service, call, {.kind = Kind::kEnable, .text = *nonce}, response, nonce);
}

void AnswerAuthDisable(EtcdAuthService& service, CallContext& call,
                       const etcdserverpb::AuthDisableRequest&,
                       etcdserverpb::AuthDisableResponse& response) {
  Change(service, call, {.kind = Kind::kDisable}, response);
}

void AnswerAuthStatus(EtcdAuthService& service, CallContext& call,
                      const etcdserverpb::AuthStatusRequest&,
                      etcdserverpb::AuthStatusResponse& response) {
  service.node.CatchUpIfPossible(call, [&service, &call, &response] {
    const etcd::StoreState state = service.replica.etcd().state;
    service.node.FillHeader(*response.mutable_header(), state.revision);
    response.set_enabled(state.auth_enabled);
    response.set_authrevision(state.auth_revision);
    call.End(rpc::RpcStatus{});
  });
}

void AnswerAuthenticate(EtcdAuthService& service, CallContext& call,
                        const etcdserverpb::AuthenticateRequest& request,
                        etcdserverpb::AuthenticateResponse& response) {
  RunWhenFresh(service, call, [&service, &call, &request, &response](const rpc::RpcStatus& status) {
    if (status.ok()) {
      return service.access.is_on() ? LogInWhenDue(service, call, request, response)
                                    : call.End(kErrAuthNotEnabled);
    }
    service.access_log.NoteRefusal(call.method().row.name(), request.name(),
                                   call.GetCredentials().address, refusal_reason::kOverloaded);
    call.End(status);
  });
}

void AnswerUserAdd(EtcdAuthService& service, CallContext& call,
                   const etcdserverpb::AuthUserAddRequest& request,
                   etcdserverpb::AuthUserAddResponse& response) {
  if (request.name().empty()) {
    return call.End(kErrEmptyUser);
  }
  if (request.options().no_password()) {
    return Change(service, call, {.kind = Kind::kAddUser, .name = request.name()}, response);
  }
  ChangePassword(service, call,
                 {.kind = Kind::kAddUser, .name = request.name(), .text = request.password()},
                 response);
}

void AnswerUserChangePassword(EtcdAuthService& service, CallContext& call,
                              const etcdserverpb::AuthUserChangePasswordRequest& request,
                              etcdserverpb::AuthUserChangePasswordResponse& response) {
  ChangePassword(
      service, call,
      {.kind = Kind::kChangePassword, .name = request.name(), .text = request.password()},
      response);
}

void AnswerUserGet(EtcdAuthService& service, CallContext& call,
                   const etcdserverpb::AuthUserGetRequest& request,
                   etcdserverpb::AuthUserGetResponse& response) {
  ReadAuthAndEnd(service, call, response, [&request, &response](const etcd::AuthState& state) {
    const auto user = state.users.find(request.name());
    if (user == state.users.end()) {
      return StatusOf(etcd::TxnError::kUserNotFound);
    }
    response.mutable_roles()->Assign(user->second.roles.begin(), user->second.roles.end());
    return rpc::RpcStatus{};
  });
}

void AnswerUserList(EtcdAuthService& service, CallContext& call,
                    const etcdserverpb::AuthUserListRequest&,
                    etcdserverpb::AuthUserListResponse& response) {
  ReadAuthAndEnd(service, call, response, [&response](const etcd::AuthState& state) {
    for (const auto& [name, user] : state.users) {
      response.add_users(name);
    }
    return rpc::RpcStatus{};
  });
}

void AnswerUserDelete(EtcdAuthService& service, CallContext& call,
                      const etcdserverpb::AuthUserDeleteRequest& request,
                      etcdserverpb::AuthUserDeleteResponse& response) {
  Change(service, call, {.kind = Kind::kDeleteUser, .name = request.name()}, response);
}

void AnswerUserGrantRole(EtcdAuthService& service, CallContext& call,
                         const etcdserverpb::AuthUserGrantRoleRequest& request,
                         etcdserverpb::AuthUserGrantRoleResponse& response) {
  Change(service, call, {.kind = Kind::kGrantRole, .name = request.user(), .text = request.role()},
         response);
}

void AnswerUserRevokeRole(EtcdAuthService& service, CallContext& call,
                          const etcdserverpb::AuthUserRevokeRoleRequest& request,
                          etcdserverpb::AuthUserRevokeRoleResponse& response) {
  Change(service, call, {.kind = Kind::kRevokeRole, .name = request.name(), .text = request.role()},
         response);
}

void AnswerRoleAdd(EtcdAuthService& service, CallContext& call,
                   const etcdserverpb::AuthRoleAddRequest& request,
                   etcdserverpb::AuthRoleAddResponse& response) {
  if (request.name().empty()) {
    return call.End(kErrEmptyRole);
  }
  Change(service, call, {.kind = Kind::kAddRole, .name = request.name()}, response);
}

void AnswerRoleGet(EtcdAuthService& service, CallContext& call,
                   const etcdserverpb::AuthRoleGetRequest& request,
                   etcdserverpb::AuthRoleGetResponse& response) {
  ReadAuthAndEnd(service, call, response, [&request, &response](const etcd::AuthState& state) {
    const auto role = state.roles.find(request.role());
    if (role == state.roles.end()) {
      return StatusOf(etcd::TxnError::kRoleNotFound);
    }
    if (request.role() == etcd::kRootName) {  // Root's permissions are implicit.
      FillPermission({etcd::Permission::Kind::kBoth, "", std::string(etcd::kOpenEnd)},
                     *response.add_perm());
      return rpc::RpcStatus{};
    }
    for (const etcd::Permission& permission : role->second.permissions) {
      FillPermission(permission, *response.add_perm());
    }
    return rpc::RpcStatus{};
  });
}

void AnswerRoleList(EtcdAuthService& service, CallContext& call,
                    const etcdserverpb::AuthRoleListRequest&,
                    etcdserverpb::AuthRoleListResponse& response) {
  ReadAuthAndEnd(service, call, response, [&response](const etcd::AuthState& state) {
    for (const auto& [name, role] : state.roles) {
      response.add_roles(name);
    }
    return rpc::RpcStatus{};
  });
}

void AnswerRoleDelete(EtcdAuthService& service, CallContext& call,
                      const etcdserverpb::AuthRoleDeleteRequest& request,
                      etcdserverpb::AuthRoleDeleteResponse& response) {
  Change(service, call, {.kind = Kind::kDeleteRole, .name = request.role()}, response);
}

void AnswerRoleGrantPermission(EtcdAuthService& service, CallContext& call,
                               const etcdserverpb::AuthRoleGrantPermissionRequest& request,
                               etcdserverpb::AuthRoleGrantPermissionResponse& response) {
  const authpb::Permission& permission = request.perm();
  if (!request.has_perm() || !authpb::Permission::Type_IsValid(permission.permtype())) {
    return call.End(kErrNoPermissionGiven);
  }
  if (!IsRange(permission.key(), permission.range_end())) {
    return call.End(StatusOf(etcd::TxnError::kInvalidAuthChange));
  }
  Change(service, call,
         {.kind = Kind::kGrantPermission,
          .name = request.name(),
          .keys = {.key = permission.key(), .end = permission.range_end()},
          .permission = static_cast<etcd::Permission::Kind>(permission.permtype())},
         response);
}

void AnswerRoleRevokePermission(EtcdAuthService& service, CallContext& call,
                                const etcdserverpb::AuthRoleRevokePermissionRequest& request,
                                etcdserverpb::AuthRoleRevokePermissionResponse& response) {
  Change(service, call,
         {.kind = Kind::kRevokePermission,
          .name = request.role(),
          .keys = {.key = request.key(), .end = request.range_end()}},
         response);
}

}  // namespace

std::span<const Method> EtcdAuthService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/etcdserverpb.Auth/AuthEnable",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerAuthEnable>(),
       .json_paths = {"/auth/enable"}},
      {.path = "/etcdserverpb.Auth/AuthDisable",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerAuthDisable>(),
       .json_paths = {"/auth/disable"}},
      {.path = "/etcdserverpb.Auth/AuthStatus",
       .rule = Everybody(),  // An external token issuer needs the auth revision.
       .handler = Unary<AnswerAuthStatus>(),
       .json_paths = {"/auth/status"}},
      {.path = "/etcdserverpb.Auth/Authenticate",
       .rule = Everybody(),
       .handler = Unary<AnswerAuthenticate>(),
       .json_paths = {"/auth/authenticate"}},
      {.path = "/etcdserverpb.Auth/UserAdd",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerUserAdd>(),
       .json_paths = {"/auth/user/add"}},
      {.path = "/etcdserverpb.Auth/UserGet",
       .rule = ByRequest<AuthorizeUserGet>("that user's login or the root role"),
       .handler = Unary<AnswerUserGet>(),
       .json_paths = {"/auth/user/get"}},
      {.path = "/etcdserverpb.Auth/UserList",
       .rule = Administrator(),
       .handler = Unary<AnswerUserList>(),
       .json_paths = {"/auth/user/list"}},
      {.path = "/etcdserverpb.Auth/UserDelete",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerUserDelete>(),
       .json_paths = {"/auth/user/delete"}},
      {.path = "/etcdserverpb.Auth/UserChangePassword",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerUserChangePassword>(),
       .json_paths = {"/auth/user/changepw"}},
      {.path = "/etcdserverpb.Auth/UserGrantRole",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerUserGrantRole>(),
       .json_paths = {"/auth/user/grant"}},
      {.path = "/etcdserverpb.Auth/UserRevokeRole",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerUserRevokeRole>(),
       .json_paths = {"/auth/user/revoke"}},
      {.path = "/etcdserverpb.Auth/RoleAdd",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerRoleAdd>(),
       .json_paths = {"/auth/role/add"}},
      {.path = "/etcdserverpb.Auth/RoleGet",
       .rule = ByRequest<AuthorizeRoleGet>("that role or the root role"),
       .handler = Unary<AnswerRoleGet>(),
       .json_paths = {"/auth/role/get"}},
      {.path = "/etcdserverpb.Auth/RoleList",
       .rule = Administrator(),
       .handler = Unary<AnswerRoleList>(),
       .json_paths = {"/auth/role/list"}},
      {.path = "/etcdserverpb.Auth/RoleDelete",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerRoleDelete>(),
       .json_paths = {"/auth/role/delete"}},
      {.path = "/etcdserverpb.Auth/RoleGrantPermission",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerRoleGrantPermission>(),
       .json_paths = {"/auth/role/grant"}},
      {.path = "/etcdserverpb.Auth/RoleRevokePermission",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerRoleRevokePermission>(),
       .json_paths = {"/auth/role/revoke"}},
  };
  return kMethods;
}

}  // namespace firn::server
