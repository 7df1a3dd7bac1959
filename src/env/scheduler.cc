// SPDX-License-Identifier: Apache-2.0
#include "env/scheduler.h"

#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <deque>
#include <map>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "base/check.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn {

// --- Starting threads.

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
  } catch (const std::system_error& refused) {
    Error error = posix::SystemError("start", "a thread", refused.code().value());
    error.context += ": end others, or raise the limit (ulimit -u, pids.max of the control group)";
    return error;
  }
  return {};
}

// --- Thread scheduler.
//
// One mutex guards the queues, timers and thread lifetimes; tasks run without it. The destructor
// drains all tasks, including those submitted by other tasks, before it stops the threads.

namespace {

using std::chrono::nanoseconds;

// Indexed by lane. The kernel truncates names to 15 bytes.
constexpr std::array<const char*, kLaneCount> kThreadNames = {
    "firn-flush",   "firn-compact", "firn-raft-log", "firn-replica",  "firn-transfer",
    "firn-prepare", "firn-sync",    "firn-watch",    "firn-catch-up", "firn-log-sync"};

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

class ThreadScheduler final : public Scheduler {
 public:
  ~ThreadScheduler() override;

  Result<void> Start(std::span<const Lane> lanes) override;
  void Submit(Lane lane, std::function<void()> task) override;
  TimerId Every(nanoseconds interval, std::function<void()> task) override;
  void Cancel(TimerId timer) override;
  void Wait(Mutex& mutex, ConditionVariable& condition, const std::function<bool()>& done) override
      FIRN_REQUIRES(mutex) {
    while (!done()) {
      condition.Wait(mutex);
    }
  }
  bool WaitFor(Mutex& mutex, ConditionVariable& condition, nanoseconds limit,
               const std::function<bool()>& done) override FIRN_REQUIRES(mutex);
  void Pause(nanoseconds duration) override { std::this_thread::sleep_for(duration); }
  const Clock& clock() const override { return clock_; }

 private:
  struct LaneState {
    std::deque<std::function<void()>> tasks;
    bool running = false;
    std::thread thread;
    ConditionVariable changed;
  };
  struct Timer {
    nanoseconds interval;
    nanoseconds due;
    std::function<void()> task;
  };

  Result<void> StartLane(Lane lane) FIRN_REQUIRES(mutex_);
  Result<void> StartTimers() FIRN_REQUIRES(mutex_);
  void RunLane(Lane lane) FIRN_EXCLUDES(mutex_);
  void RunTimers() FIRN_EXCLUDES(mutex_);
  bool LanesIdle() const FIRN_REQUIRES(mutex_);

