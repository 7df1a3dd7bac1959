// SPDX-License-Identifier: Apache-2.0
//
// Fails the calls that have spent their timeout in a binding's queue while the cluster did not
// answer. Otherwise each would wait for the timeouts of all before it. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>

#include "firn/result.h"

namespace firn::client {

class Outage {
 public:
  using Time = std::chrono::nanoseconds;

  // See OptionValues::call_age, which may be null.
  Outage(Time timeout, Time (*call_age)()) : timeout_(timeout), call_age_(call_age) {}

  void NoteAnswer(Time now) {
    answered_at_ = now;
    since_ = Time::max();
  }
  void NoteNoAnswer(Time sent_at) {
    Time none = Time::max();
    since_.compare_exchange_strong(none, std::max(sent_at, answered_at_.load()));
  }

  // The margin covers the calls that were made just after the one that has timed out.
  Result<void> Admit(Time now) const {
    if (call_age_ == nullptr || std::min(call_age_(), now - since_.load()) < timeout_ / 10 * 9) {
      return {};
    }
    return Error{ErrorCode::kUnavailable,
                 "the call was not sent, because the cluster has not answered earlier calls within "
                 "the timeout: check the cluster, and retry"};
  }

 private:
  const Time timeout_;
  Time (*const call_age_)();
  std::atomic<Time> answered_at_{Time::min()};
  std::atomic<Time> since_{Time::max()};
};

}  // namespace firn::client
