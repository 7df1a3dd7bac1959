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
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>

#include "base/check.h"
#include "env/posix_descriptor.h"
#include "env/timer_scope.h"
#include "env/usable_cpus.h"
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

// A scheduler runs on a pool that is either its own or shared. One mutex guards the pool's queues,
// timers and thread lifetimes; tasks run without it.

namespace {

using std::chrono::nanoseconds;

constexpr std::chrono::seconds kIdleThreadLifetime{10};

bool HasLowPriority(Lane::Work work) {
  return work == Lane::Work::kBackground || work == Lane::Work::kOptional;
}

bool IsAwaited(Lane::Work work) { return work != Lane::Work::kOverdue && !HasLowPriority(work); }

// Threads that serve one queue. The first stays; the others are optional.
struct ThreadGroup {
  std::string_view name;
  std::size_t threads_max = 1;
  Lane::Work work = Lane::Work::kShort;

  bool has_low_priority() const { return HasLowPriority(work); }
};

// Helpers are kept apart from the threads that run tasks. Each thread that has written a table
// retains about a megabyte in its malloc arena, and there are often far fewer tasks than helpers.
ThreadGroup HelpersOf(Lane::Work work, std::size_t threads) {
  if (IsAwaited(work)) {
    return {"firn-help", threads, Lane::Work::kLong};
  }
  return work == Lane::Work::kOverdue
             ? ThreadGroup{"firn-help-late", threads, work}
             : ThreadGroup{"firn-help-nice", threads, Lane::Work::kBackground};
}

// A new thread inherits the priority, and cannot raise it.
thread_local bool is_low_priority_thread = false;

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
  bool is_serial = true;
  std::size_t active = 0;  // Tasks that run, or are ready to.
};

using Strands = std::map<std::string_view, Strand>;  // By lane.

class ThreadPool final : public SharedThreads {
 public:
  ThreadPool(bool is_shared, unsigned threads)
      : is_shared_(is_shared), threads_max_(threads != 0 ? threads : std::max(2U, UsableCpus())) {}
  ~ThreadPool() override;
  std::shared_ptr<Scheduler> MakeScheduler() override;

  Result<void> Start(std::span<const Lane> lanes);
  void Submit(Strands& strands, Lane lane, std::function<void()> task);
  bool OfferWork(Lane::Work work, std::function<bool()> step);
  unsigned threads() const { return threads_max_; }
  // Drains a scheduler's tasks, including those submitted by other tasks.
  void Drain(const Strands& strands);
  TimerId Every(nanoseconds interval, std::function<void()> task);
  void Cancel(TimerId timer);
  const Clock& clock() const { return clock_; }

 private:
  using Threads = std::list<std::thread>;
  struct Offer {
    Lane::Work work;
    std::function<bool()> step;
  };
  struct Queue {
    ThreadGroup group;
    std::deque<Strand*> ready{};
    std::deque<Offer> offers{};
    std::size_t threads = 0;
    std::size_t busy = 0;
    ConditionVariable changed{};

    std::size_t load() const { return busy + ready.size() + offers.size(); }
  };
  struct Timer {
    nanoseconds interval;
    nanoseconds due;
    std::function<void()> task;
  };

  ThreadGroup GroupOf(Lane lane) const;
  Queue& QueueOf(const ThreadGroup& group) FIRN_REQUIRES(mutex_);
  Result<void> AddThread(Queue& queue) FIRN_REQUIRES(mutex_);
  // Returns false if the queue lacks a thread for `load` tasks at once, and none can start.
  bool TryProvideFor(Queue& queue, std::size_t load) FIRN_REQUIRES(mutex_);
  std::size_t LoadOf(Lane::Work work) const FIRN_REQUIRES(mutex_);
  // Whether a thread may help with such work if the pool gets `more` tasks.
  bool HasRoomForOffers(Lane::Work work, std::size_t more) const FIRN_REQUIRES(mutex_);
  Result<void> StartTimers() FIRN_REQUIRES(mutex_) {
    return StartThread(timer_thread_, [this] { RunTimers(); });
  }
  void StopTimers() FIRN_EXCLUDES(mutex_);
  void RunTasks(Queue& queue, Threads::iterator self) FIRN_EXCLUDES(mutex_);
  bool AwaitWork(Queue& queue) FIRN_REQUIRES(mutex_);
  void RunTask(Queue& queue) FIRN_REQUIRES(mutex_);
  void RunOffer(Queue& queue) FIRN_REQUIRES(mutex_);
  void RunTimers() FIRN_EXCLUDES(mutex_);

