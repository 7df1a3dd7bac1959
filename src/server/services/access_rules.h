// SPDX-License-Identifier: Apache-2.0
//
// Who may call what, once users are enabled: one rule for each method of every service, on every
// port, over gRPC and JSON alike. A method without a rule does not compile. AccessGuard applies the
// rules before any handler runs.
#pragma once

#include <google/protobuf/message.h>

#include <cstdint>
#include <span>
#include <string>

#include "etcd/auth.h"
#include "etcd/rpc.pb.h"
#include "server/services/access_control.h"
#include "server/services/rpc_counts.h"

namespace firn::server {

// What a rule asks about the caller and the store.
class AccessQuery {
 public:
  // Without an engine nothing is read, and `needs_store` tells whether something should have been.
  AccessQuery(const Access& access, const Engine* engine) : access_(access), engine_(engine) {}

  bool needs_store() const { return needs_store_; }
  const Access& access() const { return access_; }
  Access::Denial MayRead(const etcd::KeyInterval& keys) const {
    return access_.May(etcd::Permission::Kind::kRead, keys);
  }
  Access::Denial MayWrite(const etcd::KeyInterval& keys) const {
    return access_.May(etcd::Permission::Kind::kWrite, keys);
  }
  // Of all keys that are attached to a lease.
  Access::Denial MayUseLease(std::int64_t lease, etcd::Permission::Kind kind) const;
  // Of those of every lease.
  Access::Denial MayReadAllLeases() const;

 private:
  const Access& access_;
  const Engine* const engine_;
  mutable bool needs_store_ = false;
};

struct AccessRule {
  enum class Who : std::uint8_t {
    kEverybody,      // No login is needed.
    kUser,           // Whoever is logged in.
    kByRequest,      // Users whose roles permit what the request asks for, which `check` decides.
    kAdministrator,  // Users with the role root.
    kAdministratorOrMember,  // And nodes of the cluster, or with a certificate for one.
  };
  // How recent the users and roles must be against which a call is checked.
  enum class Freshness : std::uint8_t {
    kQuorum,  // No older than the call.
    // The same while a leader is known, else as this member knows them: for what has to work on a
    // member without a quorum.
    kQuorumIfAny,
    // As this member knows them: the call carries their revision into the log, where it is refused
    // if they have changed.
    kLog,
  };

  Method method;
  Who who;
  std::string_view needs;  // For people.
  Freshness freshness = Freshness::kQuorumIfAny;
  // Of kByRequest.
  Access::Denial (*check)(const AccessQuery& query,
                          const google::protobuf::Message& request) = nullptr;
  // Whether this request may be checked against users and roles as this member knows them, whatever
  // `freshness` says; null: never.
  bool (*may_be_stale)(const google::protobuf::Message& request) = nullptr;
};

// Whether a transaction writes nothing, and whether its reads may be stale.
bool IsReadOnly(const etcdserverpb::TxnRequest& request);
bool IsSerializable(const etcdserverpb::TxnRequest& request);

const AccessRule& RuleOf(Method method);
std::span<const AccessRule> AccessRules();
// "keys", as the documentation and tests show it.
std::string_view Name(AccessRule::Who who);

}  // namespace firn::server
