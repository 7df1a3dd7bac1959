// SPDX-License-Identifier: Apache-2.0
//
// The threads on which a loop's calls block. They start on demand, so a loop that only reads from
// and writes to a cluster has none. Only the loop's thread calls this.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "base/task.h"
#include "db/remote/task_runner.h"

namespace firn::async {

class Workers {
 public:
  explicit Workers(std::size_t other_threads_max);
  ~Workers();

  // See TaskRunner::RunOnWorker.
  Task<void> Run(JobKind kind, const std::function<void()>& work, const void* holder);
  // See TaskRunner::JoinWrites. The write begins at EndTurn.
  Task<void> Join(LocalWrite& write);
  // Gives each database's joined writes to one thread.
  void EndTurn();
  // Ends the threads. No job may be left.
  void Stop();
  void AwaitIdle(std::chrono::nanoseconds limit) const;

  // Any thread may call this.
  static bool IsJobCancelled();

 private:
  class Job;
  struct Group;

  Result<void> Prepare(JobKind kind);
  void Submit(std::shared_ptr<Job> job);
  void NoteEnd(const Job& job);

  const std::size_t other_threads_max_;
  std::array<std::unique_ptr<Group>, static_cast<std::size_t>(JobKind::kOther) + 1> groups_;
  // A cancelled write that has begun may still be applied. Its caller has moved on, and may read
  // to learn the outcome. So later jobs wait until it has ended, as they do for a cluster's fence.
  std::size_t unsettled_writes_ = 0;
  std::vector<std::shared_ptr<Job>> deferred_;
  std::vector<std::shared_ptr<Job>> joined_;  // In this turn.
};

}  // namespace firn::async