  const bool is_shared_;
  const unsigned threads_max_;
  const BootTimeClock clock_{};
  Mutex mutex_;
  std::map<std::string_view, Queue> queues_ FIRN_GUARDED_BY(mutex_);  // By thread group.
  ConditionVariable task_ended_;
  bool stopping_ FIRN_GUARDED_BY(mutex_) = false;
  Threads threads_ FIRN_GUARDED_BY(mutex_);
  Threads ended_ FIRN_GUARDED_BY(mutex_);  // The last one, which the next one joins.
  std::map<TimerId, Timer> timers_ FIRN_GUARDED_BY(mutex_);
  TimerId last_timer_ FIRN_GUARDED_BY(mutex_) = 0;
  TimerId running_timer_ FIRN_GUARDED_BY(mutex_) = 0;
  // A thread of low priority has left it to the timer thread to enlarge this queue.
  Queue* lacking_ FIRN_GUARDED_BY(mutex_) = nullptr;
  bool timers_stopping_ FIRN_GUARDED_BY(mutex_) = false;
  std::thread timer_thread_ FIRN_GUARDED_BY(mutex_);
  ConditionVariable timers_changed_;
};

ThreadPool::~ThreadPool() {
  StopTimers();
  Threads threads;
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    for (auto& [name, queue] : queues_) {
      queue.changed.NotifyAll();
    }
    threads.splice(threads.end(), threads_);
    threads.splice(threads.end(), ended_);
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
  const auto is_active = [](const auto& entry) { return entry.second.active > 0; };
  while (std::ranges::any_of(strands, is_active)) {  // A task may submit to any lane.
    task_ended_.Wait(mutex_);
  }
}

ThreadGroup ThreadPool::GroupOf(Lane lane) const {
  if (lane.work == Lane::Work::kBackground) {
    return {"firn-compact", threads_max_, lane.work};
  }
  if (lane.work == Lane::Work::kOverdue) {
    return {"firn-overdue", threads_max_, lane.work};
  }
  if (!is_shared_) {
    return {lane.name, lane.order == Lane::Order::kSerial ? 1 : threads_max_, lane.work};
  }
  if (lane.work == Lane::Work::kOptional) {
    return {"firn-scrubs", 1, lane.work};
  }
  // These wait for the disk much of the time.
  return {lane.work == Lane::Work::kLong ? "firn-flushes" : "firn-short",
          std::max(4U, threads_max_), lane.work};
}

ThreadPool::Queue& ThreadPool::QueueOf(const ThreadGroup& group) {
  Queue& queue = queues_[group.name];
  if (queue.threads == 0) {
    queue.group = group;
  }
  return queue;
}

Result<void> ThreadPool::Start(std::span<const Lane> lanes) {
  MutexLock lock(mutex_);
  for (const Lane lane : lanes) {
    if (Queue& queue = QueueOf(GroupOf(lane)); queue.threads == 0) {
      FIRN_TRY(AddThread(queue));
    }
  }
  return StartTimers();
}

Result<void> ThreadPool::AddThread(Queue& queue) {
  const auto thread = threads_.emplace(threads_.end());
  Result<void> started = StartThread(*thread, [this, &queue, thread] { RunTasks(queue, thread); });
  if (started) {
    ++queue.threads;
  } else {
    threads_.erase(thread);
  }
  return started;
}

bool ThreadPool::TryProvideFor(Queue& queue, std::size_t load) {
  if (load <= queue.threads || queue.threads >= queue.group.threads_max || stopping_) {
    return load <= queue.threads;
  }
  if (is_low_priority_thread && !queue.group.has_low_priority()) {
    lacking_ = &queue;
    timers_changed_.NotifyAll();
    return false;
  }
  return AddThread(queue).has_value();
}

void ThreadPool::Submit(Strands& strands, Lane lane, std::function<void()> task) {
  Queue* queue = nullptr;
  {
    MutexLock lock(mutex_);
    Strand& strand = strands[lane.name];
    strand.is_serial = lane.order == Lane::Order::kSerial;
    strand.tasks.push_back(std::move(task));
    if (strand.is_serial && strand.active > 0) {
      return;
    }
    ++strand.active;
    queue = &QueueOf(GroupOf(lane));
    queue->ready.push_back(&strand);
    if (!TryProvideFor(*queue, queue->load()) && queue->threads == 0) {
      AddThread(*queue).value();
    }
  }
  queue->changed.NotifyOne();  // Outside the mutex, so that the woken thread does not block on it.
}

