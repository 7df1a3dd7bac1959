// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/auth_methods.h"

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "etcd/service/passwords.h"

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

// `change` must point into the request or `held`. `revision` is the auth revision at which it was
// authorized, by default the one at which the call was admitted.
template <typename Response>
// NOLINTNEXTLINE(readability-function-size): the last two parameters are optional.
void Change(EtcdNode& node, CallContext& exchange, const etcd::ChangeAuth& change,
            Response& response, const std::shared_ptr<const std::string>& held = nullptr,
            std::optional<std::uint64_t> revision = std::nullopt) {
  Submit(node, exchange, change, revision.value_or(exchange.access().revision()),
         [&node, &exchange, &response, held, method = MethodOf(change.kind),
          subject = SubjectOf(change)](const EtcdOutcome& outcome) {
           if (outcome.result.refusal == etcd::TxnError::kAuthChanged) {
             return exchange.Restart();
           }
           node.Fill(*response.mutable_header(), outcome.result.revision);
           if (outcome.status.ok()) {
             node.node.access_log.NoteChange(method, exchange.access().user(),
                                             exchange.GetCredentials().address, subject);
           }
           exchange.End(outcome.status);
         });
}

// Runs `task` on a password thread after a linearizable read, so users and roles are current.
void RunWhenFresh(EtcdNode& node, CallContext& exchange, PasswordWork::Task task) {
  node.node.replica.Read([&node, &exchange, task = std::move(task)](CommandStatus read) {
    exchange.Post([&node, &exchange, task, read] {
      read == CommandStatus::kDone ? node.passwords.Run(task) : exchange.End(EtcdStatusOf(read));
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
void ChangePassword(EtcdNode& node, CallContext& exchange, const etcd::ChangeAuth& change,
                    Response& response) {
  if (const std::string_view why = WhyUnusable(change.text); !why.empty()) {
    return exchange.End({RpcCode::kInvalidArgument, "etcdserver: " + std::string(why)});
  }
  RunWhenFresh(node, exchange, [&node, &exchange, change, &response](const RpcStatus& turn) {
    const auto state = node.node.access.State();
    if (!turn.ok() || !state) {
      return exchange.End(turn.ok() ? EtcdStatusOf(state.error()) : turn);
    }
    const auto hash = std::make_shared<const std::string>(HashFor(change, **state));
    const Result<Access> access = node.node.access.Identify(exchange.GetCredentials());
    if (!access || access->MayAdminister() != Access::Denial::kNone) {
      return exchange.Post([&exchange] { exchange.Restart(); });  // Reports the denial.
    }
    Change(node, exchange, {.kind = change.kind, .name = change.name, .text = *hash}, response,
           hash, access->revision());
  });
}

// --- Logging in.

// Runs on a password thread.
void LogIn(EtcdNode& node, CallContext& exchange, const etcdserverpb::AuthenticateRequest& request,
           etcdserverpb::AuthenticateResponse& response) {
  const auto state = node.node.access.State();
  if (!state) {
    return exchange.End(EtcdStatusOf(state.error()));
  }
  const std::string address = exchange.GetCredentials().address;
  const auto user = (*state)->users.find(request.name());
  const bool is_known = user != (*state)->users.end();
  const std::string hash = is_known ? user->second.password_hash : "";
  if (!IsPassword(request.password(), hash)) {
    node.throttle.NoteFailure(request.name(), address);
    node.node.access_log.NoteLogin(request.name(), address, false);
    return exchange.End(is_known && hash.empty() ? kErrNoPasswordUser : kErrAuthFailed);
  }
  const Result<std::string> token = node.node.access.IssueToken(**state, request.name());
  if (!token) {
    return exchange.End(EtcdStatusOf(token.error()));
  }
  node.node.access_log.NoteLogin(request.name(), address, true);
  node.Fill(*response.mutable_header());
  response.set_token(*token);
  exchange.End(RpcStatus{});
}

// Also runs on a password thread, so that the first failures of a burst throttle the rest.
void LogInWhenDue(EtcdNode& node, CallContext& exchange,
                  const etcdserverpb::AuthenticateRequest& request,
                  etcdserverpb::AuthenticateResponse& response) {
  const std::string address = exchange.GetCredentials().address;
  const std::optional<std::chrono::nanoseconds> delay =
      node.throttle.Reserve(request.name(), address);
  if (!delay) {
    node.node.access_log.NoteRefusal(Method::kEtcdAuthenticate, request.name(), address,
                                     refusal_reason::kTooManyFailedLogins);
    return exchange.End({RpcCode::kResourceExhausted,
                         "etcdserver: too many requests: logins from this address have failed, and "
                         "others of it wait already; try again later"});
  }
  if (delay->count() == 0) {
    return LogIn(node, exchange, request, response);
  }
  node.passwords.RunAfter(*delay, [&node, &exchange, &request, &response](const RpcStatus& turn) {
    turn.ok() ? LogIn(node, exchange, request, response) : exchange.End(turn);
  });
}

// Responds from a linearizable read of users and roles.
template <typename Response>
void Show(EtcdNode& node, CallContext& exchange, Response& response,
          const std::function<RpcStatus(const etcd::AuthState&)>& show) {
  ReadAndEnd(node, exchange, *response.mutable_header(), [&node, show] {
    const auto state = node.node.access.State();
    return state ? show(**state) : EtcdStatusOf(state.error());
  });
}

// A permission must cover one key or a non-empty range.
bool IsRange(std::string_view key, std::string_view end) {
  return !key.empty() && (end.empty() || end == etcd::kOpenEnd || key < end);
}

}  // namespace

void AnswerAuthEnable(EtcdNode& node, CallContext& exchange, const etcdserverpb::AuthEnableRequest&,
                      etcdserverpb::AuthEnableResponse& response) {
  node.node.workers.Post([&node, &exchange, &response] {
    node.node.level.Raise();  // Signs even the first tokens, if all members support it.
    const auto nonce = std::make_shared<const std::string>(RandomBytes(kNonceBytes));
    Change(node, exchange, {.kind = Kind::kEnable, .text = *nonce}, response, nonce);
  });
}

void AnswerAuthDisable(EtcdNode& node, CallContext& exchange,
                       const etcdserverpb::AuthDisableRequest&,
                       etcdserverpb::AuthDisableResponse& response) {
  Change(node, exchange, {.kind = Kind::kDisable}, response);
}

void AnswerAuthStatus(EtcdNode& node, CallContext& exchange, const etcdserverpb::AuthStatusRequest&,
                      etcdserverpb::AuthStatusResponse& response) {
  const etcd::StoreState state = node.node.replica.etcd().state;
  node.Fill(*response.mutable_header(), state.revision);
  response.set_enabled(state.auth_enabled);
  response.set_authrevision(state.auth_revision);
  exchange.End(RpcStatus{});
}

void AnswerAuthenticate(EtcdNode& node, CallContext& exchange,
                        const etcdserverpb::AuthenticateRequest& request,
                        etcdserverpb::AuthenticateResponse& response) {
  RunWhenFresh(node, exchange, [&node, &exchange, &request, &response](const RpcStatus& turn) {
    if (turn.ok()) {
      return node.node.access.is_on() ? LogInWhenDue(node, exchange, request, response)
                                      : exchange.End(kErrAuthNotEnabled);
    }
    node.node.access_log.NoteRefusal(Method::kEtcdAuthenticate, request.name(),
                                     exchange.GetCredentials().address,
                                     refusal_reason::kOverloaded);
    exchange.End(turn);
  });
}

// --- Users.

void AnswerUserAdd(EtcdNode& node, CallContext& exchange,
                   const etcdserverpb::AuthUserAddRequest& request,
                   etcdserverpb::AuthUserAddResponse& response) {
  if (request.name().empty()) {
    return exchange.End(kErrEmptyUser);
  }
  if (request.options().no_password()) {
    return Change(node, exchange, {.kind = Kind::kAddUser, .name = request.name()}, response);
  }
  ChangePassword(node, exchange,
                 {.kind = Kind::kAddUser, .name = request.name(), .text = request.password()},
                 response);
}

void AnswerUserChangePassword(EtcdNode& node, CallContext& exchange,
                              const etcdserverpb::AuthUserChangePasswordRequest& request,
                              etcdserverpb::AuthUserChangePasswordResponse& response) {
  ChangePassword(
      node, exchange,
      {.kind = Kind::kChangePassword, .name = request.name(), .text = request.password()},
      response);
}

void AnswerUserGet(EtcdNode& node, CallContext& exchange,
                   const etcdserverpb::AuthUserGetRequest& request,
                   etcdserverpb::AuthUserGetResponse& response) {
  Show(node, exchange, response, [&request, &response](const etcd::AuthState& state) {
    const auto user = state.users.find(request.name());
    if (user == state.users.end()) {
      return StatusOf(etcd::TxnError::kUserNotFound);
    }
    response.mutable_roles()->Assign(user->second.roles.begin(), user->second.roles.end());
    return RpcStatus{};
  });
}

void AnswerUserList(EtcdNode& node, CallContext& exchange, const etcdserverpb::AuthUserListRequest&,
                    etcdserverpb::AuthUserListResponse& response) {
  Show(node, exchange, response, [&response](const etcd::AuthState& state) {
    for (const auto& [name, user] : state.users) {
      response.add_users(name);
    }
    return RpcStatus{};
  });
}

void AnswerUserDelete(EtcdNode& node, CallContext& exchange,
                      const etcdserverpb::AuthUserDeleteRequest& request,
                      etcdserverpb::AuthUserDeleteResponse& response) {
  Change(node, exchange, {.kind = Kind::kDeleteUser, .name = request.name()}, response);
}

void AnswerUserGrantRole(EtcdNode& node, CallContext& exchange,
                         const etcdserverpb::AuthUserGrantRoleRequest& request,
                         etcdserverpb::AuthUserGrantRoleResponse& response) {
  Change(node, exchange, {.kind = Kind::kGrantRole, .name = request.user(), .text = request.role()},
         response);
}

void AnswerUserRevokeRole(EtcdNode& node, CallContext& exchange,
                          const etcdserverpb::AuthUserRevokeRoleRequest& request,
                          etcdserverpb::AuthUserRevokeRoleResponse& response) {
  Change(node, exchange,
         {.kind = Kind::kRevokeRole, .name = request.name(), .text = request.role()}, response);
}

// --- Roles.

void AnswerRoleAdd(EtcdNode& node, CallContext& exchange,
                   const etcdserverpb::AuthRoleAddRequest& request,
                   etcdserverpb::AuthRoleAddResponse& response) {
  if (request.name().empty()) {
    return exchange.End(kErrEmptyRole);
  }
  Change(node, exchange, {.kind = Kind::kAddRole, .name = request.name()}, response);
}

void AnswerRoleGet(EtcdNode& node, CallContext& exchange,
                   const etcdserverpb::AuthRoleGetRequest& request,
                   etcdserverpb::AuthRoleGetResponse& response) {
  Show(node, exchange, response, [&request, &response](const etcd::AuthState& state) {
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

void AnswerRoleList(EtcdNode& node, CallContext& exchange, const etcdserverpb::AuthRoleListRequest&,
                    etcdserverpb::AuthRoleListResponse& response) {
  Show(node, exchange, response, [&response](const etcd::AuthState& state) {
    for (const auto& [name, role] : state.roles) {
      response.add_roles(name);
    }
    return RpcStatus{};
  });
}

void AnswerRoleDelete(EtcdNode& node, CallContext& exchange,
                      const etcdserverpb::AuthRoleDeleteRequest& request,
                      etcdserverpb::AuthRoleDeleteResponse& response) {
  Change(node, exchange, {.kind = Kind::kDeleteRole, .name = request.role()}, response);
}

void AnswerRoleGrantPermission(EtcdNode& node, CallContext& exchange,
                               const etcdserverpb::AuthRoleGrantPermissionRequest& request,
                               etcdserverpb::AuthRoleGrantPermissionResponse& response) {
  const authpb::Permission& permission = request.perm();
  if (!request.has_perm() || !authpb::Permission::Type_IsValid(permission.permtype())) {
    return exchange.End(kErrNoPermissionGiven);
  }
  if (!IsRange(permission.key(), permission.range_end())) {
    return exchange.End(StatusOf(etcd::TxnError::kInvalidAuthChange));
  }
  Change(node, exchange,
         {.kind = Kind::kGrantPermission,
          .name = request.name(),
          .keys = {.key = permission.key(), .end = permission.range_end()},
          .permission = static_cast<etcd::Permission::Kind>(permission.permtype())},
         response);
}

void AnswerRoleRevokePermission(EtcdNode& node, CallContext& exchange,
                                const etcdserverpb::AuthRoleRevokePermissionRequest& request,
                                etcdserverpb::AuthRoleRevokePermissionResponse& response) {
  Change(node, exchange,
         {.kind = Kind::kRevokePermission,
          .name = request.role(),
          .keys = {.key = request.key(), .end = request.range_end()}},
         response);
}

}  // namespace firn::server
