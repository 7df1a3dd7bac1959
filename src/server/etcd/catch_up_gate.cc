// SPDX-License-Identifier: Apache-2.0

#include "server/etcd/catch_up_gate.h"

#include <utility>

#include "limits/limit.h"

namespace firn::server {

void CatchUpGate::Enter(Then then) {
  const MutexLock lock(mutex_);
  if (state_ == State::kHolding && waiting_.size() < kWaitingMax) {
    waiting_.push_back({.then = std::move(then), .deadline = clock_.Now() + kTimeout});
  } else {
    if (state_ == State::kHolding) {
      NoteLimitReached(Limit::kCatchUpQueue);
    }
    then(state_ == State::kOpen);
  }
}

void CatchUpGate::Poll(bool has_caught_up) {
  MoveTo(has_caught_up ? State::kOpen : State::kHolding);
}

void CatchUpGate::Abandon() { MoveTo(State::kAbandoned); }

void CatchUpGate::MoveTo(State state) {
  const MutexLock lock(mutex_);
  if (state_ != State::kHolding) {
    return;
  }
  state_ = state;
  while (!waiting_.empty() &&
         (state != State::kHolding || waiting_.front().deadline <= clock_.Now())) {
    waiting_.front().then(state == State::kOpen);
    waiting_.pop_front();
  }
}

}  // namespace firn::server
