// SPDX-License-Identifier: Apache-2.0
#include "work_queue.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>

#include "values.h"

namespace firn::node {

// Deletes itself on completion.
class WorkQueue::Worker final : public Napi::AsyncWorker {
 public:
  Worker(Napi::Env env, std::shared_ptr<WorkQueue> queue, std::vector<Pending> pending)
      : Napi::AsyncWorker(env), queue_(std::move(queue)), pending_(std::move(pending)) {}

  void Execute() override {
    for (Pending& task : pending_) {
      task.status = task.run();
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
};

Napi::Value WorkQueue::Add(Napi::Env env, std::function<Result<void>()> run,
                           std::function<Napi::Value(Napi::Env)> make_value) {
  waiting_.push_back({std::move(run), std::move(make_value), Napi::Promise::Deferred::New(env)});
  const Napi::Promise promise = waiting_.back().promise.Promise();
  if (workers_ < workers_max_) {
    Start(env);
  }
  return promise;
}

void WorkQueue::WhenIdle(std::function<void()> then) {
  if (workers_ == 0) {
    then();
  } else {
    when_idle_.push_back(std::move(then));
  }
}

void WorkQueue::Start(Napi::Env env) {
  constexpr std::size_t kTasksMax = 256;  // Bounds the latency of the batch's first task.
  const auto end =
      waiting_.begin() + static_cast<std::ptrdiff_t>(std::min(kTasksMax, waiting_.size()));
  std::vector<Pending> pending(std::make_move_iterator(waiting_.begin()),
                               std::make_move_iterator(end));
  waiting_.erase(waiting_.begin(), end);
  ++workers_;
  (new Worker(env, shared_from_this(), std::move(pending)))->Queue();
}

void WorkQueue::End(Napi::Env env) {
  --workers_;
  if (!waiting_.empty()) {
    Start(env);
  } else if (workers_ == 0) {
    for (const auto& then : std::exchange(when_idle_, {})) {
      then();
    }
  }
}

}  // namespace firn::node
