// SPDX-License-Identifier: Apache-2.0
#include "work_queue.h"

#include <cstddef>

#include "base/clock.h"
#include "classes.h"
#include "values.h"

namespace firn::node {
namespace {

bool IsCombinable(const Task& task) { return task.write || task.read; }

// A result that JavaScript cannot represent rejects only its own promise.
void Settle(Napi::Env env, const Task& task, const Napi::Promise::Deferred& promise) {
  const Napi::HandleScope scope(env);
  if (!task.status) {
    promise.Reject(ErrorOf(env, task.status.error()).Value());
    return;
  }
  try {
    promise.Resolve(task.make_value ? task.make_value(env) : env.Undefined());
  } catch (const Napi::Error& error) {
    promise.Reject(error.Value());
  }
}

}  // namespace

Napi::Value WorkQueue::AddTask(Napi::Env env, Task task, std::initializer_list<WorkQueue*> after) {
  const auto promise = Napi::Promise::Deferred::New(env);
  if (is_idle()) {
    Classes::Of(env).dispatcher->Retain(this, [self = shared_from_this()] { self->Abandon(); });
  }
  task.called_at = MonotonicClock().Now();
  waiting_.push_back({std::move(task), promise});
  for (WorkQueue* const other : after) {
    if (other != nullptr && !other->is_idle()) {
      ++waiting_.back().awaited_queues;
      other->dependents_.push_back(
          {other->started_ + other->waiting_.size(), shared_from_this(), &waiting_.back()});
    }
  }
  StartReadyTasks(env);
  return promise.Promise();
}

Napi::Value WorkQueue::Pause(Napi::Env env) { return AddTask(env, {}); }

void WorkQueue::Resume(Napi::Env env) {
  is_paused_ = false;
  StartReadyTasks(env);
}

bool WorkQueue::IsNextReady() const {
  return !waiting_.empty() && !is_paused_ && waiting_.front().awaited_queues == 0;
}

bool WorkQueue::HasWorkerFor(const Task& task) const {
  constexpr std::size_t kConcurrentMax = 32;
  return running_.size() < workers_max_ ||
         (task.is_concurrent && running_.size() < kConcurrentMax &&
          running_.begin()->second.tasks.front().is_concurrent);
}

bool WorkQueue::CanBatch(const Task& first, const Task& next) const {
  return !first.is_concurrent && !next.is_concurrent && first.limit == next.limit &&
         (!has_slow_tasks_ || (IsCombinable(first) && IsCombinable(next)));
}

void WorkQueue::StartReadyTasks(Napi::Env env) {
  while (IsNextReady() && HasWorkerFor(waiting_.front().task)) {
    StartBatch(env);
  }
}

void WorkQueue::StartBatch(Napi::Env env) {
  constexpr std::size_t kTasksMax = 256;  // Bounds the latency of the batch's first task.
  const Number first = started_;
  Batch& batch = running_[first];
  while (IsNextReady() && batch.tasks.size() < kTasksMax &&
         (batch.tasks.empty() || CanBatch(batch.tasks.front(), waiting_.front().task))) {
    Pending& next = waiting_.front();
    is_paused_ = !next.task.run && !IsCombinable(next.task);
    batch.tasks.push_back(std::move(next.task));
    batch.promises.push_back(next.promise);
    waiting_.pop_front();
    ++started_;
  }
  batch.unsettled.reserve(batch.tasks.size());
  for (Task& task : batch.tasks) {
    batch.unsettled.push_back(&task);
  }
  // The dispatcher retains this queue until it is idle.
  const auto start = [this, env, first] { RunBatch(env, first); };
  std::shared_ptr<TaskLimit>& limit = batch.tasks.front().limit;
  if (limit == nullptr && default_limit_) {
    limit = default_limit_();
  }
  limit ? limit->Acquire(start) : start();
}

void WorkQueue::RunBatch(Napi::Env env, Number first) {
  Batch& batch = running_.at(first);
  Classes::Of(env).dispatcher->Run(
      [&batch] { batch.ended = RunFirstTasks(batch.unsettled); },
      [self = shared_from_this(), env, first] { self->SettleEndedTasks(env, first); },
      batch.tasks.front().interrupt);
}

// During a teardown Settle throws, which leaves this batch and all later tasks to Abandon.
void WorkQueue::SettleEndedTasks(Napi::Env env, Number first) {
  Batch& batch = running_.at(first);
  const std::span<Task*> ended = std::span(batch.unsettled).first(batch.ended);
  for (const Task* task : ended) {
    Settle(env, *task, batch.promises[static_cast<std::size_t>(task - batch.tasks.data())]);
  }
  batch.unsettled.erase(batch.unsettled.begin(), batch.unsettled.begin() + std::ssize(ended));
  batch.unsettled.empty() ? FinishBatch(env, first) : RunBatch(env, first);
}

void WorkQueue::FinishBatch(Napi::Env env, Number first) {
  if (const std::shared_ptr<TaskLimit>& limit = running_.at(first).tasks.front().limit) {
    limit->Release();
  }
  running_.erase(first);
  // All dependents become ready before one starts, so that they can be combined.
  std::vector<std::shared_ptr<WorkQueue>> unblocked;
  const Number finished = running_.empty() ? started_ : running_.begin()->first;
  for (; !dependents_.empty() && dependents_.front().end <= finished; dependents_.pop_front()) {
    --dependents_.front().pending->awaited_queues;
    unblocked.push_back(std::move(dependents_.front().queue));
  }
  for (const std::shared_ptr<WorkQueue>& queue : unblocked) {
    queue->StartReadyTasks(env);
  }
  StartReadyTasks(env);
  if (is_idle()) {
    Classes::Of(env).dispatcher->Release(this);
  }
}

// Tasks may refer to their queue, and would then keep the database locked.
void WorkQueue::Abandon() {
  dependents_.clear();
  waiting_.clear();
  running_.clear();
}

}  // namespace firn::node
