// SPDX-License-Identifier: Apache-2.0
#include "db/async/workers.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "db/async/hold_requests.h"
#include "db/async/local_write.h"
#include "db/write/gate_proxy.h"
#include "env/thread_group.h"

namespace firn::async {
namespace {

// Reads overlap their disk accesses, and writes share their syncs. A thread that waits for a hold
// costs only its stack. Further jobs of a kind wait in order.
constexpr std::size_t kReadThreadsMax = 16;
constexpr std::size_t kWriteThreadsMax = 32;
constexpr std::size_t kHeldThreadsMax = 256;
// One write may wake thousands of streams. They must leave the cores to the other calls.
constexpr std::size_t kWatchThreadsMax = 2;

ThreadGroup::Policy PolicyOf(JobKind kind, std::size_t other_threads_max) {
  switch (kind) {
    case JobKind::kRead: return {.name = "firn-reads", .threads_max = kReadThreadsMax};
    case JobKind::kWrite: return {.name = "firn-writes", .threads_max = kWriteThreadsMax};
    case JobKind::kHeld:
    case JobKind::kHeldHolder: return {.name = "firn-held", .threads_max = kHeldThreadsMax};
    case JobKind::kHold: return {.name = "firn-holds", .threads_max = HoldRequests::kRequestsMax};
    case JobKind::kWatch: return {.name = "firn-watches", .threads_max = kWatchThreadsMax};
    case JobKind::kOther: break;
  }
  return {.name = "firn-calls", .threads_max = other_threads_max};
}

bool IsWrite(JobKind kind) {
  return kind == JobKind::kWrite || kind == JobKind::kHeld || kind == JobKind::kHeldHolder;
}

}  // namespace

struct Workers::Group {
  explicit Group(const ThreadGroup::Policy& policy) : threads(policy, nullptr) {}

  ThreadGroup::Strand jobs;
  ThreadGroup threads;
};

// Either a thread runs it or Cancel drops it, and that one wakes the task. A dropped job stays in
// its queue, where nothing follows its references.
class Workers::Job final : public TaskRunner::Wait {
 public:
  Job(Workers& workers, TaskRunner& runner) : workers_(workers), runner_(runner) {}

  void Run() {
    if (!is_claimed_.exchange(true)) {
      proxy.Run(*work);
      runner_.Wake();
    }
  }

  // The loop is signalled after the last outcome, so that the next writes begin in one turn again.
  static void RunTogether(std::vector<std::shared_ptr<Job>>& jobs) {
    std::erase_if(jobs, [](const auto& job) { return job->is_claimed_.exchange(true); });
    std::vector<decltype(Job::write)> writes(jobs.size());
    std::ranges::transform(jobs, writes.begin(), &Job::write);
    WriteTogether(writes);
    std::function<void()> signal;
    for (const std::shared_ptr<Job>& job : jobs) {
      if (std::function<void()> own = job->runner_.WakeWithoutSignal()) {
        signal = std::move(own);
      }
    }
    if (signal) {
      signal();
    }
  }

  void Cancel() override {
    proxy.is_cancelled = true;
    if (!is_claimed_.exchange(true)) {
      was_dropped = true;
      runner_.WakeHere();
    } else if (IsWrite(kind) && !proxy.is_waiting) {
      is_unsettled = true;
      ++workers_.unsettled_writes_;
    }
  }

  JobKind kind = JobKind::kOther;
  const std::function<void()>* work = nullptr;
  LocalWrite* write = nullptr;     // Instead of `work`.
  const Engine* engine = nullptr;  // That of `write`.
  GateProxy proxy;
  bool was_dropped = false;
  bool is_unsettled = false;

