// SPDX-License-Identifier: Apache-2.0
//
// One call of a RetryLoop. retry_call.cc starts, parks and ends it, and gets what it needs before
// it can be sent. retry_attempts.cc sends it, and carries out the decisions of next_step.h.
//
// A call is kept alive by its pending callback in Sessions, Tokens, HeldWrites, UnknownWrites,
// Transport or Alarms. Only one is outstanding at a time, so its members need no lock.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "client/calls/cluster_search.h"
#include "client/calls/last_error.h"
#include "client/calls/next_step.h"
#include "client/calls/retry_loop.h"

namespace firn::client {

class RetryLoop::Call : public std::enable_shared_from_this<Call> {
 public:
  static constexpr std::chrono::nanoseconds kNotQueued = std::chrono::nanoseconds::max();

  Call(RetryLoop& retry_loop, CallSpec&& spec, Done done);

  bool ends_at_drain() const { return spec_.ends_at_drain; }
  bool is_write() const { return spec_.method.retry != RetryPolicy::kAlways; }
  // Its position in `calls_`, which the loop's mutex guards.
  std::size_t index() const { return index_; }
  void set_index(std::size_t index) { index_ = index; }

  // Gets a token and a request id if they are missing, and sends an attempt.
  void Prepare();
  // Runs a call that has no callback.
  Reply<Answer> Await();
  // Ends the call promptly. Thread-safe.
  void Cancel();
  // Fails the call if it is queued beyond its deadline. Returns when to ask again. Thread-safe.
  std::chrono::nanoseconds ExpireIfQueued();

 private:
  using Milliseconds = std::chrono::milliseconds;

  std::chrono::nanoseconds Now() const { return retry_loop_.deps_.clock->Now(); }
  Milliseconds timeout() const {
    return spec_.options.timeout.count() > 0 ? spec_.options.timeout : retry_loop_.options_.timeout;
  }
  Milliseconds Remaining() const {
    return std::chrono::duration_cast<Milliseconds>(deadline_ - Now());
  }
  bool is_pinned() const { return !spec_.options.endpoint.empty(); }
  bool is_repeatable() const {
    return spec_.method.retry == RetryPolicy::kAlways ||
           spec_.method.retry == RetryPolicy::kRepeatable || tag_.session != 0;
  }
  Sessions& sessions() const { return retry_loop_.SessionsAt(cluster_id_, spec_.options.endpoint); }

  // retry_call.cc
  void Park();
  bool Unpark();
  void Queue(const std::function<bool()>& enqueue);
  void DeliverIfCancelled();
  bool FollowCluster();
  void AwaitUnknownWrites();
  void LogIn();
  void TakePlace();
  void TakeRequestId();
  void OnRequestId(const Reply<RequestTag>& tag);
  void OnPreparationFailed(const char* step, const Failure& failure);
  void Wait(Milliseconds least, bool awaits_leader);
  void TimeOut();
  Failure FailureOf(FailureKind kind, const std::string& context) const;
  void Fail(FailureKind kind, const std::string& context) { Finish(FailureOf(kind, context)); }
  void Finish(Reply<Answer>&& reply);
  void Deliver(Reply<Answer>&& reply);

  // retry_attempts.cc
  void Send();
  // Chooses the node. Returns whether there is another that the call has not tried.
  bool Route(OutgoingRequest& outgoing);
  bool IsWatched() const;
  void OnAttemptDone(Attempt&& attempt);
  void RecordAttempt(const Attempt& attempt);
  bool IsUnrelated(const Attempt& attempt) const;
  void SearchCluster(const Attempt& attempt);
  Diagnosis Review(const Attempt& attempt) const;
  FailureFacts FactsOf(const Attempt& attempt, const Diagnosis& diagnosis) const;
  // Updates what the call and the client know.
  void Learn(StepReason reason, const Attempt& attempt);
  void TakeStep(const NextStep& step);
  void KeepPlace();

  RetryLoop& retry_loop_;  // Outlives every call.
  const CallSpec spec_;
  const Done done_;  // If null, Await returns the reply.
  Waiter waiter_;
  Reply<Answer> reply_{Answer()};
  CancelFlag is_cancelled_{false};
  std::atomic<bool> is_parked_{false};
  std::atomic<bool> awaits_place_{false};
  std::atomic<std::chrono::nanoseconds> queued_until_{kNotQueued};
  std::uint64_t cluster_id_ = spec_.only_cluster.value_or(retry_loop_.cluster_id_.load());
  ClusterSearch search_;
  std::set<std::string> tried_;
  std::chrono::nanoseconds began_{0};
  std::chrono::nanoseconds deadline_{0};
  std::chrono::nanoseconds sent_at_{0};
  std::size_t index_ = 0;
  Tokens::Token token_;
  RequestTag tag_;
  std::string request_;
  std::string endpoint_;  // Target of the last attempt.
  LastError last_error_;
  bool awaits_unknown_writes_ = spec_.uses_current_data;  // Only those that precede the call.
  bool needs_place_ = spec_.needs_place == CallSpec::Place::kAtOnce;  // Among the HeldWrites.
  bool has_place_ = false;
  // next_step.h explains these.
  bool maybe_applied_ = false;
  bool was_answer_cut_off_ = false;
  int attempts_ = 0;
  int timeouts_ = 0;
  int resends_ = 0;
  int renewals_ = 0;
  int waits_ = 0;
};

}  // namespace firn::client
