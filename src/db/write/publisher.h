// SPDX-License-Identifier: Apache-2.0
//
// Advances the visible sequence. A write that must survive power loss becomes visible once it is
// synced, and never if the sync fails. Sequences become visible in order, so later writes and their
// writers wait for it. With no such write in flight, publishing is one store.
//
// The commit leader stores the sequence while nothing is held back. Otherwise storing it requires
// the mutex.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <optional>

#include "base/mutex.h"
#include "db/tree/write_watchers.h"
#include "firn/result.h"

namespace firn {

class Publisher {
 public:
  // `watchers` is null if the database keeps no changes.
  explicit Publisher(std::atomic<std::uint64_t>& visible, WriteWatchers* watchers = nullptr)
      : visible_(visible), watchers_(watchers) {}

  // Call once all writes up to `last` are in the memtable. Returns false if some are not visible
  // yet. Leader only.
  bool Publish(std::uint64_t last) FIRN_EXCLUDES(mutex_) {
    if (!is_holding_back_.load(std::memory_order_acquire)) [[likely]] {
      MakeVisible(last);
      return true;
    }
    MutexLock lock(mutex_);
    committed_ = last;
    if (unsynced_.empty()) {  // The sync finished in the meantime.
      MakeVisible(last);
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
    MakeVisible(unsynced_.empty() ? committed_ : unsynced_.front().before);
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
  };

  void MakeVisible(std::uint64_t sequence) {
    visible_.store(sequence, std::memory_order_release);
    if (watchers_ != nullptr) {
      watchers_->WakeDue();
    }
  }

  std::atomic<std::uint64_t>& visible_;
  WriteWatchers* const watchers_;
  std::atomic<bool> is_holding_back_{false};  // Set by the commit leader.

  Mutex mutex_;
  ConditionVariable changed_;
  std::deque<Unsynced> unsynced_ FIRN_GUARDED_BY(mutex_);  // In log order.
  std::uint64_t committed_ FIRN_GUARDED_BY(mutex_) = 0;    // Valid while unsynced_ is not empty.
  int awaiting_ FIRN_GUARDED_BY(mutex_) = 0;
  std::optional<Error> failure_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
