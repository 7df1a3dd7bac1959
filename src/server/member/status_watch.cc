// SPDX-License-Identifier: Apache-2.0

#include "server/member/status_watch.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

namespace firn::server {

void StatusWatch::Await(Condition condition) {
  const std::chrono::nanoseconds due = clock_.Now() + condition.limit;
  {
    MutexLock lock(mutex_);
    if (!has_ended_) {
      return waiting_.push_back({.condition = std::move(condition), .due = due});
    }
  }
  condition.done(false, replica_.Status());
}

void StatusWatch::End() {
  {
    MutexLock lock(mutex_);
    has_ended_ = true;
  }
  Poll();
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

// Evaluates conditions and runs callbacks outside the mutex.
void StatusWatch::Poll() {
  std::vector<Waiting> waiting;
  bool fail_all = false;
  {
    MutexLock lock(mutex_);
    fail_all = has_ended_;
    std::swap(waiting, waiting_);
  }
  if (waiting.empty()) {
    return;
  }
  const ReplicaStatus status = replica_.Status();
  const std::chrono::nanoseconds now = clock_.Now();
  std::vector<Waiting> later;
  for (Waiting& one : waiting) {
    const bool holds = !fail_all && one.condition.holds(status);
    if (holds || fail_all || now >= one.due) {
      one.condition.done(holds, status);
    } else {
      later.push_back(std::move(one));
    }
  }
  MutexLock lock(mutex_);
  std::ranges::move(later, std::back_inserter(waiting_));
}

}  // namespace firn::server
