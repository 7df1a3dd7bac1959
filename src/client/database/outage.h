// SPDX-License-Identifier: Apache-2.0
//
// Fails the calls that have spent their timeout in a binding's queue while the cluster did not
// answer. Otherwise each would wait for the timeouts of all before it.
//
// A cluster that refuses only some calls has answered, so the queued calls are sent. But one that
// is refused too is not repeated once it has spent its timeout. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>

#include "client/calls/retry_policy.h"
#include "firn/result.h"

namespace firn::client {

// Whether a refusal may last for long, while the cluster serves other calls.
inline bool RefusesOnlySome(rpc::Cause cause) {
  return cause == rpc::Cause::kArchiveUnavailable || cause == rpc::Cause::kNoSpace;
}

// For the CallSpec::review of a call that is past its Outage::OverdueAt.
inline void ReviewOverdue(const Attempt& attempt, Diagnosis& diagnosis) {
  if (RefusesOnlySome(CauseOf(attempt))) {
    diagnosis.remedy = Remedy::kGiveUp;
  }
}

class Outage {
 public:
  using Time = std::chrono::nanoseconds;

  // See OptionValues::call_age, which may be null.
  Outage(Time timeout, Time (*call_age)()) : limit_(timeout / 10 * 9), call_age_(call_age) {}

  void NoteAnswer(Time now) {
    answered_at_ = now;
    since_ = Time::max();
  }
  void NoteNoAnswer(Time sent_at) {
    Time none = Time::max();
    since_.compare_exchange_strong(none, std::max(sent_at, answered_at_.load()));
  }

  // When the call that this thread starts will have spent its timeout, with its time in the queue.
  Time OverdueAt(Time now) const {
    return call_age_ == nullptr ? Time::max() : now - call_age_() + limit_;
  }

  Result<void> Admit(Time now) const {
    if (call_age_ == nullptr || std::min(call_age_(), now - since_.load()) < limit_) {
      return {};
    }
    return Error{ErrorCode::kUnavailable,
                 "the call was not sent, because the cluster has not answered earlier calls within "
                 "the timeout: check the cluster, and retry"};
  }

 private:
  // The margin covers the calls that were made just after the one that has timed out.
  const Time limit_;
  Time (*const call_age_)();
  std::atomic<Time> answered_at_{Time::min()};
  std::atomic<Time> since_{Time::max()};
};

}  // namespace firn::client
