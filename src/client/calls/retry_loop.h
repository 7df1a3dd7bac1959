// SPDX-License-Identifier: Apache-2.0
//
// The client's retry loop. It sends a request, classifies the result (retry_policy.h), decides what
// follows (next_step.h), and retries until the call succeeds, fails permanently or times out. It
// works on method paths and bytes; client.h adds the message types.
//
// Thread-safe. It holds no lock while sending or running callbacks.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/random.h"
#include "base/write_id.h"
#include "client/calls/call_spec.h"
#include "client/calls/endpoints.h"
#include "client/calls/failure.h"
#include "client/calls/held_writes.h"
#include "client/calls/options.h"
#include "client/calls/routes.h"
#include "client/calls/sessions.h"
#include "client/calls/tokens.h"
#include "client/calls/transport.h"
#include "client/calls/unknown_writes.h"
#include "firn/write_outcome.h"

namespace firn::client {

class RetryLoop {
  class Call;

 public:
  // A response, and the node that it came from.
  struct Answer {
    std::string response;
    std::string endpoint;
  };
  using Done = std::function<void(Reply<Answer>)>;
  using Handle = std::weak_ptr<Call>;

  RetryLoop(ClientOptions options, Dependencies dependencies);
  // Calls Close.
  ~RetryLoop();
  RetryLoop(const RetryLoop&) = delete;
  RetryLoop& operator=(const RetryLoop&) = delete;

  // `done` is called exactly once and must be quick, because it runs on a transport thread.
  Handle Start(CallSpec spec, Done done) FIRN_EXCLUDES(mutex_);
  // Ends the call promptly, like an interrupt, unless it has ended. Its loop must still exist.
  static void Cancel(const Handle& handle);
  // Blocking version of Start.
  Reply<Answer> Await(CallSpec spec) FIRN_EXCLUDES(mutex_);
  // Fails all current and future calls with kClosed, and waits for their callbacks. Must not be
  // called from such a callback.
  void Close() FIRN_EXCLUDES(mutex_);
  // Interrupts the current and future calls that have `ends_at_drain`. Current writes first get up
  // to `grace` to finish. Returns the sessions of unpinned calls, for the caller to close. Those
  // with an unknown write are left open, because another process may ask for its outcome.
  std::vector<std::uint64_t> Drain(std::chrono::milliseconds grace) FIRN_EXCLUDES(mutex_);

  // Blocks until a fence has decided the write, which any client of this user may have sent.
  Reply<WriteOutcome> Settle(const WriteId& id, CallOptions options, InterruptCheck is_interrupted)
      FIRN_EXCLUDES(mutex_);
  // A call that fails adds its own write.
  UnknownWrites& unknown_writes() { return unknown_writes_; }

  // Ignores the routes of another cluster than the known one.
  void SetRoutes(const Routes& routes) FIRN_EXCLUDES(mutex_);
  // Starts to probe the addresses, to find the leader and the nearest member.
  void Survey() FIRN_EXCLUDES(mutex_);
  std::string reader() const FIRN_EXCLUDES(mutex_);  // Where the next read goes.
  bool is_at_leader() const
      FIRN_EXCLUDES(mutex_);  // No proxy or follower would see the next write.
  std::string leader() const FIRN_EXCLUDES(mutex_);         // Empty if unknown.
  std::uint64_t cluster_id() const { return cluster_id_; }  // 0 if unknown.
  bool has_one_member() const FIRN_EXCLUDES(mutex_);
  bool is_closing() const FIRN_EXCLUDES(mutex_);
  Transport& transport() const { return *deps_.transport; }
  Tokens::Token token() const { return tokens_.current(); }  // Null before a login.

 private:
  using EndpointsUpdate = std::function<Endpoints::Probes(Endpoints&, Endpoints::Time now)>;

  // Returns the id allocator for a node, or for the leader if `endpoint` is empty. A call pinned to
  // one node must not depend on another for its id.
  Sessions& SessionsAt(std::uint64_t cluster_id, const std::string& endpoint) FIRN_EXCLUDES(mutex_);
  void OpenSession(std::uint64_t cluster_id, const std::string& endpoint) FIRN_EXCLUDES(mutex_);
  void StartFence(const WriteId& id, const std::string& endpoint) FIRN_EXCLUDES(mutex_);
  // Passes on the end of a fence for one of this client's writes.
  void OnFenceEnded(const WriteId& id, const std::string& endpoint, Reply<Verdict> outcome)
      FIRN_EXCLUDES(mutex_);
  // Fails the calls that wait for an id, a token or a fence beyond their deadline. They share one
  // alarm.
  void ExpireQueuedCalls() FIRN_EXCLUDES(mutex_);
  // Close waits for tasks, which use the loop outside a call. A task ends by making sure that
  // ExpireQueuedCalls runs no later than `expiry`.
  void BeginTask() FIRN_EXCLUDES(mutex_);
  void EndTask(std::chrono::nanoseconds expiry) FIRN_EXCLUDES(mutex_);
  std::vector<std::shared_ptr<Call>> CallsInFlight() const FIRN_EXCLUDES(mutex_);
  // Runs `update` under the mutex, and then sends the probes that it returns. Each is a task.
  void UpdateEndpoints(const EndpointsUpdate& update) FIRN_EXCLUDES(mutex_);
  void OnProbeEnded(const std::string& address, const Attempt& attempt) FIRN_EXCLUDES(mutex_);
  // See OutgoingRequest::on_overdue.
  bool OnOverdue(bool is_shortcut, const std::string& address, std::chrono::nanoseconds waited)
      FIRN_EXCLUDES(mutex_);
  bool AllUnreachable(const std::string& endpoint) const FIRN_EXCLUDES(mutex_);
  std::shared_ptr<Call> NewCall(CallSpec spec, Done done) FIRN_EXCLUDES(mutex_);
  void OnCallFinished(const Call& call) FIRN_EXCLUDES(mutex_);

  const ClientOptions options_;
  const Dependencies deps_;
  Tokens tokens_;
  HeldWrites held_writes_;
  UnknownWrites unknown_writes_{std::bind_front(&RetryLoop::StartFence, this)};
  mutable Mutex mutex_;
  ConditionVariable call_ended_;
  bool is_closing_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_drained_ FIRN_GUARDED_BY(mutex_) = false;
  std::vector<Call*> calls_ FIRN_GUARDED_BY(mutex_);
  std::set<const Call*> draining_writes_ FIRN_GUARDED_BY(mutex_);
  ConditionVariable writes_drained_;
  int tasks_ FIRN_GUARDED_BY(mutex_) = 0;
  std::chrono::nanoseconds next_expiry_ FIRN_GUARDED_BY(mutex_) = std::chrono::nanoseconds::max();
  // These two change under the mutex.
  std::atomic<std::uint64_t> cluster_id_{0};
  std::atomic<std::uint64_t> origin_id_{0};
  bool has_one_member_ FIRN_GUARDED_BY(mutex_) = false;
  std::map<std::pair<std::uint64_t, std::string>, std::unique_ptr<Sessions>> sessions_
      FIRN_GUARDED_BY(mutex_);
  Endpoints endpoints_ FIRN_GUARDED_BY(mutex_);
  Random random_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::client
