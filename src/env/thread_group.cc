// SPDX-License-Identifier: Apache-2.0
#include "env/thread_group.h"

#include <pthread.h>
#include <signal.h>

#include <algorithm>
#include <string>
#include <system_error>

#include "base/check.h"
#include "env/posix_descriptor.h"
#include "env/remote_wait.h"
#include "env/thread_calls.h"

namespace firn {
namespace {

constexpr std::chrono::seconds kIdleThreadLifetime{10};

// A new thread inherits the priority, and cannot raise it.
thread_local bool is_low_priority_thread = false;
thread_local bool is_overdue_thread = false;
// The group that replaces this thread in a RemoteWait. Null during one.
thread_local ThreadGroup* replacing_group = nullptr;

// Blocks signals in threads started within its scope, leaving them to the application's threads.
// Fault signals stay unblocked, or the kernel would kill the process without running the
// application's crash handler.
class SignalsBlocked {
 public:
  SignalsBlocked() {
    sigset_t blocked;
    sigfillset(&blocked);
    for (int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT}) {
      sigdelset(&blocked, fault);
    }
    pthread_sigmask(SIG_SETMASK, &blocked, &before_);
  }
  ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;

 private:
  sigset_t before_;
};

}  // namespace

Result<void> StartThread(std::thread& thread, std::function<void()> work) {
  if (thread.joinable()) {
    return {};
  }
  const SignalsBlocked blocked;
  try {
    thread = std::thread(std::move(work));
  } catch (const std::system_error& failure) {
    Error error = posix::SystemError("start", "a thread", failure.code().value());
    error.context += ": stop other threads or raise the limit (ulimit -u, or cgroup pids.max)";
    return error;
  }
  return {};
}

Result<void> ThreadGroup::Start(std::size_t count) {
  MutexLock lock(mutex_);
  while (threads_.size() < count) {
    FIRN_TRY(AddThread());
  }
  return {};
}

void ThreadGroup::Stop() {
  Threads threads;
  {
    MutexLock lock(mutex_);
    is_stopping_ = true;
    has_work_.NotifyAll();
    threads.splice(threads.end(), threads_);
    threads.splice(threads.end(), ended_);
  }
  for (Thread& thread : threads) {
    thread.handle.join();
  }
}

Result<void> ThreadGroup::AddThread() {
  const auto thread = threads_.emplace(threads_.end());
  Result<void> started = StartThread(thread->handle, [this, thread] { Serve(thread); });
  if (!started) {
    threads_.erase(thread);
  }
  return started;
}

// If many threads have stalled, many waiting tasks probably will too. Doubling reaches a healthy
// task behind a thousand of those in eight steps.
std::size_t ThreadGroup::ThreadLimit() const {
  if (!MayReplace()) {
    return policy_.threads_max;
  }
  const std::chrono::nanoseconds cutoff = clock_.Now() - kStallTime;
  std::size_t stalled = 0;
  for (const Thread& thread : threads_) {
    stalled += thread.busy_since && *thread.busy_since <= cutoff ? 1 : 0;
  }
  return stalled + std::max(policy_.threads_max, stalled);
}

bool ThreadGroup::ProvideThread(Signals& signals) {
  if (load() < threads_.size()) {
    return true;
  }
  const bool is_full = threads_.size() >= policy_.threads_max;
  if (is_stopping_ || (is_full && !MayReplace())) {
    return false;
  }
  if (is_full || (is_low_priority_thread && !HasLowPriority(work()) && on_shortage_)) {
    signals.reports_shortage = !std::exchange(has_shortage_, true);
    return false;
  }
  return AddThread().has_value();
}

bool ThreadGroup::AddMissingThreads() {
  MutexLock lock(mutex_);
  if (!has_shortage_ || is_stopping_) {
    return false;
  }
  // A rejected offer is not part of the load, and will be repeated.
  const std::size_t wanted = std::min(load() + 1, ThreadLimit());
  while (threads_.size() < wanted && AddThread()) {
  }
  has_shortage_ = MayReplace() && load() > threads_.size();
  return has_shortage_;
}

bool IsOverdueThread() { return is_overdue_thread; }

RemoteWait::RemoteWait() : group_(std::exchange(replacing_group, nullptr)) {
  if (group_ != nullptr) {
    group_->NoteRemoteWait(true);
  }
}

RemoteWait::~RemoteWait() {
  replacing_group = group_;
  if (group_ != nullptr) {
    group_->NoteRemoteWait(false);
  }
}

void ThreadGroup::NoteRemoteWait(bool is_waiting) {
  Signals signals;
  {
    MutexLock lock(mutex_);
    waiting_ = is_waiting ? waiting_ + 1 : waiting_ - 1;
    for (Thread& thread : threads_) {
      if (thread.handle.get_id() == std::this_thread::get_id()) {
        thread.busy_since = is_waiting ? std::optional(clock_.Now()) : std::nullopt;
      }
    }
    signals.reports_shortage =
        is_waiting && load() > threads_.size() && !std::exchange(has_shortage_, true);
  }
  Send(signals);
}

