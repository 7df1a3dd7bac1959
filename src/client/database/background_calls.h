// SPDX-License-Identifier: Apache-2.0
//
// Renewals and releases, for which no caller waits. They give up soon, because the cluster ends
// unused sessions, snapshots and holds by itself. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <utility>

#include "base/mutex.h"
#include "client/database/call_specs.h"

namespace firn::client {

class BackgroundCalls {
 public:
  // Close the loop before destroying this.
  explicit BackgroundCalls(RetryLoop& loop) : loop_(loop) {}

  void Start(CallSpec spec, std::function<void()> if_invalid = nullptr) FIRN_EXCLUDES(mutex_) {
    {
      const MutexLock lock(mutex_);
      ++in_flight_;
    }
    spec.options.timeout = kTimeout;
    spec.review = GiveUpAfter();
    loop_.Start(std::move(spec),
                [this, if_invalid = std::move(if_invalid)](const Reply<RetryLoop::Answer>& reply) {
                  if (!reply && reply.error().kind == FailureKind::kInvalid && if_invalid) {
                    if_invalid();
                  }
                  const MutexLock lock(mutex_);
                  if (--in_flight_ == 0) {
                    idle_.NotifyAll();
                  }
                });
  }

  // Gives the calls in flight up to `limit` to finish.
  void Linger(std::chrono::milliseconds limit) FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    if (in_flight_ > 0) {
      idle_.WaitFor(mutex_, limit);
    }
  }

 private:
  static constexpr std::chrono::milliseconds kTimeout{5'000};

  RetryLoop& loop_;
  Mutex mutex_;
  ConditionVariable idle_;
  std::size_t in_flight_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn::client
