// SPDX-License-Identifier: Apache-2.0
//
// Group commit, and publishing commits to readers. Only one thread, the leader, commits at a time.
// An uncontended writer becomes leader with one atomic operation and commits without any handoff.
// Other writers queue their requests, and the leader commits them as a group (flat combining,
// Hendler et al. 2010).
//
// A request lives on its writer's stack, so the leader must not touch it after marking it done.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/keyspace.h"

namespace firn {

// --- Commit queue.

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

// --- Publisher.
//
// Advances the visible sequence. A write that must survive power loss becomes visible once it is
// synced, and never if the sync fails. Sequences become visible in order, so later writes and their
// writers wait for it. With no such write in flight, publishing is one store.
//
// The commit leader stores the sequence while nothing is held back. Otherwise storing it requires
// the mutex.

class Publisher {
 public:
  explicit Publisher(std::atomic<std::uint64_t>& visible) : visible_(visible) {}

  // Call once all writes up to `last` are in the memtable. Returns false if some are not visible
  // yet. Leader only.
  bool Publish(std::uint64_t last) FIRN_EXCLUDES(mutex_) {
    if (!is_holding_back_.load(std::memory_order_acquire)) [[likely]] {
      visible_.store(last, std::memory_order_release);
      return true;
    }
    MutexLock lock(mutex_);
    committed_ = last;
    if (unsynced_.empty()) {  // The sync finished in the meantime.
      visible_.store(last, std::memory_order_release);
    }
    return unsynced_.empty();
  }

  // Like Publish, but takes effect once the log is synced up to `log_position`.
  void PublishWhenSynced(std::uint64_t last, std::uint64_t log_position) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    const std::uint64_t before =
        unsynced_.empty() ? visible_.load(std::memory_order_relaxed) : committed_;
    unsynced_.push_back({.log_position = log_position, .before = before});
    committed_ = last;
    is_holding_back_.store(true, std::memory_order_relaxed);
  }

  // Hides all later commits from readers until the returned token is passed to Release. Leader
  // only.
  std::uint64_t HoldBack() FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    if (unsynced_.empty()) {
      committed_ = visible_.load(std::memory_order_relaxed);
    }
    const std::uint64_t hold = ++last_hold_;
    unsynced_.push_back({.log_position = kHeld, .before = committed_, .hold = hold});
    is_holding_back_.store(true, std::memory_order_relaxed);
    return hold;
  }
  // The log is synced up to `log_position`.
  void Release(std::uint64_t hold, std::uint64_t log_position) FIRN_EXCLUDES(mutex_) {
    {
      MutexLock lock(mutex_);
      std::ranges::find(unsynced_, hold, &Unsynced::hold)->log_position = 0;
    }
    NoteSynced(log_position);
  }
  bool IsVisible(std::uint64_t sequence) const {
    return visible_.load(std::memory_order_acquire) >= sequence;
  }

  // Reports that the log is synced up to `log_position`. Thread-safe.
  void NoteSynced(std::uint64_t log_position) FIRN_EXCLUDES(mutex_) {
    if (!is_holding_back_.load(std::memory_order_acquire)) {
      return;
    }
    MutexLock lock(mutex_);
    if (unsynced_.empty() || unsynced_.front().log_position > log_position) {
      return;
    }
    while (!unsynced_.empty() && unsynced_.front().log_position <= log_position) {
      unsynced_.pop_front();
    }
    visible_.store(unsynced_.empty() ? committed_ : unsynced_.front().before,
                   std::memory_order_release);
    is_holding_back_.store(!unsynced_.empty(), std::memory_order_release);
    if (awaiting_ > 0) {
      changed_.NotifyAll();
    }
  }

  // Reports that no further sync can succeed. Pending writes stay invisible.
  void NoteFailure(const Error& error) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    failure_ = failure_.value_or(error);
    changed_.NotifyAll();
  }

  // Waits until `sequence` is visible, or returns the error that prevents it.
  Result<void> Await(std::uint64_t sequence) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    ++awaiting_;
    while (visible_.load(std::memory_order_relaxed) < sequence && !failure_) {
      changed_.Wait(mutex_);
    }
    --awaiting_;
    return visible_.load(std::memory_order_relaxed) < sequence ? Result<void>(*failure_)
                                                               : Result<void>();
  }

 private:
  // Writes that stay invisible until the log is synced up to `log_position`.
  struct Unsynced {
    std::uint64_t log_position = 0;
    std::uint64_t before = 0;  // The last sequence before them.
    std::uint64_t hold = 0;    // HoldBack token; 0 for a sync.
  };
  static constexpr std::uint64_t kHeld = UINT64_MAX;

  std::atomic<std::uint64_t>& visible_;
  std::atomic<bool> is_holding_back_{false};  // Set by the commit leader.

  Mutex mutex_;
  ConditionVariable changed_;
  std::deque<Unsynced> unsynced_ FIRN_GUARDED_BY(mutex_);  // In log order.
  std::uint64_t committed_ FIRN_GUARDED_BY(mutex_) = 0;    // Valid while unsynced_ is not empty.
  std::uint64_t last_hold_ FIRN_GUARDED_BY(mutex_) = 0;
  int awaiting_ FIRN_GUARDED_BY(mutex_) = 0;
  std::optional<Error> failure_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
