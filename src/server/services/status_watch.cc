// SPDX-License-Identifier: Apache-2.0
#include "server/services/status_watch.h"

#include <iterator>
#include <optional>
#include <utility>

namespace firn::server {

void StatusWatch::Await(Condition condition) {
  const std::chrono::nanoseconds due = clock_.Now() + condition.limit;
  MutexLock lock(mutex_);
  waiting_.push_back({.condition = std::move(condition), .due = due});
}

bool StatusWatch::WaitFor(Scheduler& scheduler, const std::function<void()>& begin,
                          std::function<bool(const ReplicaStatus&)> holds,
                          std::chrono::nanoseconds limit) {
  Mutex mutex;
  ConditionVariable changed;
  std::optional<bool> outcome;
  Await({.holds = std::move(holds), .limit = limit, .done = [&](bool held, const ReplicaStatus&) {
           MutexLock lock(mutex);
           outcome = held;
           changed.NotifyAll();
         }});
  begin();
  MutexLock lock(mutex);
  scheduler.Wait(mutex, changed, [&] { return outcome.has_value(); });
  return *outcome;
}

// Conditions are looked at, and answered, outside the mutex.
void StatusWatch::Poll() {
  std::vector<Waiting> waiting;
  {
    MutexLock lock(mutex_);
    std::swap(waiting, waiting_);
  }
  if (waiting.empty()) {
    return;
  }
  const ReplicaStatus status = replica_.Status();
  const std::chrono::nanoseconds now = clock_.Now();
  std::vector<Waiting> later;
  for (Waiting& one : waiting) {
    const bool holds = one.condition.holds(status);
    if (holds || now >= one.due) {
      one.condition.done(holds, status);
    } else {
      later.push_back(std::move(one));
    }
  }
  MutexLock lock(mutex_);
  waiting_.insert(waiting_.end(), std::make_move_iterator(later.begin()),
                  std::make_move_iterator(later.end()));
}

void StatusWatch::End() {
  std::vector<Waiting> waiting;
  {
    MutexLock lock(mutex_);
    std::swap(waiting, waiting_);
  }
  if (waiting.empty()) {
    return;
  }
  const ReplicaStatus status = replica_.Status();
  for (const Waiting& one : waiting) {
    one.condition.done(false, status);
  }
}

}  // namespace firn::server
