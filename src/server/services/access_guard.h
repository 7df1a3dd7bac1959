// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a call may go on, before its handler runs: awaits users and roles that are as
// recent as the rule demands (access_rules.h), identifies the caller, checks the request, and logs
// and counts what is refused. Costs one load while users are disabled. Thread-safe.
#pragma once

#include <google/protobuf/message.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "replica/replica.h"
#include "rpc/support/log.h"
#include "rpc/support/worker_pool.h"
#include "rpc/wire_format.h"
#include "server/http/node_report.h"
#include "server/services/access_control.h"
#include "server/services/access_rules.h"
#include "server/services/call_context.h"
#include "server/services/cluster_level.h"
#include "server/services/node_key.h"
#include "server/services/rpc_counts.h"

namespace firn::server {

// --- Access log.
//
// The log of who was refused, who logged in and who changed users and roles: one line for each,
// with user, client address, method and reason, and counters for the metrics page. Lines never
// contain a password, a token, a key or a value. Thread-safe.

// Reasons that the metrics page lists from the start. Callers may name others: a reason is a
// constant of the program, never text from a client.
namespace refusal_reason {
inline constexpr std::string_view kNoIdentity = "no_identity";
inline constexpr std::string_view kInvalidToken = "invalid_token";
inline constexpr std::string_view kInvalidProof = "invalid_proof";  // Of a node.
inline constexpr std::string_view kPermissionDenied = "permission_denied";
inline constexpr std::string_view kOverloaded = "overloaded";
inline constexpr std::string_view kTooManyFailedLogins = "too_many_failed_logins";
}  // namespace refusal_reason

class AccessLog {
 public:
  // Takes a line as FormatEvent makes it.
  using Sink = std::function<void(LogLevel level, const std::string& line)>;
  // Per second and kind of line. The others are counted, and one line tells their number.
  static constexpr std::uint64_t kLinesPerSecond = 20;

  explicit AccessLog(const Clock& clock)
      : AccessLog(clock, [](LogLevel level, const std::string& line) { Log(level, line); }) {}
  AccessLog(const Clock& clock, Sink sink);

  // An empty user has not said who it is.
  void NoteRefusal(Method method, const std::string& user, const std::string& address,
                   std::string_view reason) FIRN_EXCLUDES(mutex_);
  void NoteLogin(const std::string& user, const std::string& address, bool succeeded)
      FIRN_EXCLUDES(mutex_);
  // A change of users or roles that is committed. `what` names the user or role that it is about.
  void NoteChange(Method method, const std::string& user, const std::string& address,
                  const std::string& what) FIRN_EXCLUDES(mutex_);

  // Reports what was left out more than a second ago. To be called every second or so.
  void ReportOmitted() FIRN_EXCLUDES(mutex_);

  AccessCounters counters() const FIRN_EXCLUDES(mutex_);

 private:
  enum class Kind : std::uint8_t { kRefusal, kFailedLogin, kLogin, kChange };
  static constexpr std::size_t kKindCount = 4;
  struct Line {
    LogLevel level = LogLevel::kInfo;
    std::string text;
  };
  // One second of lines of one kind.
  struct Window {
    std::chrono::nanoseconds began{0};
    std::uint64_t written = 0;
    std::uint64_t omitted = 0;
  };

  static std::string_view EventOf(Kind kind);
  static LogLevel LevelOf(Kind kind);
  void Write(Kind kind, std::initializer_list<LogField> fields) FIRN_EXCLUDES(mutex_);
  void EndWindow(Kind kind, std::vector<Line>& lines) FIRN_REQUIRES(mutex_);

  const Clock& clock_;
  const Sink sink_;
  mutable Mutex mutex_;
  std::array<Window, kKindCount> windows_ FIRN_GUARDED_BY(mutex_);
  AccessCounters counters_ FIRN_GUARDED_BY(mutex_);
};

// --- Access guard.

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

// --- Guarded stream.
//
// Passes the requests of a stream to its handler, in their order, each once the caller was found to
// be permitted to make it. Thread-safe.

// Answers the requests of a stream by an outbox. One call at a time, from several threads.
class StreamHandler {
 public:
  virtual ~StreamHandler() = default;
  virtual void Receive(const google::protobuf::Message& request, const Access& access) = 0;
  // False: the stream ends with this status.
  virtual bool ReceiveRefused(const RpcStatus&) { return false; }
  // The client says no more, but listens.
  virtual void ReceiveEnd() {}
  // The client is gone. Nothing is called after it.
  virtual void Leave() {}
  // Any time, any thread.
  virtual void HasRoomAgain() {}
};

class GuardedStream final : public RequestListener,
                            public TaskRunner,
                            public std::enable_shared_from_this<GuardedStream> {
 public:
  struct Setup {
    const AccessGuard& guard;
    WorkerPool& workers;
    Method method;
    Credentials credentials;
    std::shared_ptr<Outbox> outbox;
    std::shared_ptr<StreamHandler> handler;
  };
  explicit GuardedStream(Setup setup) : setup_(std::move(setup)) {}

  void Receive(const google::protobuf::Message& request) override FIRN_EXCLUDES(mutex_);
  void ReceiveEnd() override FIRN_EXCLUDES(mutex_);
  void Leave() override FIRN_EXCLUDES(mutex_);
  void HasRoomAgain() override { setup_.handler->HasRoomAgain(); }
  void Post(std::function<void()> task) override { setup_.workers.Post(std::move(task)); }

 private:
  // Requests that wait for the one before; a client that sends more is ended.
  static constexpr std::size_t kWaitingMax = 1'000;

  void CheckFirst() FIRN_EXCLUDES(mutex_);
  bool PassFirst(const AccessGuard::Verdict& verdict) FIRN_EXCLUDES(mutex_);

  const Setup setup_;
  Mutex mutex_;
  // The first is being checked.
  std::deque<std::unique_ptr<google::protobuf::Message>> waiting_ FIRN_GUARDED_BY(mutex_);
  bool has_ended_ FIRN_GUARDED_BY(mutex_) = false;
  bool has_left_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::server
