// SPDX-License-Identifier: Apache-2.0
//
// Authorizes calls and stream requests before their handlers run. Waits until the auth state is as
// fresh as the rule requires (access_rules.h), identifies the caller, checks the request, and
// records denials in the access log. Costs one load while auth is disabled. Thread-safe.
#pragma once

#include <google/protobuf/message.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "net/log.h"
#include "net/worker_pool.h"
#include "replica/replica.h"
#include "server/access/access_control.h"
#include "server/access/access_rules.h"
#include "server/access/node_keys.h"
#include "server/member/cluster_level.h"
#include "server/service/call_context.h"
#include "server/service/rpc_counts.h"
#include "server/status/node_report.h"

namespace firn::server {

// --- Access log.
//
// Logs denials, logins and changes to users and roles, with the user, client address, method and
// reason, and keeps counters for the metrics page. Never logs a password, token, key or value.
// Thread-safe.

// The metrics page lists these from startup. Callers may pass other reasons, but only
// constants, never client input.
namespace refusal_reason {
inline constexpr std::string_view kNoIdentity = "no_identity";
inline constexpr std::string_view kInvalidToken = "invalid_token";
inline constexpr std::string_view kInvalidProof = "invalid_proof";
inline constexpr std::string_view kPermissionDenied = "permission_denied";
inline constexpr std::string_view kOverloaded = "overloaded";
inline constexpr std::string_view kTooManyFailedLogins = "too_many_failed_logins";
}  // namespace refusal_reason

class AccessLog {
 public:
  // Receives lines formatted by FormatEvent.
  using Sink = std::function<void(LogLevel level, const std::string& line)>;
  // Rate limit per kind of line. Excess lines are counted and summarized in one line.
  static constexpr std::uint64_t kLinesPerSecond = 20;

  explicit AccessLog(const Clock& clock)
      : AccessLog(clock, [](LogLevel level, const std::string& line) { Log(level, line); }) {}
  AccessLog(const Clock& clock, Sink sink);

  // `user` is empty for an unauthenticated caller.
  void NoteRefusal(Method method, const std::string& user, const std::string& address,
                   std::string_view reason) FIRN_EXCLUDES(mutex_);
  void NoteLogin(const std::string& user, const std::string& address, bool succeeded)
      FIRN_EXCLUDES(mutex_);
  // Logs a committed auth change. `what` names the affected user or role.
  void NoteChange(Method method, const std::string& user, const std::string& address,
                  const std::string& what) FIRN_EXCLUDES(mutex_);

  // Reports the lines suppressed in expired windows. Call about once a second.
  void ReportOmitted() FIRN_EXCLUDES(mutex_);

  AccessCounters counters() const FIRN_EXCLUDES(mutex_);

 private:
  enum Kind : std::uint8_t { kRefusal, kFailedLogin, kLogin, kChange };
  // A one-second rate limit window for one kind of line.
  struct Window {
    std::chrono::nanoseconds began{0};
    std::uint64_t lines = 0;  // Written or suppressed.
  };

  void Write(Kind kind, std::initializer_list<LogField> fields) FIRN_EXCLUDES(mutex_);
  void EndWindow(Kind kind) FIRN_EXCLUDES(mutex_);

  const Clock& clock_;
  const Sink sink_;
  mutable Mutex mutex_;
  std::array<Window, kChange + 1> windows_ FIRN_GUARDED_BY(mutex_);
  AccessCounters counters_ FIRN_GUARDED_BY(mutex_);
};

// --- Access guard.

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
