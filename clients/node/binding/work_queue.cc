// SPDX-License-Identifier: Apache-2.0
#include "work_queue.h"

#include <iterator>

#include "base/clock.h"
#include "classes.h"
#include "values.h"

namespace firn::node {
namespace {

bool IsPause(const Work& work) { return !work.task && !work.run && !work.write; }

bool CanShareCall(const Work& work, bool is_queue_fast) {
  return work.write || (is_queue_fast && !work.task && !work.is_slow && !work.is_concurrent);
}

}  // namespace

Napi::Value WorkQueue::Add(Napi::Env env, Work work, std::initializer_list<WorkQueue*> after) {
  const auto promise = Napi::Promise::Deferred::New(env);
  Push(env, std::move(work), promise, after);
  return promise.Promise();
}

void WorkQueue::Push(Napi::Env env, Work work, std::optional<Napi::Promise::Deferred> promise,
                     std::initializer_list<WorkQueue*> after) {
  if (is_idle()) {
    env_ = env;
    dispatcher_ = Classes::Of(env).dispatcher.get();
    dispatcher_->Retain(shared_from_this());
  }
  List added;
  added.push_back({std::move(work), promise, next_number_, MonotonicClock().Now()});
  for (WorkQueue* const other : after) {
    if (other != nullptr && !other->is_idle()) {
      ++added.front().awaited_queues;
      other->dependents_.push_back({other->next_number_, shared_from_this(), &added.front()});
    }
  }
  ++next_number_;
  waiting_.splice(waiting_.end(), added);
  Schedule();
}

void WorkQueue::Resume() {
  is_paused_ = false;
  Schedule();
}

void WorkQueue::CancelForClose() {
  cancelled_end_ = next_number_;
  for (const Pending& pending : running_) {
    dispatcher_->loop()->Cancel(pending.call);
  }
}

bool WorkQueue::CanStart() const {
  constexpr std::size_t kConcurrentMax = 32;
  if (waiting_.empty() || is_paused_ || waiting_.front().awaited_queues > 0) {
    return false;
  }
  return calls_ < policy_.calls_max ||
         (calls_ < kConcurrentMax && waiting_.front().work.is_concurrent &&
          running_.front().work.is_concurrent);
}

void WorkQueue::Schedule() {
  if (!is_scheduled_ && CanStart()) {
    is_scheduled_ = true;
    const bool starts_now =
        policy_.is_fast && calls_ == 0 && !waiting_.front().work.starts_next_turn;
    starts_now ? dispatcher_->StartNow(*this) : dispatcher_->StartSoon(shared_from_this());
  }
}

void WorkQueue::StartReady() {
  is_scheduled_ = false;
  async::Loop& loop = *dispatcher_->loop();
  while (loop.is_usable() && CanStart()) {
    std::vector<Work*> batch = NextBatch();
    const std::size_t count = batch.size();
    const auto first = waiting_.begin();
    running_.splice(running_.end(), waiting_, first, std::next(first, std::ssize(batch)));
    const Pending& last = running_.back();
    is_paused_ = IsPause(last.work);
    ++calls_;
    first->call = loop.Start(TaskFor(std::move(batch), last.called_at),
                             [self = shared_from_this(), first, count](const Result<void>& end) {
                               self->Finish(first, count, end);
                             });
    loop.Backdate(first->call, last.called_at);
    if (last.number < cancelled_end_) {
      loop.Cancel(first->call);
    }
  }
}

std::vector<Work*> WorkQueue::NextBatch() {
  const std::size_t size_max = policy_.is_fast ? 256 : 1000;  // Bounds the first one's latency.
  std::vector<Work*> batch{&waiting_.front().work};
  if (!CanShareCall(*batch.front(), policy_.is_fast)) {
    return batch;
  }
  for (auto next = std::next(waiting_.begin());
       next != waiting_.end() && next->awaited_queues == 0 && batch.size() < size_max &&
       !IsPause(*batch.back()) && CanShareCall(next->work, policy_.is_fast);
       ++next) {
    batch.push_back(&next->work);
  }
  batch.resize(policy_.is_fast ? batch.size() : CountCombined(batch));
  return batch;
}

Task<void> WorkQueue::TaskFor(std::vector<Work*> batch, std::chrono::nanoseconds called_at) const {
  Work& first = *batch.front();
  if (first.task) {
    return *std::move(first.task);
  }
  if (first.write && !policy_.is_fast) {
    return WriteCombined(std::move(batch));
  }
  return RunOnThread(first.is_slow ? JobKind::kOther : policy_.threads, std::move(batch),
                     called_at);
}

// During a teardown Settle throws, which leaves the rest to Abandon.
void WorkQueue::Finish(List::iterator first, std::size_t count, const Result<void>& outcome) {
  for (; count > 0; --count) {
    Settle(*first, outcome ? first->work.status : outcome);
    first = running_.erase(first);
  }
  --calls_;
  const List& rest = running_.empty() ? waiting_ : running_;
  const Number ended = rest.empty() ? next_number_ : rest.front().number;
  // All dependents become ready before one starts, so that they can be combined.
  std::vector<std::shared_ptr<WorkQueue>> unblocked;
  for (; !dependents_.empty() && dependents_.front().end <= ended; dependents_.pop_front()) {
    --dependents_.front().pending->awaited_queues;
    unblocked.push_back(std::move(dependents_.front().queue));
  }
  for (const std::shared_ptr<WorkQueue>& queue : unblocked) {
    queue->Schedule();
  }
  is_idle() ? dispatcher_->Release(this) : Schedule();
}

// A result that JavaScript cannot represent rejects only its own promise.
void WorkQueue::Settle(const Pending& pending, const Result<void>& status) {
  successes_ += status ? 1 : 0;
  if (!pending.promise) {
    return;
  }
  const Napi::Env env(env_);
  const Napi::HandleScope scope(env);
  if (!status && pending.number < cancelled_end_) {
    const Error closed{ErrorCode::kClosed,
                       "the database was closed while the cluster did not answer"};
    return pending.promise->Reject(ErrorOf(env, closed).Value());
  }
  if (!status) {
    return pending.promise->Reject(ErrorOf(env, status.error()).Value());
  }
  try {
    const Work& work = pending.work;
    pending.promise->Resolve(work.make_value ? work.make_value(env) : env.Undefined());
  } catch (const Napi::Error& error) {
    pending.promise->Reject(error.Value());
  }
}

void WorkQueue::Interrupt() {
  for (const Pending& pending : running_) {
    if (pending.work.interrupt) {
      pending.work.interrupt();
    }
  }
}

// Work may refer to its queue, and would then keep the database locked.
void WorkQueue::Abandon() {
  dependents_.clear();
  waiting_.clear();
  running_.clear();
}

}  // namespace firn::node
