// SPDX-License-Identifier: Apache-2.0
#include "work_queue.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "values.h"

namespace firn::node {

// Deletes itself on completion.
class WorkQueue::Worker final : public Napi::AsyncWorker {
 public:
  Worker(Napi::Env env, std::shared_ptr<WorkQueue> queue, std::vector<Pending> pending)
      : Napi::AsyncWorker(env), queue_(std::move(queue)), pending_(std::move(pending)) {}

  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;
  // Abandoned tasks may refer to their queue, and would then keep the database locked.
  ~Worker() override {
    if (!has_ended_) {
      queue_->waiting_.clear();
      queue_->when_idle_.clear();
    }
  }

  void Execute() override {
    for (Pending& task : pending_) {
      task.status = task.run ? task.run() : Result<void>();
    }
  }
  // During environment teardown every call throws, which abandons this batch and all queued tasks.
  void OnOK() override {
    for (const Pending& task : pending_) {
      const Napi::HandleScope scope(Env());
      Settle(task);
    }
    pending_.clear();
    queue_->End(Env());
    has_ended_ = true;
  }

 private:
  // A result that JavaScript cannot represent rejects only its own promise.
  void Settle(const Pending& task) const {
    if (!task.status) {
      task.promise.Reject(ErrorOf(Env(), task.status.error()).Value());
      return;
    }
    try {
      task.promise.Resolve(task.make_value ? task.make_value(Env()) : Env().Undefined());
    } catch (const Napi::Error& error) {
      task.promise.Reject(error.Value());
    }
  }

  std::shared_ptr<WorkQueue> queue_;
  std::vector<Pending> pending_;
  bool has_ended_ = false;
};

Napi::Value WorkQueue::Add(Napi::Env env, std::function<Result<void>()> run,
                           std::function<Napi::Value(Napi::Env)> make_value) {
  waiting_.push_back({std::move(run), std::move(make_value), Napi::Promise::Deferred::New(env)});
  const Napi::Promise promise = waiting_.back().promise.Promise();
  StartIfPossible(env);
  return promise;
}

Napi::Value WorkQueue::AddAfter(Napi::Env env, WorkQueue& other,
                                std::function<Result<void>()> run) {
  const auto promise = Napi::Promise::Deferred::New(env);
  const auto is_ready = std::make_shared<bool>(false);
  waiting_.push_back({std::move(run), nullptr, promise, {}, is_ready});
  other.WhenIdle([self = shared_from_this(), env, is_ready] {
    *is_ready = true;
    self->StartIfPossible(env);
  });
  return promise.Promise();
}

Napi::Value WorkQueue::Pause(Napi::Env env) { return Add(env, nullptr); }

void WorkQueue::Resume(Napi::Env env) {
  is_paused_ = false;
  StartIfPossible(env);
}

void WorkQueue::WhenIdle(std::function<void()> then) {
  if (workers_ == 0) {
    then();
  } else {
    when_idle_.push_back(std::move(then));
  }
}

bool WorkQueue::CanStartNext() const {
  return !waiting_.empty() && !is_paused_ &&
         (waiting_.front().is_ready == nullptr || *waiting_.front().is_ready);
}

void WorkQueue::StartIfPossible(Napi::Env env) {
  constexpr std::size_t kTasksMax = 256;  // Bounds the latency of the batch's first task.
  if (!CanStartNext() || workers_ == workers_max_) {
    return;
  }
  std::vector<Pending> pending;
  pending.reserve(std::min(kTasksMax, waiting_.size()));
  while (CanStartNext() && pending.size() < kTasksMax) {
    is_paused_ = !waiting_.front().run;
    pending.push_back(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  ++workers_;
  (new Worker(env, shared_from_this(), std::move(pending)))->Queue();
}

void WorkQueue::End(Napi::Env env) {
  --workers_;
  StartIfPossible(env);
  if (workers_ == 0) {
    for (const auto& then : std::exchange(when_idle_, {})) {
      then();
    }
  }
}

}  // namespace firn::node