// Threads wake each other in turn, so a burst of tasks costs its submitter one system call.
bool ThreadGroup::ClaimWakeUp() {
  return sleeping_ > 0 && !ready_.empty() && !std::exchange(is_waking_, true);
}

void ThreadGroup::MakeReady(Strand& strand, Signals& signals) {
  ++strand.active;
  load_.store(load() + 1, std::memory_order_relaxed);
  ready_.push_back(&strand);
  signals.wakes_thread = ClaimWakeUp();
}

void ThreadGroup::Send(Signals signals) {
  if (signals.reports_shortage) {
    on_shortage_();
  }
  if (signals.wakes_thread) {
    has_work_.NotifyOne();
  }
}

bool ThreadGroup::Submit(Strand& strand, std::size_t waiting_max, std::function<void()> task) {
  Signals signals;
  {
    MutexLock lock(mutex_);
    if (strand.tasks.size() >= waiting_max) {
      return false;
    }
    strand.tasks.push_back(std::move(task));
    if (strand.is_serial && strand.active > 0) {
      return true;
    }
    if (!ProvideThread(signals) && threads_.empty()) {
      AddThread().value();
    }
    MakeReady(strand, signals);
  }
  Send(signals);
  return true;
}

bool ThreadGroup::Offer(std::function<void()> task) {
  Signals signals;
  bool has_thread = false;
  {
    MutexLock lock(mutex_);
    has_thread = ProvideThread(signals);
    if (has_thread) {
      offers_.tasks.push_back(std::move(task));
      MakeReady(offers_, signals);
    }
  }
  Send(signals);
  return has_thread;
}

std::uint64_t ThreadGroup::Drain(const Strand& strand) {
  MutexLock lock(mutex_);
  while (strand.active > 0) {
    strand_idle_.Wait(mutex_);
  }
  return strand.ended;
}

void ThreadGroup::Serve(Threads::iterator self) {
  posix::NameThisThread(std::string(policy_.name).c_str());
  replacing_group = policy_.replaces_waiting_threads ? this : nullptr;
  is_low_priority_thread = HasLowPriority(work());
  if (is_low_priority_thread) {
    posix::LowerPriorityOfThisThread();
  }
  is_overdue_thread = work() == Lane::Work::kOverdue;
  if (is_low_priority_thread || is_overdue_thread) {
    posix::UseShortSlices();
  }
  Threads earlier;
  {
    MutexLock lock(mutex_);
    while (AwaitWork()) {
      RunTask(*self);
    }
    if (!is_stopping_) {
      earlier.swap(ended_);
      ended_.splice(ended_.end(), threads_, self);
      if (threads_.size() > policy_.threads_max) {
        has_work_.NotifyOne();  // The next one may be surplus too.
      }
    }
  }
  for (Thread& thread : earlier) {
    thread.handle.join();
  }
}

// Returns false if the thread is to end.
bool ThreadGroup::AwaitWork() {
  if (!MayReplace() && threads_.size() > policy_.threads_max && sleeping_ == 0) {
    return false;  // Once no thread waits, the limit holds again, however much work is left.
  }
  std::optional<std::chrono::nanoseconds> deadline;
  while (ready_.empty()) {
    if (is_stopping_ ||
        (threads_.size() > policy_.threads_max && threads_.size() > ThreadLimit())) {
      return false;
    }
    std::chrono::nanoseconds left{0};
    if (threads_.size() > policy_.threads_kept) {
      const std::chrono::nanoseconds now = clock_.Now();
      deadline = deadline.value_or(now + kIdleThreadLifetime);
      left = *deadline - now;
      if (left.count() <= 0) {
        return false;
      }
    }
    ++sleeping_;
    left.count() > 0 ? has_work_.WaitFor(mutex_, left) : has_work_.Wait(mutex_);
    --sleeping_;
    is_waking_ = false;
  }
  return true;
}

void ThreadGroup::RunTask(Thread& self) {
  Strand& strand = *ready_.front();
  ready_.pop_front();
  std::function<void()> task = std::move(strand.tasks.front());
  strand.tasks.pop_front();
  if (policy_.replaces_stalled_threads) {
    self.busy_since = clock_.Now();
  }
  const Signals signals{.wakes_thread = ClaimWakeUp()};
  mutex_.Unlock();
  Send(signals);
  task();
  task = nullptr;  // Destroy its captures outside the mutex, before the lane looks idle.
  mutex_.Lock();
  self.busy_since.reset();
  ++strand.ended;
  if (strand.is_serial && !strand.tasks.empty()) {
    ready_.push_back(&strand);  // Round robin.
    return;
  }
  load_.store(load() - 1, std::memory_order_relaxed);
  if (--strand.active == 0) {
    strand_idle_.NotifyAll();
  }
}

}  // namespace firn
