// SPDX-License-Identifier: Apache-2.0
#include "net/worker_pool.h"

#include <pthread.h>

#include <csignal>
#include <limits>
#include <utility>

namespace firn::server {
namespace {

constexpr std::size_t kThreadNameMax = 15;

// Leaves process signals to the thread that waits for them. Fault signals stay unblocked.
void BlockSignals() {
  sigset_t blocked;
  sigfillset(&blocked);
  for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT}) {
    sigdelset(&blocked, fault);
  }
  pthread_sigmask(SIG_SETMASK, &blocked, nullptr);
}

}  // namespace

WorkerPool::WorkerPool(const std::string& name, std::size_t thread_count)
    : name_(name), threads_max_(thread_count) {
  MutexLock lock(mutex_);
  for (std::size_t i = 0; i < thread_count; ++i) {
    StartThread();
  }
}

void WorkerPool::StartThread() {
  threads_.emplace_back([this] {
    BlockSignals();
    pthread_setname_np(pthread_self(), name_.substr(0, kThreadNameMax).c_str());
    Run();
  });
}

WorkerPool::~WorkerPool() {
  std::vector<std::thread> threads;
  {
    MutexLock lock(mutex_);
    ending_ = true;
    changed_.NotifyAll();
    threads = std::move(threads_);
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
}

// Returns true if the caller must notify one thread after releasing the mutex.
bool WorkerPool::WakesOne() {
  if (idle_ == 0 || is_waking_) {
    return false;
  }
  is_waking_ = true;
  return true;
}

void WorkerPool::Post(std::function<void()> task) {
  PostUnlessBusy(std::numeric_limits<std::size_t>::max(), std::move(task));
}

bool WorkerPool::PostUnlessBusy(std::size_t waiting_max, std::function<void()> task) {
  bool wakes = false;
  {
    MutexLock lock(mutex_);
    if (tasks_.size() >= waiting_max) {
      return false;
    }
    tasks_.push_back(std::move(task));
    wakes = WakesOne();
    if (idle_ < tasks_.size() && threads_.size() < threads_max_ && !ending_) {
      StartThread();
    }
  }
  if (wakes) {
    changed_.NotifyOne();
  }
  return true;
}

// A running task may post more, so threads exit only once no task is running.
void WorkerPool::Run() {
  mutex_.Lock();
  for (;;) {
    while (tasks_.empty() && !(ending_ && running_ == 0)) {
      ++idle_;
      changed_.Wait(mutex_);
      --idle_;
      is_waking_ = false;
    }
    if (tasks_.empty()) {
      break;
    }
    std::function<void()> task = std::move(tasks_.front());
    tasks_.pop_front();
    const bool wakes = !tasks_.empty() && WakesOne();
    ++running_;
    mutex_.Unlock();
    if (wakes) {
      changed_.NotifyOne();
    }
    task();
    task = nullptr;
    mutex_.Lock();
    --running_;
    if (ending_ && running_ == 0) {
      changed_.NotifyAll();
    }
  }
  mutex_.Unlock();
}

}  // namespace firn::server
