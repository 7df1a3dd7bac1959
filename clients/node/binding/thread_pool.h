// SPDX-License-Identifier: Apache-2.0
//
// The module's own threads. Calls may wait for a disk, a bucket or a cluster for minutes, which on
// libuv's four threads would stall all other I/O of the process. A job never waits for another:
// threads start on demand and end when idle. The callers limit how many jobs they run at once.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <list>
#include <mutex>
#include <thread>

namespace firn::node {

// Thread-safe.
class ThreadPool {
 public:
  ~ThreadPool() { Stop(); }

  // Runs the job on this thread if the pool has stopped, or cannot start any thread.
  void Submit(std::function<void()> job);
  // Interrupts the calls that wait for a cluster, and waits for all jobs.
  void Stop();
  // Likewise, but leaves the jobs that take over a second to the end of the process.
  void StopForExit();

  // Whether the current thread runs a job of a pool that is stopping.
  static bool IsInterrupted();

 private:
  using Threads = std::list<std::thread>;

  void StartThread();
  void Serve(Threads::iterator self);
  void RunJob(std::function<void()> job) const;

  std::atomic<bool> is_stopping_ = false;
  std::mutex mutex_;
  std::condition_variable has_job_;
  std::condition_variable thread_ended_;
  std::deque<std::function<void()>> jobs_;
  std::size_t idle_threads_ = 0;
  Threads threads_;
  std::thread ended_;  // Each thread joins the one that ended before it.
};

}  // namespace firn::node
