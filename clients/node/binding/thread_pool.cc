// SPDX-License-Identifier: Apache-2.0
#include "thread_pool.h"

#include <chrono>
#include <system_error>
#include <utility>

namespace firn::node {
namespace {

const ThreadPool*& CurrentPool() {
  thread_local const ThreadPool* pool = nullptr;
  return pool;
}

}  // namespace

bool ThreadPool::IsInterrupted() { return CurrentPool() != nullptr && CurrentPool()->is_stopping_; }

void ThreadPool::Submit(std::function<void()> job) {
  std::unique_lock lock(mutex_);
  if (!is_stopping_ && idle_threads_ <= jobs_.size()) {
    StartThread();
  }
  if (threads_.empty()) {
    lock.unlock();
    RunJob(std::move(job));
    return;
  }
  jobs_.push_back(std::move(job));
  lock.unlock();
  has_job_.notify_one();
}

void ThreadPool::Stop() {
  std::unique_lock lock(mutex_);
  is_stopping_ = true;
  has_job_.notify_all();
  thread_ended_.wait(lock, [this] { return threads_.empty(); });
  if (ended_.joinable()) {
    ended_.join();
  }
}

void ThreadPool::StopForExit() {
  std::unique_lock lock(mutex_);
  is_stopping_ = true;
  has_job_.notify_all();
  thread_ended_.wait_for(lock, std::chrono::seconds(1), [this] { return threads_.empty(); });
}

void ThreadPool::StartThread() {
  const auto self = threads_.emplace(threads_.end());
  try {
    *self = std::thread([this, self] { Serve(self); });
    ++idle_threads_;
  } catch (const std::system_error&) {
    threads_.erase(self);
  }
}

void ThreadPool::Serve(Threads::iterator self) {
  constexpr std::chrono::seconds kIdleMax(10);
  std::unique_lock lock(mutex_);
  for (;; ++idle_threads_) {
    has_job_.wait_for(lock, kIdleMax, [this] { return is_stopping_ || !jobs_.empty(); });
    --idle_threads_;
    if (jobs_.empty()) {
      break;
    }
    std::function<void()> job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    RunJob(std::exchange(job, {}));
    lock.lock();
  }
  std::thread previous = std::exchange(ended_, std::move(*self));
  threads_.erase(self);
  thread_ended_.notify_all();
  lock.unlock();
  if (previous.joinable()) {
    previous.join();
  }
}

void ThreadPool::RunJob(std::function<void()> job) const {
  const ThreadPool* const outer = std::exchange(CurrentPool(), this);
  std::exchange(job, {})();
  CurrentPool() = outer;
}

}  // namespace firn::node