std::size_t ThreadPool::LoadOf(Lane::Work work) const {
  std::size_t load = 0;
  for (const auto& [name, queue] : queues_) {
    load += queue.group.work == work ? queue.load() : 0;
  }
  return load;
}

// Work that someone waits for displaces background work, but leaves a CPU to the program, whose
// threads have the same priority.
bool ThreadPool::HasRoomForOffers(Lane::Work work, std::size_t more) const {
  const std::size_t program = work == Lane::Work::kUrgent ? 0 : 1;
  const std::size_t others =
      IsAwaited(work) ? program : LoadOf(Lane::Work::kBackground) + LoadOf(Lane::Work::kOverdue);
  return LoadOf(Lane::Work::kLong) + others + more <= threads_max_;
}

bool ThreadPool::OfferWork(Lane::Work work, std::function<bool()> step) {
  Queue* queue = nullptr;
  {
    MutexLock lock(mutex_);
    queue = &QueueOf(HelpersOf(work, threads_max_));
    if (!HasRoomForOffers(work, 1) || !TryProvideFor(*queue, queue->load() + 1)) {
      return false;
    }
    queue->offers.push_back({work, std::move(step)});
  }
  queue->changed.NotifyOne();
  return true;
}

void ThreadPool::RunTasks(Queue& queue, Threads::iterator self) {
  pthread_setname_np(pthread_self(), std::string(queue.group.name).c_str());
  is_low_priority_thread = queue.group.has_low_priority();
  if (is_low_priority_thread) {
    // On Linux, priority is per thread. Failure only affects performance.
    setpriority(PRIO_PROCESS, static_cast<id_t>(::syscall(SYS_gettid)), kLowPriority);
  }
  Threads earlier;
  {
    MutexLock lock(mutex_);
    while (AwaitWork(queue)) {
      ++queue.busy;
      queue.ready.empty() ? RunOffer(queue) : RunTask(queue);
      --queue.busy;
    }
    --queue.threads;
    if (!stopping_) {
      earlier.swap(ended_);
      ended_.splice(ended_.end(), threads_, self);
    }
  }
  for (std::thread& thread : earlier) {
    thread.join();
  }
}

// Returns false if the thread is to end.
bool ThreadPool::AwaitWork(Queue& queue) {
  const nanoseconds deadline = clock_.Now() + kIdleThreadLifetime;
  while (queue.ready.empty() && queue.offers.empty()) {
    const nanoseconds left = deadline - clock_.Now();
    if (stopping_ || (queue.threads > 1 && left.count() <= 0)) {
      return false;
    }
    queue.threads > 1 ? queue.changed.WaitFor(mutex_, left) : queue.changed.Wait(mutex_);
  }
  return true;
}

void ThreadPool::RunTask(Queue& queue) {
  Strand& strand = *queue.ready.front();
  queue.ready.pop_front();
  std::function<void()> task = std::move(strand.tasks.front());
  strand.tasks.pop_front();
  mutex_.Unlock();
  task();
  task = nullptr;  // Destroy its captures outside the mutex, before the lane looks idle.
  mutex_.Lock();
  if (strand.is_serial && !strand.tasks.empty()) {
    queue.ready.push_back(&strand);  // Round robin.
  } else {
    --strand.active;
  }
  task_ended_.NotifyAll();
}

void ThreadPool::RunOffer(Queue& queue) {
  Offer offer = std::move(queue.offers.front());
  queue.offers.pop_front();
  mutex_.Unlock();
  for (bool is_wanted = true; is_wanted && offer.step();) {
    MutexLock lock(mutex_);

    is_wanted = HasRoomForOffers(offer.work, 0);
  }
  offer.step = nullptr;
  mutex_.Lock();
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
  const TimerScope scope;
  mutex_.Lock();
  while (!timers_stopping_) {
    if (Queue* const queue = std::exchange(lacking_, nullptr)) {
      TryProvideFor(*queue, queue->threads + 1);
    }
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
  unsigned threads() const override { return pool_->threads(); }
  bool OfferWork(Lane::Work work, std::function<bool()> step) override {
    return pool_->OfferWork(work, std::move(step));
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

std::shared_ptr<Scheduler> MakeThreadScheduler(unsigned threads) {
  return std::make_shared<ThreadPool>(/*is_shared=*/false, threads)->MakeScheduler();
}

std::shared_ptr<SharedThreads> MakeSharedThreads(unsigned threads) {
  return std::make_shared<ThreadPool>(/*is_shared=*/true, threads);
}

}  // namespace firn
