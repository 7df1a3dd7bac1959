// SPDX-License-Identifier: Apache-2.0
//
// Runs tasks off the JavaScript thread. Pending tasks are batched, because the thread handoff costs
// more than most tasks. Each worker runs its batch in order. Use only from the JavaScript thread.
#pragma once

#include <napi.h>

#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "firn/result.h"

namespace firn::node {

struct Task {
  std::function<Result<void>()> run;             // Runs on a worker thread.
  std::function<Napi::Value(Napi::Env)> answer;  // The promise's value; undefined if null.
};

class WorkQueue : public std::enable_shared_from_this<WorkQueue> {
 public:
  explicit WorkQueue(int workers_max) : workers_max_(workers_max) {}

  Napi::Value Add(Napi::Env env, Task task);
  // Calls `then` once no task is in flight.
  void WhenIdle(std::function<void()> then);

 private:
  class Worker;
  struct Pending {
    Task task;
    Napi::Promise::Deferred promise;
    Result<void> ended{};
  };

  void Start(Napi::Env env);
  void End(Napi::Env env);

  const int workers_max_;
  int workers_ = 0;
  std::deque<Pending> waiting_;
  std::vector<std::function<void()>> when_idle_;
};

}  // namespace firn::node
