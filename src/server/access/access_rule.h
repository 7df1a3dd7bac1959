// SPDX-License-Identifier: Apache-2.0
//
// Who may call a method. Each row of the method table (server/service/method.h) has a rule, which
// holds for gRPC and JSON alike. AccessGuard applies it before the handler runs.
#pragma once

#include <google/protobuf/message.h>

#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "server/access/access.h"
#include "server/access/access_query.h"

namespace firn::server {

// How fresh the auth state must be for a check.
enum class AuthFreshness : std::uint8_t {
  kQuorum,  // No older than the call.
  // Like kQuorum while a leader is known, otherwise local. For calls that must work without a
  // quorum.
  kQuorumIfAny,
  // Like kQuorumIfAny, but after a moment the local state may admit the call. For renewals of
  // leases, which must not wait for a member whose disk is stuck.
  kQuorumIfPrompt,
  // Local. The command carries the auth revision into the log and is rejected if that has changed.
  kLog,
};

constexpr bool IsQuorumOptional(AuthFreshness freshness) {
  return freshness == AuthFreshness::kQuorumIfAny || freshness == AuthFreshness::kQuorumIfPrompt;
}

// Has no default, so that a method without a rule does not compile. The functions below make rules.
struct AccessRule {
  enum class Who : std::uint8_t {
    kEverybody,              // No login is needed.
    kUser,                   // Any authenticated user.
    kByRequest,              // `check` decides, from the request and the user's roles.
    kAdministrator,          // Users with the root role.
    kAdministratorOrMember,  // Also members, and holders of a node certificate.
  };

  constexpr AccessRule(Who callers, std::string_view requirement, AuthFreshness required)
      : who(callers), needs(requirement), freshness(required) {}

  Who who;
  std::string_view needs;  // Human-readable.
  AuthFreshness freshness;
  // Set for kByRequest only.
  Access::Denial (*check)(const AccessQuery& query,
                          const google::protobuf::Message& request) = nullptr;
  // Whether this request may use the local auth state regardless of `freshness`. Null means never.
  bool (*may_be_stale)(const google::protobuf::Message& request) = nullptr;
};

constexpr AccessRule Everybody() { return {AccessRule::Who::kEverybody, "", AuthFreshness::kLog}; }
constexpr AccessRule AnyUser() {
  return {AccessRule::Who::kUser, "a login", AuthFreshness::kQuorumIfAny};
}
constexpr AccessRule Administrator() {
  return {AccessRule::Who::kAdministrator, "the root role", AuthFreshness::kQuorumIfAny};
}
// For changes that carry the auth revision into the log.
constexpr AccessRule LoggedAdministrator() {
  return {AccessRule::Who::kAdministrator, "the root role", AuthFreshness::kLog};
}
constexpr AccessRule AdministratorOrMember() {
  return {AccessRule::Who::kAdministratorOrMember, "the root role or a member's signature",
          AuthFreshness::kQuorumIfAny};
}

template <typename Request>
Access::Denial RunTypedCheck(Access::Denial (*check)(const AccessQuery&, const Request&),
                             const AccessQuery& query, const google::protobuf::Message& request) {
  FIRN_CHECK(request.GetDescriptor() == Request::descriptor());
  return check(query, static_cast<const Request&>(request));
}

// `Check` is a function `Access::Denial(const AccessQuery&, const Request&)`.
template <auto Check>
constexpr AccessRule ByRequest(std::string_view needs,
                               AuthFreshness freshness = AuthFreshness::kQuorum) {
  AccessRule rule(AccessRule::Who::kByRequest, needs, freshness);
  rule.check = [](const AccessQuery& query, const google::protobuf::Message& request) {
    return RunTypedCheck(Check, query, request);
  };
  return rule;
}

constexpr AccessRule OrStale(AccessRule rule,
                             bool (*may_be_stale)(const google::protobuf::Message&)) {
  rule.may_be_stale = may_be_stale;
  return rule;
}

// Returns the name used in docs and tests, such as "by request".
constexpr std::string_view Name(AccessRule::Who who) {
  switch (who) {
    case AccessRule::Who::kEverybody: return "everybody";
    case AccessRule::Who::kUser: return "users";
    case AccessRule::Who::kByRequest: return "by request";
    case AccessRule::Who::kAdministrator: return "administrators";
    case AccessRule::Who::kAdministratorOrMember: return "administrators and members";
  }
  return "nobody";
}

}  // namespace firn::server
