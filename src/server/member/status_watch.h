// SPDX-License-Identifier: Apache-2.0
//
// Polls the replica's status until a condition holds. Meant for rare requests that complete
// elsewhere without a notification, such as leadership transfers. Thread-safe.
#pragma once

#include <chrono>
#include <functional>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "env/scheduler.h"
#include "replica/replica.h"

namespace firn::server {

class StatusWatch {
 public:
  // The arguments must outlive the watch.
  StatusWatch(const Replica& replica, const Clock& clock) : replica_(replica), clock_(clock) {}

  struct Condition {
    std::function<bool(const ReplicaStatus&)> holds;
    std::chrono::nanoseconds limit{0};
    // Called once, from Poll or after End, with whether the condition held and the current status.
    std::function<void(bool, const ReplicaStatus&)> done;
  };
  void Await(Condition condition) FIRN_EXCLUDES(mutex_);
  // Calls `begin`, then blocks. Returns whether the condition held within `limit`.
  bool WaitFor(Scheduler& scheduler, const std::function<void()>& begin,
               std::function<bool(const ReplicaStatus&)> holds, std::chrono::nanoseconds limit)
      FIRN_EXCLUDES(mutex_);

  // Call every few tens of milliseconds. Cheap if there are no waiters.
  void Poll() FIRN_EXCLUDES(mutex_);
  // Fails all pending waits, and later ones at once.
  void End() FIRN_EXCLUDES(mutex_);

 private:
  struct Waiting {
    Condition condition;
    std::chrono::nanoseconds due{0};
  };

  const Replica& replica_;
  const Clock& clock_;
  Mutex mutex_;
  std::vector<Waiting> waiting_ FIRN_GUARDED_BY(mutex_);
  bool has_ended_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::server
