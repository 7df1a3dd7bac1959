// SPDX-License-Identifier: Apache-2.0
//
// Runs tasks off the JavaScript thread, and starts them in order. Pending tasks are batched,
// because the thread handoff costs more than most tasks. Use only from the JavaScript thread.
#pragma once

#include <napi.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "firn/result.h"
#include "task.h"

namespace firn::node {

class WorkQueue : public std::enable_shared_from_this<WorkQueue> {
 public:
  // Slow tasks are batched only if they can be combined.
  explicit WorkQueue(std::size_t workers_max, bool has_slow_tasks = false)
      : workers_max_(workers_max), has_slow_tasks_(has_slow_tasks) {}

  // `choose` returns the limit for the tasks that have none, just before they start.
  void SetDefaultLimit(std::function<std::shared_ptr<TaskLimit>()> choose) {
    default_limit_ = std::move(choose);
  }

  // Returns a promise. The task and all later ones wait for those that the queues in `after` have
  // now. A queue there may be null.
  Napi::Value AddTask(Napi::Env env, Task task, std::initializer_list<WorkQueue*> after = {});
  Napi::Value Add(Napi::Env env, std::function<Result<void>()> run) {
    return AddTask(env, {.run = std::move(run)});
  }
  template <typename Run, typename Convert>
  Napi::Value AddWithValue(Napi::Env env, Run run, Convert convert) {
    return AddTask(env, TaskWithValue(std::move(run), std::move(convert)));
  }
  // Resolves after the tasks so far. Later ones wait until Resume, which must follow the promise
  // exactly once. Only for a queue with one worker.
  Napi::Value Pause(Napi::Env env);
  void Resume(Napi::Env env);

 private:
  // Tasks are numbered in the order of their arrival.
  using Number = std::uint64_t;

  struct Pending {
    Task task;
    Napi::Promise::Deferred promise;
    int awaited_queues = 0;
  };
  struct Batch {
    std::vector<Task> tasks;
    std::vector<Napi::Promise::Deferred> promises;
    std::vector<Task*> unsettled;
    std::size_t ended = 0;  // So many of the first unsettled tasks have run.
  };
  // A task of another queue that waits for this queue's tasks below `end`.
  struct Dependent {
    Number end;
    std::shared_ptr<WorkQueue> queue;
    Pending* pending;
  };

  bool is_idle() const { return waiting_.empty() && running_.empty(); }
  bool IsNextReady() const;
  bool HasWorkerFor(const Task& task) const;
  bool CanBatch(const Task& first, const Task& next) const;
  void StartReadyTasks(Napi::Env env);
  void StartBatch(Napi::Env env);
  void RunBatch(Napi::Env env, Number first);
  void SettleEndedTasks(Napi::Env env, Number first);
  void FinishBatch(Napi::Env env, Number first);
  void Abandon();

  const std::size_t workers_max_;
  const bool has_slow_tasks_;
  std::function<std::shared_ptr<TaskLimit>()> default_limit_;
  bool is_paused_ = false;
  Number started_ = 0;
  std::deque<Pending> waiting_;
  std::map<Number, Batch> running_;  // By its first task.
  std::deque<Dependent> dependents_;
};

}  // namespace firn::node
