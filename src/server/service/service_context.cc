// SPDX-License-Identifier: Apache-2.0
#include "server/service/service_context.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "base/descriptor_shortage.h"

namespace firn::server {

// --- Service context.

LeaderHint LeaderOf(const Replica& replica) {
  const ReplicaStatus status = replica.Status();
  const NodeId leader = status.raft.leader;
  if (leader == replica.identity().node) {
    return {};  // This node became leader after rejecting the call, so a hint is useless.
  }
  const MemberStatus* member = FindMember(status, leader);
  return {.node = leader, .address = member == nullptr ? "" : member->member.client_address};
}

const MemberStatus* FindMember(const ReplicaStatus& status, NodeId id) {
  const auto found = std::ranges::find(status.members, id, &MemberStatus::id);
  return found == status.members.end() ? nullptr : &*found;
}

bool IsVoter(const ReplicaStatus& status, NodeId id) {
  const MemberStatus* member = FindMember(status, id);
  return member != nullptr && !member->is_learner;
}

bool IsDiskFull(const ReplicaStatus& status) {
  return status.needs_space && !RanOutOfDescriptorsRecently();
}

// --- Status watch.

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

// Evaluates conditions and runs callbacks outside the mutex.
void StatusWatch::Complete(bool fail_all) {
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

// --- Stream watch.
//
// Cancellation runs under the mutex, so the stream cannot be destroyed concurrently.

std::optional<std::uint64_t> StreamWatch::Add(std::function<void()> cancel) {
  const std::chrono::nanoseconds due = clock_.Now() + bounds_.idle_max;
  MutexLock lock(mutex_);
  if (streams_.size() >= bounds_.count_max) {
    return std::nullopt;
  }
  streams_.emplace(++last_, Stream{.cancel = std::move(cancel), .due = due});
  return last_;
}

void StreamWatch::Touch(std::uint64_t stream) {
  const std::chrono::nanoseconds due = clock_.Now() + bounds_.idle_max;
  MutexLock lock(mutex_);
  if (const auto found = streams_.find(stream); found != streams_.end()) {
    found->second.due = due;
  }
}

void StreamWatch::Remove(std::uint64_t stream) {
  MutexLock lock(mutex_);
  streams_.erase(stream);
}

void StreamWatch::Sweep() {
  const std::chrono::nanoseconds now = clock_.Now();
  MutexLock lock(mutex_);
  for (auto& [id, stream] : streams_) {
    if (stream.due < now && stream.cancel) {
      std::exchange(stream.cancel, nullptr)();
    }
  }
}

std::size_t StreamWatch::size() const {
  MutexLock lock(mutex_);
  return streams_.size();
}

}  // namespace firn::server
