// SPDX-License-Identifier: Apache-2.0
//
// The right to commit, held by one thread at a time. A writer that finds it free takes it with one
// atomic operation and commits alone; one that finds it taken leaves its request in a list and lets
// the holder, the leader, commit it together with whatever else has gathered (flat combining,
// Hendler et al. 2010). Nobody hands anything over while there is no contention.
//
// The request lives on its writer's stack: the leader touches it no more once it is marked done.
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
#include "db/format/entry.h"
#include "db/format/keyspace.h"
#include "firn/result.h"

namespace firn {

// --- Commit queue.

// What a replica says with a write, which it alone makes.
struct ReplicaWrite {
  SequenceNumber first_sequence;  // Of the first operation; above all before it.
  std::string_view state;         // Of the replica after it: AppliedPoint::state.
};

// One request for the leader: a single operation, an encoded batch, or something to run while
// nothing else commits.
struct CommitRequest {
  // A batch, in the encoding of docs/format/wal.md; or, when empty, the operation below.
  std::string_view operations;
  std::size_t operation_count = 1;
  Kind kind = Kind::kPut;
  std::string_view key;
  std::string_view value;

  std::optional<std::uint64_t> applied_index;
  const ReplicaWrite* replica = nullptr;
  bool may_wait =
      true;  // For memory, and to be slowed. Else memtables may grow beyond their limit.
  bool is_for_disk = false;     // Nobody sees it before the log is synced.
  bool returns_unseen = false;  // Its writer holds back what readers see (WritePath::HoldBack).
  const std::function<Result<void>()>* exclusive = nullptr;

  bool deletes_ranges = false;  // One of its operations does.
  bool has_operands = false;
  // That the operations write to. When one of them was dropped, nothing is written.
  std::span<const std::shared_ptr<internal::Keyspace>> keyspaces{};

  // Asked by the leader when all before it is written: an error, and the write is not.
  const std::function<Result<void>()>* precondition = nullptr;

  // Set by the leader.
  Result<void> result;
  std::uint64_t visible_sequence =
      0;                       // When readers see this sequence they see the write; 0: they do.
  bool memtable_full = false;  // Nothing was done: it is to wait for memory and to come again.

  // Null: none was.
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
  // Before a request that was done comes again.
  void Renew() {
    memtable_full = false;
    state_.store(kWaiting, std::memory_order_relaxed);
  }

 private:
  friend class CommitQueue;
  enum State : std::uint32_t { kWaiting, kAsleep, kMayLead, kDone };
  std::atomic<std::uint32_t> state_{kWaiting};
  CommitRequest* next_ = nullptr;
};

class CommitQueue {
 public:
  using Group = std::vector<CommitRequest*>;

  // Returns when `own` is committed. `commit` is called with a group in order of arrival, on this
  // thread or another writer's, never by two threads at once, and sets every result.
  template <typename CommitGroup>
  void Commit(CommitRequest& own, CommitGroup&& commit) {
    if (TryLead()) {
      group_.push_back(&own);
      commit(group_);
      group_.clear();
      Lead(commit);
      return;
    }
    Push(own);
    for (;;) {
      if (TryLead()) {
        Lead(commit);
      }
      if (AwaitDone(own)) {
        return;
      }
    }
  }

 private:
  // After so many groups a leader makes one of the waiting writers the next one: its own request
  // was done in the first.
  static constexpr int kGroupsPerLeader = 16;

  bool TryLead() {
    std::uint32_t free = 0;
    return leading_.compare_exchange_strong(free, 1, std::memory_order_seq_cst);
  }

  // Commits what has gathered until nothing is left, then gives the right up. A writer that pushes
  // after the last look finds the right free, because its push and its try come in this order.
  template <typename CommitGroup>
  void Lead(CommitGroup&& commit) {
    for (int groups = 0;; ++groups) {
      if (groups >= kGroupsPerLeader && PassOn()) {
        return;
      }
      if (CommitRequest* newest = waiting_.exchange(nullptr, std::memory_order_seq_cst)) {
        TakeInOrder(newest);
        commit(group_);
        for (CommitRequest* request : group_) {
          MarkDone(*request);
        }
        group_.clear();
      }
      leading_.store(0, std::memory_order_seq_cst);
      if (waiting_.load(std::memory_order_seq_cst) == nullptr || !TryLead()) {
        return;
      }
    }
  }