  const BootTimeClock clock_{};
  Mutex mutex_;
  bool ending_ FIRN_GUARDED_BY(mutex_) = false;
  std::array<LaneState, kLaneCount> lanes_ FIRN_GUARDED_BY(mutex_);
  ConditionVariable lane_idle_;
  std::map<TimerId, Timer> timers_ FIRN_GUARDED_BY(mutex_);
  TimerId last_timer_ FIRN_GUARDED_BY(mutex_) = 0;
  TimerId running_timer_ FIRN_GUARDED_BY(mutex_) = 0;
  bool timers_ending_ FIRN_GUARDED_BY(mutex_) = false;
  std::thread timer_thread_ FIRN_GUARDED_BY(mutex_);
  ConditionVariable timers_changed_;
};

ThreadScheduler::~ThreadScheduler() {
  std::array<std::thread, kLaneCount> lane_threads;
  std::thread timer_thread;
  {
    MutexLock lock(mutex_);
    timers_ending_ = true;
    timers_changed_.NotifyAll();
    timer_thread = std::move(timer_thread_);
  }
  if (timer_thread.joinable()) {
    timer_thread.join();
  }
  {
    MutexLock lock(mutex_);
    while (!LanesIdle()) {
      lane_idle_.Wait(mutex_);
    }
    ending_ = true;
    for (std::size_t i = 0; i < lanes_.size(); ++i) {
      lanes_[i].changed.NotifyAll();
      lane_threads[i] = std::move(lanes_[i].thread);
    }
  }
  for (std::thread& thread : lane_threads) {
    if (thread.joinable()) {
      thread.join();
    }
  }
}

bool ThreadScheduler::LanesIdle() const {
  for (const LaneState& lane : lanes_) {
    if (lane.running || !lane.tasks.empty()) {
      return false;
    }
  }
  return true;
}

Result<void> ThreadScheduler::Start(std::span<const Lane> lanes) {
  MutexLock lock(mutex_);
  for (const Lane lane : lanes) {
    FIRN_TRY(StartLane(lane));
  }
  return StartTimers();
}

Result<void> ThreadScheduler::StartLane(Lane lane) {
  return StartThread(lanes_[static_cast<std::size_t>(lane)].thread,
                     [this, lane] { RunLane(lane); });
}

Result<void> ThreadScheduler::StartTimers() {
  return StartThread(timer_thread_, [this] { RunTimers(); });
}

void ThreadScheduler::Submit(Lane lane, std::function<void()> task) {
  ConditionVariable* changed = nullptr;
  {
    MutexLock lock(mutex_);
    LaneState& state = lanes_[static_cast<std::size_t>(lane)];
    state.tasks.push_back(std::move(task));
    StartLane(lane).value();
    changed = &state.changed;
  }
  changed->NotifyOne();  // Outside the mutex, so that the woken thread does not block on it.
}

void ThreadScheduler::RunLane(Lane lane) {
  pthread_setname_np(pthread_self(), kThreadNames[static_cast<std::size_t>(lane)]);
  if (lane == Lane::kCompaction) {
    // On Linux, priority is per thread. Failure only affects performance.
    setpriority(PRIO_PROCESS, static_cast<id_t>(::syscall(SYS_gettid)), kLowPriority);
  }
  mutex_.Lock();
  LaneState& state = lanes_[static_cast<std::size_t>(lane)];
  while (true) {
    while (state.tasks.empty() && !ending_) {
      state.changed.Wait(mutex_);
    }
    if (state.tasks.empty()) {
      break;
    }
    std::function<void()> task = std::move(state.tasks.front());
    state.tasks.pop_front();
    state.running = true;
    mutex_.Unlock();
    task();
    task = nullptr;  // Destroy its captures outside the mutex, before the lane looks idle.
    mutex_.Lock();
    state.running = false;
    lane_idle_.NotifyAll();
  }
  mutex_.Unlock();
}

TimerId ThreadScheduler::Every(nanoseconds interval, std::function<void()> task) {
  MutexLock lock(mutex_);
  const TimerId id = ++last_timer_;
  timers_[id] = {interval, clock_.Now() + interval, std::move(task)};
  StartTimers().value();
  timers_changed_.NotifyAll();
  return id;
}

void ThreadScheduler::Cancel(TimerId timer) {
  MutexLock lock(mutex_);
  timers_.erase(timer);
  while (running_timer_ == timer) {
    timers_changed_.Wait(mutex_);
  }
}

void ThreadScheduler::RunTimers() {
  pthread_setname_np(pthread_self(), "firn-timers");
  mutex_.Lock();
  while (!timers_ending_) {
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

bool ThreadScheduler::WaitFor(Mutex& mutex, ConditionVariable& condition, nanoseconds limit,
                              const std::function<bool()>& done) {
  const nanoseconds deadline = clock_.Now() + limit;
  while (!done()) {
    const nanoseconds now = clock_.Now();
    if (now >= deadline) {
      return false;
    }
    condition.WaitFor(mutex, deadline - now);
  }
  return true;
}

}  // namespace

std::shared_ptr<Scheduler> MakeThreadScheduler() { return std::make_shared<ThreadScheduler>(); }

// --- Shared threads.

namespace {

// Lanes with similar task durations share threads.
enum class Group : std::uint8_t { kFlushes, kMerges, kShort };
constexpr std::array kThreadsOf = {4, 2, 2};
constexpr std::array kNamesOf = {"firn-flushes", "firn-merges", "firn-short"};

constexpr Group GroupOf(Lane lane) {
  switch (lane) {
    case Lane::kFlush: return Group::kFlushes;
    case Lane::kCompaction:
    case Lane::kTransfer: return Group::kMerges;
    default: return Group::kShort;
  }
}

// The tasks of one lane of one scheduler.
struct Strand {
  std::deque<std::function<void()>> tasks;
  bool is_taken = false;  // Running or queued.
};

class Threads final : public SharedThreads {
 public:
  ~Threads() override;
  std::shared_ptr<Scheduler> MakeScheduler() override;

  Result<void> Start() FIRN_EXCLUDES(mutex_);
  void Submit(Strand& strand, Lane lane, std::function<void()> task) FIRN_EXCLUDES(mutex_);
  void AwaitEnd(std::array<Strand, kLaneCount>& strands) FIRN_EXCLUDES(mutex_);
  Scheduler& timers() { return *timers_; }

 private:
  struct Queue {
    std::deque<Strand*> ready;
    ConditionVariable changed;
  };
  void Run(Group group) FIRN_EXCLUDES(mutex_);

  // Used only for its clock, waits and timer thread.
  const std::shared_ptr<Scheduler> timers_ = MakeThreadScheduler();
  Mutex mutex_;
  std::array<Queue, kThreadsOf.size()> queues_ FIRN_GUARDED_BY(mutex_);
  ConditionVariable task_ended_;
  bool is_ending_ FIRN_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_ FIRN_GUARDED_BY(mutex_);
};

class PooledScheduler final : public Scheduler {
 public:
  explicit PooledScheduler(std::shared_ptr<Threads> threads) : threads_(std::move(threads)) {}
  ~PooledScheduler() override { threads_->AwaitEnd(strands_); }

  Result<void> Start(std::span<const Lane>) override {
    FIRN_TRY(threads_->Start());
    return threads_->timers().Start({});
  }
  void Submit(Lane lane, std::function<void()> task) override {
    threads_->Submit(strands_[static_cast<std::size_t>(lane)], lane, std::move(task));
  }
  TimerId Every(std::chrono::nanoseconds interval, std::function<void()> task) override {
    return threads_->timers().Every(interval, std::move(task));
  }
  void Cancel(TimerId timer) override { threads_->timers().Cancel(timer); }
  void Wait(Mutex& mutex, ConditionVariable& condition, const std::function<bool()>& done) override
      FIRN_REQUIRES(mutex) {
    threads_->timers().Wait(mutex, condition, done);
  }
  bool WaitFor(Mutex& mutex, ConditionVariable& condition, std::chrono::nanoseconds limit,
               const std::function<bool()>& done) override FIRN_REQUIRES(mutex) {
    return threads_->timers().WaitFor(mutex, condition, limit, done);
  }
  void Pause(std::chrono::nanoseconds duration) override { threads_->timers().Pause(duration); }
  const Clock& clock() const override { return threads_->timers().clock(); }

 private:
  const std::shared_ptr<Threads> threads_;
  std::array<Strand, kLaneCount> strands_;  // Guarded by the mutex of `threads_`.
};

Threads::~Threads() {
  std::vector<std::thread> threads;
  {
    MutexLock lock(mutex_);
    is_ending_ = true;
    for (Queue& queue : queues_) {
      queue.changed.NotifyAll();
    }
    threads = std::move(threads_);
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
}

std::shared_ptr<Scheduler> Threads::MakeScheduler() {
  return std::make_shared<PooledScheduler>(std::static_pointer_cast<Threads>(shared_from_this()));
}

Result<void> Threads::Start() {
  MutexLock lock(mutex_);
  std::size_t wanted = 0;  // After a failure, the next call starts the missing threads.
  for (std::size_t group = 0; group < kThreadsOf.size(); ++group) {
    wanted += static_cast<std::size_t>(kThreadsOf[group]);
    while (threads_.size() < wanted) {
      std::thread thread;
      FIRN_TRY(StartThread(thread, [this, group] { Run(static_cast<Group>(group)); }));
      threads_.push_back(std::move(thread));
    }
  }
  return {};
}

void Threads::Submit(Strand& strand, Lane lane, std::function<void()> task) {
  MutexLock lock(mutex_);
  strand.tasks.push_back(std::move(task));
  if (!std::exchange(strand.is_taken, true)) {
    Queue& queue = queues_[static_cast<std::size_t>(GroupOf(lane))];
    queue.ready.push_back(&strand);
    queue.changed.NotifyOne();
  }
}

void Threads::Run(Group group) {
  pthread_setname_np(pthread_self(), kNamesOf[static_cast<std::size_t>(group)]);
  if (group == Group::kMerges) {
    // On Linux, priority is per thread. Failure only affects performance.
    setpriority(PRIO_PROCESS, static_cast<id_t>(::syscall(SYS_gettid)), kLowPriority);
  }
  mutex_.Lock();
  Queue& queue = queues_[static_cast<std::size_t>(group)];
  for (;;) {
    while (queue.ready.empty() && !is_ending_) {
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
    strand.is_taken = !strand.tasks.empty();
    if (strand.is_taken) {
      queue.ready.push_back(&strand);  // Round robin.
      queue.changed.NotifyOne();
    }
    task_ended_.NotifyAll();
  }
  mutex_.Unlock();
}

void Threads::AwaitEnd(std::array<Strand, kLaneCount>& strands) {
  MutexLock lock(mutex_);
  while (std::ranges::any_of(strands, &Strand::is_taken)) {  // A task may submit to any lane.
    task_ended_.Wait(mutex_);
  }
}

}  // namespace

std::shared_ptr<SharedThreads> MakeSharedThreads() { return std::make_shared<Threads>(); }

}  // namespace firn
