// SPDX-License-Identifier: Apache-2.0
//
// A thread pool for work that must not block the replica's task, which answers hundreds of callers
// at a time, or the few gRPC threads. Posting costs a short lock, plus a wake-up if a thread is
// idle.
//
// Tasks start in FIFO order. Thread-safe.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "base/mutex.h"

namespace firn::server {

class WorkerPool {
 public:
  // Thread names are truncated to 15 characters.
  WorkerPool(const std::string& name, std::size_t thread_count);
  // Starts threads as needed and keeps them until destruction.
  struct OnDemand {
    std::size_t threads_max = 0;
  };
  WorkerPool(const std::string& name, OnDemand threads)
      : name_(name), threads_max_(threads.threads_max) {}
  // Runs all pending tasks, including any they post, then joins the threads.
  ~WorkerPool();
  WorkerPool(const WorkerPool&) = delete;
  WorkerPool& operator=(const WorkerPool&) = delete;

  void Post(std::function<void()> task) FIRN_EXCLUDES(mutex_);
  // Returns false if `waiting_max` tasks are already queued.
  bool PostUnlessBusy(std::size_t waiting_max, std::function<void()> task) FIRN_EXCLUDES(mutex_);

 private:
  void StartThread() FIRN_REQUIRES(mutex_);
  void Run() FIRN_EXCLUDES(mutex_);
  bool WakesOne() FIRN_REQUIRES(mutex_);

  const std::string name_;
  const std::size_t threads_max_;
  Mutex mutex_;
  ConditionVariable changed_;
  std::deque<std::function<void()>> tasks_ FIRN_GUARDED_BY(mutex_);
  std::size_t idle_ FIRN_GUARDED_BY(mutex_) = 0;
  bool is_waking_ FIRN_GUARDED_BY(mutex_) = false;  // A notified thread has yet to wake.
  std::size_t running_ FIRN_GUARDED_BY(mutex_) = 0;
  bool ending_ FIRN_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
