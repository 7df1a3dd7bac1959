// SPDX-License-Identifier: Apache-2.0
//
// The reads, or the commits, that leave the queue together. They are one call of the retry loop,
// and each attempt is an Exchange (docs/reference/protocol.md, "Send many operations in one call").
//
// An operation that fails continues with a call of its own, which has the retries and the errors of
// a lone call. A commit does so only if it can never be applied here (I-L7).
//
// One attempt is in flight at a time, so only the members that others use need a lock.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "client/calls/exchange_response.h"
#include "client/database/errors.h"
#include "client/database/operation.h"

namespace firn::client {

class SharedCall : public std::enable_shared_from_this<SharedCall> {
 public:
  // It outlives its calls.
  struct Host {
    RetryLoop& loop;
    const Clock& clock;
    // Notes whether the cluster has answered a call that began then, and translates a failure.
    std::function<Result<RetryLoop::Answer>(Reply<RetryLoop::Answer>, const CallErrors&,
                                            std::chrono::nanoseconds)>
        finish;
    std::function<void(const OperationPtr&, CallSpec::Place)> send_alone;
    std::function<void()> on_unsupported;  // The cluster or a proxy lacks Exchange.
  };

  // Starts a call for the reads and one for the commits, either of which may be empty. If both are
  // ready at once and go to the same member, their first attempts are one Exchange.
  static void Start(const Host& host, std::vector<OperationPtr> reads,
                    std::vector<OperationPtr> commits);

  SharedCall(const Host& host, std::vector<OperationPtr> operations);

 private:
  class Flight;
  // An attempt that is ready to be sent.
  struct Departure {
    std::shared_ptr<SharedCall> call;
    OutgoingRequest outgoing;
    std::function<void(Attempt)> done;
  };

  // Returns the first attempt, unless that waits for a session, a login or a fence.
  static std::optional<Departure> Begin(const Host& host, std::vector<OperationPtr> operations);
  CallSpec Spec();
  std::string Encode(const RequestTag& tag);
  void Send(OutgoingRequest outgoing, std::function<void(Attempt)> done) FIRN_EXCLUDES(mutex_);
  void SendFence(OutgoingRequest outgoing, std::function<void(Attempt)> done);
  void CancelFlight() FIRN_EXCLUDES(mutex_);
  // Returns the end of the attempt, if the response completes it.
  std::optional<Attempt> OnResponse(const ExchangeResponse& response, const std::string& endpoint);
  void Deliver(std::span<const ExchangeOutcome> outcomes, const std::string& endpoint);
  void Review(const Attempt& attempt, Diagnosis& diagnosis);
  void OnEnd(const Reply<RetryLoop::Answer>& reply);

  const Host& host_;
  std::vector<OperationPtr> operations_;  // As in the last request. Null once one has an outcome.
  const bool is_write_;
  const std::chrono::nanoseconds began_at_;
  std::size_t unanswered_ = 0;
  CallErrors errors_{is_write_};
  RequestTag tag_;
  bool has_sent_ = false;
  bool may_have_written_ = false;
  bool sends_fence_ = false;

  Mutex mutex_;
  bool is_beginning_ FIRN_GUARDED_BY(mutex_) = true;
  std::optional<Departure> first_ FIRN_GUARDED_BY(mutex_);
  std::shared_ptr<CancelFlag> flight_flag_ FIRN_GUARDED_BY(mutex_);  // Of the last Exchange.
};

}  // namespace firn::client
