// SPDX-License-Identifier: Apache-2.0
//
// Which writes readers see: the latest published one, and for each open snapshot the one that was
// the latest when it was taken. Thread-safe. In a forked child nothing is kept for its snapshots,
// and those of its parent stay.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/fork.h"
#include "base/mutex.h"
#include "base/strong_id.h"
#include "db/compaction/version_filter.h"

namespace firn {

class SnapshotList {
 public:
  // The sequence of the latest published write.
  SequenceNumber latest() const { return SequenceNumber{latest_.load(std::memory_order_acquire)}; }
  // For the Publisher, which moves it on.
  std::atomic<std::uint64_t>& latest_sequence() { return latest_; }

  SequenceNumber Take() {
    if (mark_.is_inherited()) {
      return latest();
    }
    MutexLock lock(mutex_);
    const SequenceNumber sequence = latest();
    open_.insert(sequence);
    return sequence;
  }

  void Release(SequenceNumber sequence) {
    if (mark_.is_inherited()) {
      return;
    }
    MutexLock lock(mutex_);
    open_.erase(open_.find(sequence));
  }

  // Whether a snapshot is open that was taken at this sequence or later.
  bool HasAnySince(SequenceNumber sequence) const {
    MutexLock lock(mutex_);
    return HasSince(sequence);
  }
  // Calls `show` unless there is one; none is taken meanwhile. Returns whether it did.
  template <typename Show>
  bool ShowUnlessAnySince(SequenceNumber sequence, Show&& show) {
    MutexLock lock(mutex_);
    if (HasSince(sequence)) {
      return false;
    }
    show();
    return true;
  }

  // A state of the past, for keys that have one. Nothing when it is no longer kept, or not there
  // yet.
  std::optional<SequenceNumber> TakePast(SequenceNumber sequence) {
    MutexLock lock(mutex_);
    if (retention_.prefix.empty() || sequence < Since() || sequence > latest()) {
      return std::nullopt;
    }
    if (!mark_.is_inherited()) {
      open_.insert(sequence);
    }
    return sequence;
  }

  // What is kept of the past from now on. `since` and what is forgotten never go back.
  void SetRetention(Retention retention) {
    MutexLock lock(mutex_);
    retention_ = std::move(retention);
  }

  // Whom old versions must be kept for: each open snapshot once, and the latest published write. A
  // snapshot taken later is not below that, unless it is of a past that is kept.
  LiveSnapshots CurrentSnapshots() const {
    MutexLock lock(mutex_);
    std::vector<SequenceNumber> readers;
    for (SequenceNumber sequence : open_) {
      if (readers.empty() || readers.back() != sequence) {
        readers.push_back(sequence);
      }
    }
    const SequenceNumber last = latest();
    if (readers.empty() || readers.back() != last) {
      readers.push_back(last);
    }
    Retention retention = retention_;
    retention.since = Since();
    return {.sequences = std::move(readers), .retention = std::move(retention)};
  }

 private:
  bool HasSince(SequenceNumber sequence) const FIRN_REQUIRES(mutex_) {
    return !open_.empty() && *open_.rbegin() >= sequence;
  }
  // An open snapshot keeps the past after it too: who waits for an answer takes one before he asks,
  // and finds the states that the answer speaks of. It never goes back, since no snapshot is taken
  // below it.
  SequenceNumber Since() const FIRN_REQUIRES(mutex_) {
    return open_.empty() ? retention_.since : std::min(retention_.since, *open_.begin());
  }

  // In a cache line that only publishing writes to.
  alignas(64) std::atomic<std::uint64_t> latest_{0};
  alignas(64) const ProcessMark mark_;
  mutable Mutex mutex_;
  std::multiset<SequenceNumber> open_ FIRN_GUARDED_BY(mutex_);
  Retention retention_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
