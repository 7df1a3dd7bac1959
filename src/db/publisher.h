// SPDX-License-Identifier: Apache-2.0
//
// Moves on the sequence up to which readers see. A write that is to survive power loss is seen once
// it does, and never when its sync has failed. Sequences are seen in their order, so what is
// committed behind such a write is seen with it, and its writer waits for that. While none is under
// way, publishing is one store.
//
// The sequence is stored by the thread that commits while nothing is held back, else by whoever
// holds the mutex.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <optional>

#include "base/mutex.h"
#include "firn/result.h"

namespace firn {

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