 private:
  Workers& workers_;
  TaskRunner& runner_;
  std::atomic<bool> is_claimed_{false};
};

Workers::Workers(std::size_t other_threads_max) : other_threads_max_(other_threads_max) {}
Workers::~Workers() = default;

Task<void> Workers::Run(JobKind kind, const std::function<void()>& work, const void* holder) {
  TaskRunner* const runner = co_await CurrentRunner();
  for (; !runner->is_cancelled();
       kind = holder != nullptr ? JobKind::kHeldHolder : JobKind::kHeld) {
    FIRN_CO_TRY(Prepare(kind));
    const auto job = std::make_shared<Job>(*this, *runner);
    job->kind = kind;
    job->work = &work;
    job->proxy.holder = holder;
    job->proxy.may_wait = kind != JobKind::kWrite;
    Submit(job);
    co_await runner->Sleep(*job);
    NoteEnd(*job);
    if (!job->was_dropped && !job->proxy.was_stopped) {
      co_return {};
    }
  }
  co_return CancelledCall();
}

Task<void> Workers::Join(LocalWrite& write) {
  TaskRunner* const runner = co_await CurrentRunner();
  if (runner->is_cancelled()) {
    co_return CancelledCall();
  }
  FIRN_CO_TRY(Prepare(JobKind::kWrite));
  const auto job = std::make_shared<Job>(*this, *runner);
  job->kind = JobKind::kWrite;
  job->write = &write;
  job->engine = &write.database.engine();
  Submit(job);
  co_await runner->Sleep(*job);
  NoteEnd(*job);
  co_return job->was_dropped ? CancelledCall() : Result<void>();
}

void Workers::EndTurn() {
  if (joined_.empty()) {
    return;
  }
  std::map<const Engine*, std::vector<std::shared_ptr<Job>>> by_engine;
  for (std::shared_ptr<Job>& job : joined_) {
    by_engine[job->engine].push_back(std::move(job));
  }
  joined_.clear();
  Group& group = *groups_[static_cast<std::size_t>(JobKind::kWrite)];
  for (auto& [engine, own] : by_engine) {
    group.threads.Submit(group.jobs, SIZE_MAX,
                         [jobs = std::move(own)]() mutable { Job::RunTogether(jobs); });
  }
}

void Workers::NoteEnd(const Job& job) {
  if (job.is_unsettled && --unsettled_writes_ == 0) {
    for (std::shared_ptr<Job>& deferred : std::exchange(deferred_, {})) {
      Submit(std::move(deferred));
    }
  }
}

// A group keeps its first thread, so only this step can fail for lack of threads.
Result<void> Workers::Prepare(JobKind kind) {
  if (std::unique_ptr<Group>& group = groups_[static_cast<std::size_t>(kind)]; group == nullptr) {
    auto started = std::make_unique<Group>(PolicyOf(kind, other_threads_max_));
    FIRN_TRY(started->threads.Start(1));
    group = std::move(started);
  }
  return {};
}

void Workers::Submit(std::shared_ptr<Job> job) {
  if (unsettled_writes_ > 0) {
    return deferred_.push_back(std::move(job));
  }
  if (job->write != nullptr) {
    return joined_.push_back(std::move(job));
  }
  Group& group = *groups_[static_cast<std::size_t>(job->kind)];
  group.threads.Submit(group.jobs, SIZE_MAX, [job = std::move(job)] { job->Run(); });
}

void Workers::Stop() { groups_ = {}; }

// It polls, so that no job pays for a notification that only an exit needs.
void Workers::AwaitIdle(std::chrono::nanoseconds limit) const {
  const auto is_busy = [](const std::unique_ptr<Group>& group) {
    return group != nullptr && group->threads.load() > 0;
  };
  const MonotonicClock clock;
  const std::chrono::nanoseconds deadline = clock.Now() + limit;
  Mutex mutex;
  const MutexLock lock(mutex);
  for (ConditionVariable pause; std::ranges::any_of(groups_, is_busy) && clock.Now() < deadline;) {
    pause.WaitFor(mutex, std::chrono::milliseconds(1));
  }
}

bool Workers::IsJobCancelled() {
  const GateProxy* const proxy = GateProxy::OfThisThread();
  return proxy != nullptr && proxy->is_cancelled;
}

}  // namespace firn::async
