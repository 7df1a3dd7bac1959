// SPDX-License-Identifier: Apache-2.0
//
// Authorizes calls and stream requests before their handlers run. Waits until the auth state is as
// fresh as the rule requires (access_rule.h), identifies the caller, checks the request, and
// records denials in the access log. While auth is disabled, it admits trusted callers at once
// (credentials.h), and refuses all others except nodes that sign their requests. Thread-safe.
#pragma once

#include <google/protobuf/message.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "env/owned_lane.h"
#include "replica/replica.h"
#include "rpc/rpc_status.h"
#include "server/access/access_control.h"
#include "server/access/access_log.h"
#include "server/access/access_rule.h"
#include "server/access/task_runner.h"

namespace firn::server {

class StatusWatch;

struct GuardedMethod {
  std::string_view name;  // "etcdserverpb.KV/Range"
  AccessRule rule;
};

struct Verdict {
  rpc::RpcStatus status{};  // Not OK if the call is rejected.
  Access access{};          // The permissions that authorized it.
  bool is_fresh = false;    // The store has every write acknowledged before the call.
};

class AccessGuard {
 public:
  // The referenced objects must outlive the guard.
  struct Setup {
    Replica& replica;
    const AccessControl& control;
    const cluster::NodeProofs& proofs;
    OwnedLane& workers;
    StatusWatch& status_watch;
    AccessLog& log;
  };
  // What differs between the APIs, each of which has a guard of its own.
  struct Dialect {
    rpc::RpcStatus (*status_of_denial)(const GuardedMethod&, const Access&, Access::Denial);
    rpc::RpcStatus (*status_of_failed_read)(CommandStatus, const Replica&);
    rpc::RpcStatus (*status_of_store_error)(const Error&);
  };
  AccessGuard(const Setup& setup, const Dialect& dialect) : setup_(setup), dialect_(dialect) {}

  // Runs the checks that may block.
  OwnedLane& workers() const { return setup_.workers; }
  bool is_on() const { return setup_.control.is_on(); }
  // Returns the local auth revision, or 0 if auth is disabled. Permissions must be rechecked when
  // it changes.
  std::uint64_t revision() const { return is_on() ? setup_.replica.etcd().state.auth_revision : 0; }

  using Then = std::function<void(const Verdict&)>;
  struct Question {
    const GuardedMethod& method;
    Credentials credentials;
    const google::protobuf::Message& request;  // Must live until the verdict.
    // Whether the auth state has changed since an earlier check passed.
    bool has_changed = false;
    // Whether this stream has passed an earlier check with auth enabled.
    bool is_admitted = false;
    // Whether the store is known to have every write acknowledged before the call.
    bool is_fresh = false;
  };
  // Passes the verdict to `then`. Call it on the runner's thread, where `then` also runs.
  void Admit(Question question, TaskRunner& runner, Then then) const;

  // Checks against the local auth state. May block on disk I/O.
  Verdict DecideNow(const Question& question) const;
  // Logs a refusal. A handler calls it if the permission that it needs depends on the store.
  Verdict Refuse(const GuardedMethod& method, const Credentials& credentials, const Access& access,
                 Access::Denial denial) const;

  struct Sender {
    const GuardedMethod& method;
    Credentials credentials;
    bool is_admitted = false;  // As in Question.
  };
  // Decides whether a message above kAnonymousMessageBytesMax may be expanded, which takes a known
  // caller. The parsed request must still be authorized. Calls `then` at once or on a worker.
  void AdmitLargeMessage(Sender sender, std::function<void(const rpc::RpcStatus&)> then) const;

 private:
  struct Pending;

  void DecideAfterRead(const std::shared_ptr<const Pending>& pending) const;
  void DecideAfterPromptRead(const std::shared_ptr<const Pending>& pending) const;
  void AdmitLocallyOrRead(const std::shared_ptr<const Pending>& pending) const;
  void Decide(const std::shared_ptr<const Pending>& pending, bool is_fresh) const;
  // Returns nullopt if deciding could block and `may_wait` is false.
  std::optional<Verdict> TryToDecide(const Question& question, bool may_wait) const;
  // Authenticates a node that requests a membership change.
  Verdict DecideByProof(const Question& question) const;
  bool IsKnown(const Sender& sender) const;
  rpc::RpcStatus CheckIdentity(const Sender& sender) const;

  const Setup setup_;
  const Dialect dialect_;
};

}  // namespace firn::server
