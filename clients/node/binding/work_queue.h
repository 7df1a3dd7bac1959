// SPDX-License-Identifier: Apache-2.0
//
// Runs tasks off the JavaScript thread. Pending tasks are batched, because the thread handoff costs
// more than most tasks. Each worker runs its batch in order. Use only from the JavaScript thread.
#pragma once

#include <napi.h>

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "firn/result.h"

namespace firn::node {

class WorkQueue : public std::enable_shared_from_this<WorkQueue> {
 public:
  explicit WorkQueue(int workers_max) : workers_max_(workers_max) {}

  // Runs `run` on a worker thread and returns a promise. Its value is what `make_value` returns on
  // the JavaScript thread, or undefined.
  Napi::Value Add(Napi::Env env, std::function<Result<void>()> run,
                  std::function<Napi::Value(Napi::Env)> make_value = nullptr);
  // Like Add, but `run` returns a value, which `convert(env, value)` turns into the promise's.
  template <typename Run, typename Convert>
  Napi::Value AddWithValue(Napi::Env env, Run run, Convert convert) {
    const auto slot = std::make_shared<std::optional<decltype(run())>>();
    return Add(
        env,
        [slot, run = std::move(run)] {
          const auto& result = slot->emplace(run());
          return result ? Result<void>() : result.error();
        },
        [slot, convert = std::move(convert)](Napi::Env js) {
          return convert(js, (*slot)->value());
        });
  }
  // Like Add, but the task and all later ones wait until `other` is idle.
  Napi::Value AddAfter(Napi::Env env, WorkQueue& other, std::function<Result<void>()> run);
  // Resolves after the tasks so far. Later ones wait until Resume, which must follow the promise
  // exactly once. Only for a queue with one worker.
  Napi::Value Pause(Napi::Env env);
  void Resume(Napi::Env env);
  // Calls `then` once no task is in flight.
  void WhenIdle(std::function<void()> then);

 private:
  class Worker;
  struct Pending {
    std::function<Result<void>()> run;  // Null for a pause.
    std::function<Napi::Value(Napi::Env)> make_value;
    Napi::Promise::Deferred promise;
    Result<void> status{};
    std::shared_ptr<const bool> is_ready{};  // Set by AddAfter.
  };

  bool CanStartNext() const;
  void StartIfPossible(Napi::Env env);
  void End(Napi::Env env);

  const int workers_max_;
  int workers_ = 0;
  bool is_paused_ = false;
  std::deque<Pending> waiting_;
  std::vector<std::function<void()>> when_idle_;
};

}  // namespace firn::node
