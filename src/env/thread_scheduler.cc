// SPDX-License-Identifier: Apache-2.0
#include "env/thread_scheduler.h"

#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "base/check.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn {

inline constexpr int kLowPriority = 10;  // The default of nice(1).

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

// Starts `thread` unless it is already running. Returns kIo on failure.
template <typename Work>
Result<void> StartThread(std::thread& thread, Work work) {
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

// A scheduler runs on a pool that is either its own, with one thread per lane, or shared. One mutex
// guards the pool's queues, timers and thread lifetimes; tasks run without it.

namespace {

using std::chrono::nanoseconds;

// Threads that serve one queue.
struct ThreadGroup {
  std::string_view name;
  std::size_t threads = 1;
  bool low_priority = false;
};

// In a shared pool, lanes with similar tasks share threads.
constexpr ThreadGroup SharedGroupOf(Lane::Work work) {
  switch (work) {
    case Lane::Work::kLong: return {"firn-flushes", 4};
    case Lane::Work::kBackground: return {"firn-merges", 2, true};
    case Lane::Work::kOptional: return {"firn-scrubs", 1, true};
    case Lane::Work::kShort: break;
  }
  return {"firn-short", 2};
}

constexpr ThreadGroup PrivateGroupOf(Lane lane) {
  return {lane.name, 1, SharedGroupOf(lane.work).low_priority};
}

// Unlike CLOCK_MONOTONIC, keeps running during suspend, so that staleness bounds and deadlines
// still hold after a resume.
class BootTimeClock final : public Clock {
 public:
  std::chrono::milliseconds UnixNow() const override {
    timespec now{};
    ::clock_gettime(CLOCK_REALTIME_COARSE, &now);  // As cheap as a few loads.
    return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::seconds(now.tv_sec) +
                                                                 nanoseconds(now.tv_nsec));
  }
  nanoseconds Now() const override {
    timespec now{};
    ::clock_gettime(CLOCK_BOOTTIME, &now);
    return std::chrono::seconds(now.tv_sec) + nanoseconds(now.tv_nsec);
  }
};

// The tasks of one lane of one scheduler.
struct Strand {
  std::deque<std::function<void()>> tasks;
  bool is_active = false;  // Running or queued.
};

using Strands = std::map<std::string_view, Strand>;  // By lane.

class ThreadPool final : public SharedThreads {
 public:
  explicit ThreadPool(bool is_shared) : is_shared_(is_shared) {}
  ~ThreadPool() override;
  std::shared_ptr<Scheduler> MakeScheduler() override;

  Result<void> Start(std::span<const Lane> lanes);
  void Submit(Strands& strands, Lane lane, std::function<void()> task);
  // Drains a scheduler's tasks, including those submitted by other tasks.
  void Drain(const Strands& strands);
  TimerId Every(nanoseconds interval, std::function<void()> task);
  void Cancel(TimerId timer);
  const Clock& clock() const { return clock_; }

 private:
  struct Queue {
    std::deque<Strand*> ready;
    std::size_t threads = 0;
    ConditionVariable changed;
  };
  struct Timer {
    nanoseconds interval;
    nanoseconds due;
    std::function<void()> task;
  };

  ThreadGroup GroupOf(Lane lane) const {
    return is_shared_ ? SharedGroupOf(lane.work) : PrivateGroupOf(lane);
  }
  // After a failure, the next call starts the missing threads.
  Result<Queue*> StartGroup(const ThreadGroup& group) FIRN_REQUIRES(mutex_);
  Result<void> StartTimers() FIRN_REQUIRES(mutex_) {
    return StartThread(timer_thread_, [this] { RunTimers(); });
  }
  void StopTimers() FIRN_EXCLUDES(mutex_);
  void RunTasks(const ThreadGroup& group, Queue& queue) FIRN_EXCLUDES(mutex_);
  void RunTimers() FIRN_EXCLUDES(mutex_);

  const bool is_shared_;
  const BootTimeClock clock_{};
  Mutex mutex_;
  std::map<std::string_view, Queue> queues_ FIRN_GUARDED_BY(mutex_);  // By thread group.
  ConditionVariable task_ended_;
  bool stopping_ FIRN_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_ FIRN_GUARDED_BY(mutex_);
  std::map<TimerId, Timer> timers_ FIRN_GUARDED_BY(mutex_);
  TimerId last_timer_ FIRN_GUARDED_BY(mutex_) = 0;
  TimerId running_timer_ FIRN_GUARDED_BY(mutex_) = 0;
  bool timers_stopping_ FIRN_GUARDED_BY(mutex_) = false;
  std::thread timer_thread_ FIRN_GUARDED_BY(mutex_);
  ConditionVariable timers_changed_;
};

ThreadPool::~ThreadPool() {
  StopTimers();
  std::vector<std::thread> threads;
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    for (auto& [name, queue] : queues_) {
      queue.changed.NotifyAll();
    }
    threads = std::move(threads_);
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
}

void ThreadPool::StopTimers() {
  std::thread timer_thread;
  {
    MutexLock lock(mutex_);
    timers_stopping_ = true;
    timers_changed_.NotifyAll();
    timer_thread = std::move(timer_thread_);
  }
  if (timer_thread.joinable()) {
    timer_thread.join();
  }
}

void ThreadPool::Drain(const Strands& strands) {
  if (!is_shared_) {
    StopTimers();  // They might submit more.
  }
  MutexLock lock(mutex_);
  const auto is_active = [](const auto& entry) { return entry.second.is_active; };
  while (std::ranges::any_of(strands, is_active)) {  // A task may submit to any lane.
    task_ended_.Wait(mutex_);
  }
}

// A shared pool starts the threads that every database needs, whichever lanes are requested.
Result<void> ThreadPool::Start(std::span<const Lane> lanes) {
  MutexLock lock(mutex_);
  if (is_shared_) {
    for (const Lane::Work work : {Lane::Work::kLong, Lane::Work::kBackground, Lane::Work::kShort}) {
      FIRN_TRY(StartGroup(SharedGroupOf(work)));
    }
  }
  for (const Lane lane : lanes) {
    FIRN_TRY(StartGroup(GroupOf(lane)));
  }
  return StartTimers();
}

Result<ThreadPool::Queue*> ThreadPool::StartGroup(const ThreadGroup& group) {
  Queue* queue = &queues_[group.name];
  for (; queue->threads < group.threads; ++queue->threads) {
    std::thread thread;
    FIRN_TRY(StartThread(thread, [this, group, queue] { RunTasks(group, *queue); }));
    threads_.push_back(std::move(thread));
  }
  return queue;
}

void ThreadPool::Submit(Strands& strands, Lane lane, std::function<void()> task) {
  Queue* queue = nullptr;
  {
    MutexLock lock(mutex_);
    Strand& strand = strands[lane.name];
    strand.tasks.push_back(std::move(task));
    if (std::exchange(strand.is_active, true)) {
      return;
    }
    queue = StartGroup(GroupOf(lane)).value();
    queue->ready.push_back(&strand);
  }
  queue->changed.NotifyOne();  // Outside the mutex, so that the woken thread does not block on it.
}

void ThreadPool::RunTasks(const ThreadGroup& group, Queue& queue) {
  pthread_setname_np(pthread_self(), std::string(group.name).c_str());
  if (group.low_priority) {
    // On Linux, priority is per thread. Failure only affects performance.
    setpriority(PRIO_PROCESS, static_cast<id_t>(::syscall(SYS_gettid)), kLowPriority);
  }
  mutex_.Lock();
  for (;;) {
    while (queue.ready.empty() && !stopping_) {
      queue.changed.Wait(mutex_);
    }
    if (queue.ready.empty()) {
      break;
    }
    Strand& strand = *queue.ready.front();
    queue.ready.pop_front();
    std::function<void()> task = std::move(strand.tasks.front());
    strand.tasks.pop_front();
    mutex_.Unlock();
    task();
    task = nullptr;  // Destroy its captures outside the mutex, before the lane looks idle.
    mutex_.Lock();
    strand.is_active = !strand.tasks.empty();
    if (strand.is_active) {
      queue.ready.push_back(&strand);  // Round robin.
      queue.changed.NotifyOne();
    }
    task_ended_.NotifyAll();
  }
  mutex_.Unlock();
}

TimerId ThreadPool::Every(nanoseconds interval, std::function<void()> task) {
  MutexLock lock(mutex_);
  const TimerId id = ++last_timer_;
  timers_[id] = {interval, clock_.Now() + interval, std::move(task)};
  StartTimers().value();
  timers_changed_.NotifyAll();
  return id;
}

void ThreadPool::Cancel(TimerId timer) {
  MutexLock lock(mutex_);
  timers_.erase(timer);
  while (running_timer_ == timer) {
    timers_changed_.Wait(mutex_);
  }
}

void ThreadPool::RunTimers() {
  pthread_setname_np(pthread_self(), "firn-timers");
  mutex_.Lock();
  while (!timers_stopping_) {
    const auto next =
        std::min_element(timers_.begin(), timers_.end(),
                         [](const auto& a, const auto& b) { return a.second.due < b.second.due; });
    const nanoseconds now = clock_.Now();
    if (next == timers_.end()) {
      timers_changed_.Wait(mutex_);
    } else if (next->second.due > now) {
      timers_changed_.WaitFor(mutex_, next->second.due - now);
    } else {
      Timer& timer = next->second;
      timer.due += timer.interval;
      if (timer.due <= now) {
        timer.due = now + timer.interval;
      }
      const std::function<void()> task = timer.task;
      running_timer_ = next->first;
      mutex_.Unlock();
      task();
      mutex_.Lock();
      running_timer_ = 0;
      timers_changed_.NotifyAll();
    }
  }
  mutex_.Unlock();
}

class ThreadScheduler final : public Scheduler {
 public:
  explicit ThreadScheduler(std::shared_ptr<ThreadPool> pool) : pool_(std::move(pool)) {}
  ~ThreadScheduler() override { pool_->Drain(strands_); }

  Result<void> Start(std::span<const Lane> lanes) override { return pool_->Start(lanes); }
  void Submit(Lane lane, std::function<void()> task) override {
    pool_->Submit(strands_, lane, std::move(task));
  }
  TimerId Every(nanoseconds interval, std::function<void()> task) override {
    return pool_->Every(interval, std::move(task));
  }
  void Cancel(TimerId timer) override { pool_->Cancel(timer); }
  void Wait(Mutex& mutex, ConditionVariable& condition, const std::function<bool()>& done) override
      FIRN_REQUIRES(mutex) {
    while (!done()) {
      condition.Wait(mutex);
    }
  }
  bool WaitFor(Mutex& mutex, ConditionVariable& condition, nanoseconds limit,
               const std::function<bool()>& done) override FIRN_REQUIRES(mutex) {
    const nanoseconds deadline = clock().Now() + limit;
    while (!done()) {
      const nanoseconds now = clock().Now();
      if (now >= deadline) {
        return false;
      }
      condition.WaitFor(mutex, deadline - now);
    }
    return true;
  }
  void Pause(nanoseconds duration) override { std::this_thread::sleep_for(duration); }
  const Clock& clock() const override { return pool_->clock(); }

 private:
  const std::shared_ptr<ThreadPool> pool_;
  Strands strands_;  // Guarded by the pool's mutex.
};

std::shared_ptr<Scheduler> ThreadPool::MakeScheduler() {
  return std::make_shared<ThreadScheduler>(
      std::static_pointer_cast<ThreadPool>(shared_from_this()));
}

}  // namespace

std::shared_ptr<Scheduler> MakeThreadScheduler() {
  return std::make_shared<ThreadPool>(/*is_shared=*/false)->MakeScheduler();
}

std::shared_ptr<SharedThreads> MakeSharedThreads() {
  return std::make_shared<ThreadPool>(/*is_shared=*/true);
}

}  // namespace firn
