// SPDX-License-Identifier: Apache-2.0
//
// Group commit. Only one thread, the leader, commits at a time. An uncontended writer becomes
// leader with one atomic operation and commits without any handoff. Other writers queue their
// requests, and the leader commits them as a group (flat combining, Hendler et al. 2010).
//
// A request lives on its writer's stack, so the leader must not touch it after marking it done.
#pragma once

#include <atomic>
#include <cstdint>
#include <span>
#include <vector>

#include "base/event_count.h"
#include "db/write/commit_request.h"

namespace firn {

class CommitQueue {
 public:
  using Group = std::span<CommitRequest* const>;

  // Join and Next return a group, in order of arrival, that the caller must commit as leader before
  // it calls Next. An empty group means that `own` is committed, by this thread or another.
  Group Join(CommitRequest& own) {
    own.rounds = 0;
    own.is_queued = !TryLead();
    if (own.is_queued) {
      Push(own);
      return AwaitTurn(own);
    }
    group_.push_back(&own);
    return group_;
  }
  Group Next(CommitRequest& own) {
    const bool is_from_queue = own.rounds > 0;
    if (is_from_queue) {
      for (CommitRequest* request : group_) {
        request->is_done.store(true, std::memory_order_release);
      }
      progress_.NotifyAll();
    }
    group_.clear();
    if ((!is_from_queue || StepDownAndRetry()) && TakeGroup(own)) {
      return group_;
    }
    return own.is_queued && !AwaitDone(own) ? AwaitTurn(own) : Group();
  }

 private:
  // A leader hands over to a waiting writer after this many groups. Its own request completed in
  // the first.
  static constexpr int kGroupsPerLeader = 16;

  bool TryLead() {
    std::uint32_t free = 0;
    return leading_.compare_exchange_strong(free, 1, std::memory_order_seq_cst);
  }

  // Releases leadership, and returns true if it took it again for waiting requests. A writer pushes
  // before it tries to lead, so one that arrives after the check can become leader.
  bool StepDownAndRetry() {
    leading_.store(0, std::memory_order_seq_cst);
    return waiting_.load(std::memory_order_seq_cst) != nullptr && TryLead();
  }

  // Moves the waiting requests to group_, or releases leadership and returns false.
  bool TakeGroup(CommitRequest& own) {
    do {
      if (own.rounds++ >= kGroupsPerLeader && PassOn()) {
        return false;
      }
      if (CommitRequest* newest = waiting_.exchange(nullptr, std::memory_order_seq_cst)) {
        TakeInOrder(newest);
        return true;
      }
    } while (StepDownAndRetry());
    return false;
  }

  Group AwaitTurn(CommitRequest& own);
  void Push(CommitRequest& own);
  void TakeInOrder(CommitRequest* newest);
  // Releases leadership and wakes the waiters to take it. False if there is no waiter.
  bool PassOn();
  // True when `own` is done; false when its thread should try to lead.
  bool AwaitDone(CommitRequest& own);

  alignas(64) std::atomic<std::uint32_t> leading_{0};
  alignas(64) std::atomic<CommitRequest*> waiting_{nullptr};
  std::vector<CommitRequest*> group_;  // Used only by the leader.
  alignas(64) EventCount progress_;    // A group is done, or the leader has passed on.
};

}  // namespace firn
