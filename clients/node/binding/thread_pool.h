// SPDX-License-Identifier: Apache-2.0
//
// The module's own threads. Calls may wait for a disk, a bucket or a cluster for minutes, which on
// libuv's four threads would stall all other I/O of the process. A job never waits for another:
// threads start on demand and end when idle. The callers limit how many jobs they run at once.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>

#include "base/mutex.h"
#include "env/thread_group.h"
#include "firn/result.h"

namespace firn::node {

// Thread-safe.
class ThreadPool {
 public:
  // Starts the one thread that stays, so that a job runs even if no other can start.
  Result<void> Start() { return threads_.Start(1); }

  // Runs the job on this thread if the pool has stopped.
  void Submit(std::function<void()> job);
  // Interrupts the calls that wait for a cluster, and waits for all jobs.
  void Stop();
  // Likewise, but leaves the jobs that take over a second to the end of the process.
  void StopForExit();

  // Whether the current thread runs a job of a pool that is stopping.
  static bool IsInterrupted();

 private:
  void RunJob(const std::function<void()>& job);

  std::atomic<bool> is_stopping_ = false;
  Mutex mutex_;
  ConditionVariable is_idle_;
  std::size_t jobs_ FIRN_GUARDED_BY(mutex_) = 0;
  ThreadGroup::Strand strand_;
  ThreadGroup threads_{{.name = "firn-level", .threads_max = INT32_MAX}, nullptr};
};

}  // namespace firn::node
