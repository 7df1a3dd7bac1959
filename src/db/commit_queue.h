// SPDX-License-Identifier: Apache-2.0
//
// Group commit. Only one thread, the leader, commits at a time. An uncontended writer becomes
// leader with one atomic operation and commits without any handoff. Other writers queue their
// requests, and the leader commits them as a group (flat combining, Hendler et al. 2010).
//
// A request lives on its writer's stack, so the leader must not touch it after marking it done.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "format/entry.h"
#include "format/keyspace.h"

namespace firn {

// Extra fields for a write by a replica, which is the only writer.
struct ReplicaWrite {
  SequenceNumber first_sequence;  // Must exceed all earlier sequences.
  std::string_view state;         // Replica state after the write (AppliedPoint::state).
};

// One request for the leader: a single operation, an encoded batch, or something to run while
// nothing else commits.
struct CommitRequest {
  // A batch, in the encoding of docs/format/wal.md; or, when empty, the operation below.
  std::string_view operations;
  Kind kind = Kind::kPut;
  std::string_view key;
  std::string_view value;

  std::optional<std::uint64_t> applied_index;
  const ReplicaWrite* replica = nullptr;
  // Allows stalls and throttling. If false, memtables may exceed their limit.
  bool may_wait = true;
  bool requires_log_sync = false;  // Invisible until the log is synced.
  bool defers_visibility = false;  // The writer defers visibility (Engine::HoldBack).
  bool is_replayed = false;        // Its operands have their write times already.
  const std::function<Result<void>()>* exclusive = nullptr;

  bool deletes_ranges = false;
  bool has_operands = false;
  // The keyspaces written to. If any was dropped, nothing is written.
  std::span<const std::shared_ptr<internal::Keyspace>> keyspaces{};

  // The leader calls this after all earlier writes. An error rejects the write.
  const std::function<Result<void>()>* precondition = nullptr;

  // Set by the leader.
  Result<void> result;
  std::uint64_t visible_sequence = 0;  // The write is visible from this sequence; 0: already is.
  bool memtable_full = false;          // Not written: the writer must wait for memory and retry.

  // Returns null if no keyspace was dropped.
  const internal::Keyspace* FindDropped() const {
    for (const auto& keyspace : keyspaces) {
      if (keyspace->is_dropped.load(std::memory_order_relaxed)) {
        return keyspace.get();
      }
    }
    return nullptr;
  }
  std::size_t user_bytes() const {
    return operations.empty() ? key.size() + value.size() : operations.size();
  }
  // Call before resubmitting a completed request.
  void Renew() {
    memtable_full = false;
    state_.store(kWaiting, std::memory_order_relaxed);
  }

 private:
  friend class CommitQueue;
  enum State : std::uint32_t { kWaiting, kAsleep, kMayLead, kDone };
  std::atomic<std::uint32_t> state_{kWaiting};
  CommitRequest* next_ = nullptr;
  // Used only by the request's own thread.
  bool is_queued_ = false;
  int rounds_ = 0;  // How often it has polled the queue as leader.
};

class CommitQueue {
 public:
  using Group = std::span<CommitRequest* const>;

  // Join and Next return a group, in order of arrival, that the caller must commit as leader before
  // it calls Next. An empty group means that `own` is committed, by this thread or another.
  Group Join(CommitRequest& own) {
    own.rounds_ = 0;
    own.is_queued_ = !TryLead();
    if (own.is_queued_) {
      Push(own);
      return AwaitTurn(own);
    }
    group_.push_back(&own);
    return group_;
  }
  Group Next(CommitRequest& own) {
    const bool is_from_queue = own.rounds_ > 0;
    if (is_from_queue) {
      for (CommitRequest* request : group_) {
        Wake(*request, CommitRequest::kDone);
      }
    }
    group_.clear();
    if ((!is_from_queue || StepDownAndRetry()) && TakeGroup(own)) {
      return group_;
    }
    return own.is_queued_ && !AwaitDone(own) ? AwaitTurn(own) : Group();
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
      if (own.rounds_++ >= kGroupsPerLeader && PassOn()) {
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
  static void Wake(CommitRequest& request, CommitRequest::State state);
  // Releases leadership and wakes the oldest waiter to take it. False if there is no waiter.
  bool PassOn();
  // True when `own` is done; false when its thread should try to lead.
  bool AwaitDone(CommitRequest& own);

  alignas(64) std::atomic<std::uint32_t> leading_{0};
  alignas(64) std::atomic<CommitRequest*> waiting_{nullptr};
  std::vector<CommitRequest*> group_;  // Used only by the leader.
};

}  // namespace firn
