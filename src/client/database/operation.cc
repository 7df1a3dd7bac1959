// SPDX-License-Identifier: Apache-2.0
#include "client/database/operation.h"

#include <utility>

#include "client/database/errors.h"

namespace firn::client {

// Before Start returns, the call may have been cancelled, or may have ended and started the next.
void Operation::StartOwnCall(CallSpec spec, RetryLoop::Done done) {
  int number = 0;
  {
    const MutexLock lock(mutex_);
    if (has_ended_) {
      return;
    }
    number = ++own_calls_;
  }
  const RetryLoop::Handle call = loop_.Start(std::move(spec), std::move(done));
  {
    const MutexLock lock(mutex_);
    if (number == own_calls_) {
      own_call_ = call;
    }
    if (!is_cancelled_) {
      return;
    }
  }
  RetryLoop::Cancel(call);
}

bool Operation::Enlist(const WriteId& id) {
  const MutexLock lock(mutex_);
  shared_as_ = id;
  return !has_ended_;
}

void Operation::End(Result<Answer> outcome) {
  {
    const MutexLock lock(mutex_);
    if (has_ended_.exchange(true)) {
      return;
    }
  }
  done_(std::move(outcome));
}

void Operation::Cancel() {
  std::optional<RetryLoop::Handle> own_call;
  std::optional<WriteId> shared_as;
  {
    const MutexLock lock(mutex_);
    if (has_ended_ || std::exchange(is_cancelled_, true)) {
      return;
    }
    if (own_calls_ > 0) {
      own_call = own_call_;
    } else {
      has_ended_ = true;
      shared_as = shared_as_;
    }
  }
  if (own_call) {
    return RetryLoop::Cancel(*own_call);
  }
  Failure failure{FailureKind::kUnavailable, kInterrupted};
  if (shared_as) {
    loop_.unknown_writes().Add(*shared_as, "");
    failure = {FailureKind::kUnknownOutcome, WithWriteId(kInterrupted, *shared_as)};
  }
  done_(CallErrors(is_write()).ErrorOf(failure));
}

}  // namespace firn::client
