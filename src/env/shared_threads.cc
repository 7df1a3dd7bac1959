// SPDX-License-Identifier: Apache-2.0
#include "env/shared_threads.h"

#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <deque>
#include <thread>
#include <utility>
#include <vector>

#include "base/check.h"
#include "env/thread_start.h"

namespace firn {
namespace {

// Lanes whose tasks may take as long are served by the same threads.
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
  bool is_taken = false;  // By a thread, or in line for one.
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

  // Of this one nothing is used but its clock, its waiting and the thread of its timers.
  const std::shared_ptr<Scheduler> timers_ = MakeThreadScheduler();
  Mutex mutex_;
  std::array<Queue, kThreadsOf.size()> queues_ FIRN_GUARDED_BY(mutex_);
  ConditionVariable task_ended_;
  bool is_ending_ FIRN_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_ FIRN_GUARDED_BY(mutex_);
};

class LanesOnThreads final : public Scheduler {
 public:
  explicit LanesOnThreads(std::shared_ptr<Threads> threads) : threads_(std::move(threads)) {}
  ~LanesOnThreads() override { threads_->AwaitEnd(strands_); }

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
  std::array<Strand, kLaneCount> strands_;  // Under the mutex of the threads.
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
  return std::make_shared<LanesOnThreads>(std::static_pointer_cast<Threads>(shared_from_this()));
}

Result<void> Threads::Start() {
  MutexLock lock(mutex_);
  if (!threads_.empty()) {
    return {};
  }
  for (std::size_t group = 0; group < kThreadsOf.size(); ++group) {
    for (int i = 0; i < kThreadsOf[group]; ++i) {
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
    // On Linux the priority is the thread's. Refusal leaves it as it was, which is only slower.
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
    task = nullptr;  // What it holds ends outside the mutex, and before the lane looks idle.
    mutex_.Lock();
    strand.is_taken = !strand.tasks.empty();
    if (strand.is_taken) {
      queue.ready.push_back(&strand);  // Behind those of others.
      queue.changed.NotifyOne();
    }
    task_ended_.NotifyAll();
  }
  mutex_.Unlock();
}

void Threads::AwaitEnd(std::array<Strand, kLaneCount>& strands) {
  MutexLock lock(mutex_);
  for (Strand& strand : strands) {
    while (strand.is_taken) {
      task_ended_.Wait(mutex_);
    }
  }
}

}  // namespace

std::shared_ptr<SharedThreads> MakeSharedThreads() { return std::make_shared<Threads>(); }

}  // namespace firn
