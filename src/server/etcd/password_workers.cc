// SPDX-License-Identifier: Apache-2.0

#include "server/etcd/password_workers.h"

#include <memory>
#include <utility>
#include <vector>

#include "limits/limit.h"
#include "server/etcd/etcd_error.h"

namespace firn::server {

namespace {

rpc::RpcStatus TooManyPasswords() {
  return rpc::Refused(
      rpc::RpcCode::kResourceExhausted, CauseOf(Limit::kPasswordQueue),
      "etcdserver: too many requests: other passwords are being checked; try again later");
}

}  // namespace

PasswordWorkers::PasswordWorkers(Scheduler& scheduler, const Clock& clock, std::size_t threads_max)
    : clock_(clock),
      lane_(scheduler,
            {.name = "firn-password", .threads = threads_max, .starts_on_demand = true}) {}

void PasswordWorkers::Run(Task task) {
  const auto shared = std::make_shared<const Task>(std::move(task));
  const auto run = [this, shared] {
    (*shared)(is_stopping_ ? EtcdStatusOf(CommandStatus::kStopped) : rpc::RpcStatus{});
  };
  if (!lane_.TrySubmit(kQueuedMax, run)) {
    NoteLimitReached(Limit::kPasswordQueue);
    (*shared)(TooManyPasswords());
  }
}

void PasswordWorkers::RunAfter(std::chrono::nanoseconds delay, Task task) {
  rpc::RpcStatus refusal = TooManyPasswords();
  {
    MutexLock lock(mutex_);
    if (is_stopping_) {
      refusal = EtcdStatusOf(CommandStatus::kStopped);
    } else if (delayed_.size() < kDelayedMax) {
      delayed_.emplace(clock_.Now() + delay, std::move(task));
      return;
    } else {
      NoteLimitReached(Limit::kPasswordQueue);
    }
  }
  task(refusal);
}

void PasswordWorkers::Poll() {
  std::vector<Task> due;
  {
    MutexLock lock(mutex_);
    const auto end = delayed_.upper_bound(clock_.Now());
    for (auto each = delayed_.begin(); each != end; ++each) {
      due.push_back(std::move(each->second));
    }
    delayed_.erase(delayed_.begin(), end);
  }
  for (Task& task : due) {
    Run(std::move(task));
  }
}

void PasswordWorkers::Stop() {
  std::multimap<std::chrono::nanoseconds, Task> delayed;
  {
    MutexLock lock(mutex_);
    is_stopping_ = true;
    delayed.swap(delayed_);
  }
  for (const auto& [due, task] : delayed) {
    task(EtcdStatusOf(CommandStatus::kStopped));
  }
}

}  // namespace firn::server
