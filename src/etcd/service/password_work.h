// SPDX-License-Identifier: Apache-2.0
//
// Hashes and compares passwords, which takes a tenth of a second each, on threads that nothing else
// waits for. Few tasks wait in the queue; those that a throttle delays wait in a list, without a
// thread. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <map>

#include "base/clock.h"
#include "base/mutex.h"
#include "rpc/support/worker_pool.h"
#include "rpc/wire_format.h"

namespace firn::server {

class PasswordWork {
 public:
  // Gets OK on one of the threads. Else it is not to hash anything, and gets the reason: there is
  // no room for it, or the server ends.
  using Task = std::function<void(const RpcStatus& status)>;
  static constexpr std::size_t kQueuedMax = 500;
  static constexpr std::size_t kDelayedMax = 1'000;

  PasswordWork(const Clock& clock, std::size_t threads_max);

  // Each calls the task once. A task that is refused runs before they return.
  void Run(Task task);
  void RunAfter(std::chrono::nanoseconds delay, Task task) FIRN_EXCLUDES(mutex_);

  // Starts the tasks whose delay is over. To be called every few hundredths of a second.
  void Poll() FIRN_EXCLUDES(mutex_);
  // Refuses the tasks that wait, and all that come.
  void Stop() FIRN_EXCLUDES(mutex_);

 private:
  const Clock& clock_;
  Mutex mutex_;
  std::multimap<std::chrono::nanoseconds, Task> delayed_ FIRN_GUARDED_BY(mutex_);  // By due time.
  std::atomic<bool> is_stopping_{false};
  WorkerPool threads_;
};

}  // namespace firn::server
