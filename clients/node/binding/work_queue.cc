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
    for (Pending& each : pending_) {
      each.ended = each.run();
    }
  }
  // During environment teardown every call throws, which abandons this batch and all queued tasks.
  void OnOK() override {
    for (const Pending& each : pending_) {
      const Napi::HandleScope scope(Env());
      Answer(each);
    }
    pending_.clear();
    queue_->End(Env());
  }

 private:
  // A result that JavaScript cannot represent rejects only its own promise.
  void Answer(const Pending& ended) const {
    if (!ended.ended) {
      ended.promise.Reject(ErrorOf(Env(), ended.ended.error()).Value());
      return;
    }
    try {
      ended.promise.Resolve(ended.answer ? ended.answer(Env()) : Env().Undefined());
    } catch (const Napi::Error& error) {
      ended.promise.Reject(error.Value());
    }
  }

  std::shared_ptr<WorkQueue> queue_;
  std::vector<Pending> pending_;
};

Napi::Value WorkQueue::Add(Napi::Env env, std::function<Result<void>()> run,
                           std::function<Napi::Value(Napi::Env)> answer) {
  waiting_.push_back({std::move(run), std::move(answer), Napi::Promise::Deferred::New(env)});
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
