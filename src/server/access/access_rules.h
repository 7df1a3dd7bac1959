// SPDX-License-Identifier: Apache-2.0
//
// Authorization rules: one for each method of every service, shared by all ports and by gRPC and
// JSON. A missing rule is a compile error. While auth is enabled, AccessGuard applies the rules
// before any handler runs.
#pragma once

#include <google/protobuf/message.h>

#include <cstdint>
#include <span>
#include <string>

#include "etcd/auth.h"
#include "etcd/rpc.pb.h"
#include "server/access/access.h"
#include "server/service/rpc_counts.h"

namespace firn::server {

// A rule's view of the caller and the store.
class AccessQuery {
 public:
  // If `engine` is null, reads are skipped and needs_store() reports whether any was needed.
  AccessQuery(const Access& access, const Engine* engine) : access_(access), engine_(engine) {}

  bool needs_store() const { return needs_store_; }
  const Access& access() const { return access_; }
  Access::Denial MayRead(const etcd::KeyInterval& keys) const {
    return access_.May(etcd::Permission::Kind::kRead, keys);
  }
  Access::Denial MayWrite(const etcd::KeyInterval& keys) const {
    return access_.May(etcd::Permission::Kind::kWrite, keys);
  }
  // Checks every key attached to the lease.
  Access::Denial MayUseLease(std::int64_t lease, etcd::Permission::Kind kind) const;
  // Checks the keys of every lease.
  Access::Denial MayReadAllLeases() const;

 private:
  const Access& access_;
  const Engine* const engine_;
  mutable bool needs_store_ = false;
};

struct AccessRule {
  enum class Who : std::uint8_t {
    kEverybody,              // No login is needed.
    kUser,                   // Any authenticated user.
    kByRequest,              // `check` decides, from the request and the user's roles.
    kAdministrator,          // Users with the root role.
    kAdministratorOrMember,  // Also members, and holders of a node certificate.
  };
  // How fresh the auth state must be for the check.
  enum class Freshness : std::uint8_t {
    kQuorum,  // No older than the call.
    // Like kQuorum while a leader is known, otherwise local. For calls that must work without a
    // quorum.
    kQuorumIfAny,
    // Local. The command carries the auth revision into the log and is rejected if that has
    // changed.
    kLog,
  };

  Method method;
  Who who;
  std::string_view needs;  // Human-readable.
  Freshness freshness = Freshness::kQuorumIfAny;
  // Set for kByRequest only.
  Access::Denial (*check)(const AccessQuery& query,
                          const google::protobuf::Message& request) = nullptr;
  // Whether this request may use the local auth state regardless of `freshness`. Null means never.
  bool (*may_be_stale)(const google::protobuf::Message& request) = nullptr;
};

// Whether a transaction writes nothing, and whether its reads may be stale.
bool IsReadOnly(const etcdserverpb::TxnRequest& request);
bool IsSerializable(const etcdserverpb::TxnRequest& request);

const AccessRule& RuleOf(Method method);
std::span<const AccessRule> AccessRules();
// Returns the name used in docs and tests, such as "by request".
std::string_view Name(AccessRule::Who who);

}  // namespace firn::server
