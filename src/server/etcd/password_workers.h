// SPDX-License-Identifier: Apache-2.0
//
// Hashes and verifies passwords on dedicated threads, because each takes about 100 ms. The queue is
// bounded. Throttled tasks wait in a separate list and occupy no thread. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <map>

#include "base/clock.h"
#include "base/mutex.h"
#include "env/owned_lane.h"
#include "rpc/rpc_status.h"

namespace firn::server {

class PasswordWorkers {
 public:
  // Called with OK on a password thread, or with an error if the queue is full or the server is
  // stopping. After an error the task must not hash anything.
  using Task = std::function<void(const rpc::RpcStatus& status)>;
  static constexpr std::size_t kQueuedMax = 500;
  static constexpr std::size_t kDelayedMax = 1'000;

  PasswordWorkers(Scheduler& scheduler, const Clock& clock, std::size_t threads_max);

  // Each calls the task once. A task that is refused runs before they return.
  void Run(Task task);
  void RunAfter(std::chrono::nanoseconds delay, Task task) FIRN_EXCLUDES(mutex_);

  // Starts delayed tasks that are due. Call every few tens of milliseconds.
  void Poll() FIRN_EXCLUDES(mutex_);
  // Rejects waiting and future tasks.
  void Stop() FIRN_EXCLUDES(mutex_);
  // Waits for the queued tasks.
  void Drain() { lane_.Drain(); }

 private:
  const Clock& clock_;
  Mutex mutex_;
  std::multimap<std::chrono::nanoseconds, Task> delayed_ FIRN_GUARDED_BY(mutex_);  // By due time.
  std::atomic<bool> is_stopping_{false};
  OwnedLane lane_;
};

}  // namespace firn::server
