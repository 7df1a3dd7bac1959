// SPDX-License-Identifier: Apache-2.0
#include "thread_pool.h"

#include <chrono>
#include <utility>

#include "base/clock.h"

namespace firn::node {
namespace {

const ThreadPool*& CurrentPool() {
  thread_local const ThreadPool* pool = nullptr;
  return pool;
}

}  // namespace

bool ThreadPool::IsInterrupted() { return CurrentPool() != nullptr && CurrentPool()->is_stopping_; }

void ThreadPool::Submit(std::function<void()> job) {
  {
    const MutexLock lock(mutex_);
    ++jobs_;
  }
  if (is_stopping_) {
    RunJob(job);
  } else {
    threads_.Submit(strand_, LaneQueue::kUnbounded, [this, job = std::move(job)] { RunJob(job); });
  }
}

void ThreadPool::Stop() {
  is_stopping_ = true;
  threads_.Drain(strand_);
  threads_.Stop();
}

void ThreadPool::StopForExit() {
  is_stopping_ = true;
  const MonotonicClock clock;
  const auto deadline = clock.Now() + std::chrono::seconds(1);
  const MutexLock lock(mutex_);
  for (auto now = clock.Now(); jobs_ > 0 && now < deadline; now = clock.Now()) {
    is_idle_.WaitFor(mutex_, deadline - now);
  }
}

void ThreadPool::RunJob(const std::function<void()>& job) {
  const ThreadPool* const outer = std::exchange(CurrentPool(), this);
  job();
  CurrentPool() = outer;
  const MutexLock lock(mutex_);
  if (--jobs_ == 0) {
    is_idle_.NotifyAll();
  }
}

}  // namespace firn::node
