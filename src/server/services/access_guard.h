// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a call may go on, before its handler runs: awaits users and roles that are as
// recent as the rule demands (access_rules.h), identifies the caller, checks the request, and logs
// and counts what is refused. Costs one load while users are disabled. Thread-safe.
#pragma once

#include <google/protobuf/message.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "replica/replica.h"
#include "rpc/support/worker_pool.h"
#include "rpc/wire_format.h"
#include "server/services/access_control.h"
#include "server/services/access_log.h"
#include "server/services/access_rules.h"
#include "server/services/cluster_level.h"
#include "server/services/exchange.h"
#include "server/services/node_proof.h"

namespace firn::server {

class AccessGuard {
 public:
  // All outlive the guard.
  struct Setup {
    Replica& replica;
    const AccessControl& control;
    const NodeProofs& proofs;
    WorkerPool& workers;
    const ClusterLevel& level;
    AccessLog& log;
    // Errors as clients of etcd compare them.
    RpcStatus (*etcd_status_of_denial)(Access::Denial);
    RpcStatus (*etcd_status_of_command)(CommandStatus);
  };
  explicit AccessGuard(const Setup& setup) : setup_(setup) {}

  bool is_on() const { return setup_.control.is_on(); }
  // Of users and roles, as this member knows them; 0: they are disabled. What was permitted at one
  // revision has to be checked again at the next.
  std::uint64_t revision() const { return is_on() ? setup_.replica.etcd().state.auth_revision : 0; }

  // Runs `handler` once the call is permitted, or ends the exchange. To be called in the exchange's
  // thread, where the handler runs too.
  void Run(Method method, CallContext& exchange, const google::protobuf::Message& request,
           std::function<void()> handler) const;

  struct Verdict {
    RpcStatus status;       // Not OK: why the call is refused.
    Access access{};        // At which it is permitted.
    bool is_fresh = false;  // The store holds all that was acknowledged before the call.
  };
  using Then = std::function<void(const Verdict&)>;
  struct Question {
    Method method;
    Credentials credentials;
    const google::protobuf::Message& request;  // Lives until the answer.
    // Something has changed since this was found to be permitted.
    bool has_changed = false;
  };
  // The same for what is no exchange: tells `then` in the runner's thread, from which it is called.
  void Admit(Question question, TaskRunner& runner, Then then) const;

  // By the users and roles as this member knows them. May wait for the disk.
  RpcStatus CheckNow(const Question& question) const;

 private:
  friend class CallContext;
  struct Pending;

  void Ask(CallContext& exchange, bool has_changed) const;
  void Begin(const std::shared_ptr<const Pending>& pending) const;
  void Decide(const std::shared_ptr<const Pending>& pending, bool is_fresh) const;
  // Nothing: it takes a thread that may wait.
  std::optional<Verdict> TryToDecide(const Question& question, bool may_wait) const;
  // Of a node that asks for a change of members.
  Verdict DecideByProof(const Question& question) const;
  Verdict Refuse(const Question& question, const std::string& user, Access::Denial denial) const;
  Verdict Refuse(const Question& question, CommandStatus status) const;

  const Setup setup_;
};

}  // namespace firn::server
