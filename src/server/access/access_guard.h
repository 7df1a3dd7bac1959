// SPDX-License-Identifier: Apache-2.0
//
// Authorizes calls and stream requests before their handlers run. Waits until the auth state is as
// fresh as the rule requires (access_rules.h), identifies the caller, checks the request, and
// records denials in the access log. Costs one load while auth is disabled. Thread-safe.
#pragma once

#include <google/protobuf/message.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "net/worker_pool.h"
#include "replica/replica.h"
#include "server/access/access_control.h"
#include "server/access/access_log.h"
#include "server/member/cluster_level.h"
#include "server/service/call_context.h"
#include "server/service/rpc_counts.h"

namespace firn::server {

class AccessGuard {
 public:
  // The referenced objects must outlive the guard.
  struct Setup {
    Replica& replica;
    const AccessControl& control;
    const NodeProofs& proofs;
    WorkerPool& workers;
    const ClusterLevel& level;
    AccessLog& log;
    // These return the exact errors that etcd clients match on.
    RpcStatus (*etcd_status_of_denial)(Access::Denial);
    RpcStatus (*etcd_status_of_command)(CommandStatus);
  };
  explicit AccessGuard(const Setup& setup) : setup_(setup) {}

  bool is_on() const { return setup_.control.is_on(); }
  // Returns the local auth revision, or 0 if auth is disabled. Permissions must be rechecked when
  // it changes.
  std::uint64_t revision() const { return is_on() ? setup_.replica.etcd().state.auth_revision : 0; }

  // Runs `handler` if the call is authorized, and otherwise ends the call. Call it on the
  // CallContext's thread, where the handler also runs.
  void Run(Method method, CallContext& call, const google::protobuf::Message& request,
           std::function<void()> handler) const;

  struct Verdict {
    RpcStatus status;       // Not OK if the call is rejected.
    Access access{};        // The permissions that authorized it.
    bool is_fresh = false;  // The store has every write acknowledged before the call.
  };
  using Then = std::function<void(const Verdict&)>;
  struct Question {
    Method method;
    Credentials credentials;
    const google::protobuf::Message& request;  // Must live until the verdict.
    // Whether the auth state has changed since an earlier check passed.
    bool has_changed = false;
    // Whether this stream has passed an earlier check with auth enabled.
    bool is_admitted = false;
  };
  // Like Run, without a CallContext. Call it on the runner's thread, where `then` also runs.
  void Admit(Question question, TaskRunner& runner, Then then) const;

  // Checks against the local auth state. May block on disk I/O.
  Verdict DecideNow(const Question& question) const;
  RpcStatus CheckNow(const Question& question) const { return DecideNow(question).status; }

  struct Sender {
    Method method;
    Credentials credentials;
    bool is_admitted = false;  // As in Question.
  };
  // Decides whether a message above kAnonymousMessageBytesMax may be expanded, which takes a known
  // caller. The parsed request must still be authorized. Calls `then` at once or on a worker.
  void AdmitLargeMessage(Sender sender, std::function<void(const RpcStatus&)> then) const;

 private:
  friend class CallContext;
  struct Pending;

  void Ask(CallContext& call, bool has_changed) const;
  void Decide(const std::shared_ptr<const Pending>& pending, bool is_fresh) const;
  // Returns nullopt if deciding could block and `may_wait` is false.
  std::optional<Verdict> TryToDecide(const Question& question, bool may_wait) const;
  // Authenticates a node that requests a membership change.
  Verdict DecideByProof(const Question& question) const;
  bool IsKnown(const Sender& sender) const;
  RpcStatus CheckIdentity(const Sender& sender) const;
  Verdict Refuse(Method method, const Credentials& credentials, const Access& access,
                 Access::Denial denial) const;
  Verdict Refuse(const Question& question, CommandStatus status) const;

  const Setup setup_;
};

}  // namespace firn::server