  void Push(CommitRequest& own);
  void TakeInOrder(CommitRequest* newest);
  void MarkDone(CommitRequest& request);
  // Gives the right up and tells the oldest waiting writer to take it. False when nobody waits.
  bool PassOn();
  // True when `own` is done; false when its thread should try to lead.
  bool AwaitDone(CommitRequest& own);

  alignas(64) std::atomic<std::uint32_t> leading_{0};
  alignas(64) std::atomic<CommitRequest*> waiting_{nullptr};
  Group group_;  // Of the leader.
};

// --- Publisher.
//
// Moves on the sequence up to which readers see. A write that is to survive power loss is seen once
// it does, and never when its sync has failed. Sequences are seen in their order, so what is
// committed behind such a write is seen with it, and its writer waits for that. While none is under
// way, publishing is one store.
//
// The sequence is stored by the thread that commits while nothing is held back, else by whoever
// holds the mutex.

class Publisher {
 public:
  explicit Publisher(std::atomic<std::uint64_t>& visible) : visible_(visible) {}

  // Everything up to `last` is in the memtable. False when readers do not see all of it yet. With
  // the right to commit.
  bool Publish(std::uint64_t last) FIRN_EXCLUDES(mutex_) {
    if (!is_holding_back_.load(std::memory_order_acquire)) [[likely]] {
      visible_.store(last, std::memory_order_release);
      return true;
    }
    MutexLock lock(mutex_);
    committed_ = last;
    if (unsynced_.empty()) {  // The sync has ended meanwhile.
      visible_.store(last, std::memory_order_release);
    }
    return unsynced_.empty();
  }

  // The same for what readers see only when the log is synced up to `log_position`.
  void PublishWhenSynced(std::uint64_t last, std::uint64_t log_position) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    const std::uint64_t before =
        unsynced_.empty() ? visible_.load(std::memory_order_relaxed) : committed_;
    unsynced_.push_back({.log_position = log_position, .before = before});
    committed_ = last;
    is_holding_back_.store(true, std::memory_order_relaxed);
  }

  // Readers see nothing that is committed from now on before Release is called with what this
  // returns. With the right to commit.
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
  // `log_position`: up to there the log is synced.
  void Release(std::uint64_t hold, std::uint64_t log_position) FIRN_EXCLUDES(mutex_) {
    {
      MutexLock lock(mutex_);
      std::ranges::find(unsynced_, hold, &Unsynced::hold)->log_position = 0;
    }
    NoteSynced(log_position);
  }
  bool IsSeen(std::uint64_t sequence) const {
    return visible_.load(std::memory_order_acquire) >= sequence;
  }

  // The log is synced up to there. Any thread.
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

  // No sync of the log will end well any more: what is held back stays so.
  void NoteFailure(const Error& error) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    failure_ = failure_.value_or(error);
    changed_.NotifyAll();
  }

  // Returns when readers see `sequence`, or with the failure for which they never will.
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
  // Writes whose record ends there in the log; readers see what came before them.
  struct Unsynced {
    std::uint64_t log_position = 0;
    std::uint64_t before = 0;  // Sequence.
    std::uint64_t hold = 0;    // Of HoldBack; 0: of a sync.
  };
  static constexpr std::uint64_t kHeld = UINT64_MAX;

  std::atomic<std::uint64_t>& visible_;
  std::atomic<bool> is_holding_back_{false};  // Set with the right to commit.

  Mutex mutex_;
  ConditionVariable changed_;
  std::deque<Unsynced> unsynced_ FIRN_GUARDED_BY(mutex_);  // In the order of the log.
  std::uint64_t committed_ FIRN_GUARDED_BY(mutex_) = 0;    // While there are any.
  std::uint64_t last_hold_ FIRN_GUARDED_BY(mutex_) = 0;
  int awaiting_ FIRN_GUARDED_BY(mutex_) = 0;
  std::optional<Error> failure_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
