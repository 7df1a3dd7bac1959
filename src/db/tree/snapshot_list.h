// SPDX-License-Identifier: Apache-2.0
//
// Tracks the latest published sequence and the sequences and times of all open snapshots.
// Thread-safe. A forked child neither registers its own snapshots nor releases its parent's.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/elapsed_time.h"
#include "base/fork.h"
#include "base/mutex.h"
#include "base/strong_id.h"
#include "db/tree/write_watchers.h"
#include "db/version/live_snapshots.h"
#include "env/alarm.h"

namespace firn {

// Whether a snapshot reads the keys with history (Retention). One that does not may see any of
// their versions or none, and so does not keep their history from being dropped.
enum class HistoryUse : bool { kNone, kRead };

// Where a snapshot reads. No key expires in it after `time`. A replica's snapshots have a
// SnapshotTime instead, or read only keys that never expire.
struct SnapshotPoint {
  SequenceNumber sequence;
  std::optional<UnixTime> time{};
};

class SnapshotList {
 public:
  explicit SnapshotList(Alarm& housekeeping) : housekeeping_(housekeeping) {}

  // The sequence of the latest published write.
  SequenceNumber latest() const { return SequenceNumber{latest_.load(std::memory_order_acquire)}; }
  // Advanced by the Publisher, and by a bulk load while writes are paused.
  std::atomic<std::uint64_t>& latest_sequence() { return latest_; }
  // Whatever advances that sequence must wake them.
  WriteWatchers& watchers() { return watchers_; }

  SequenceNumber Take(HistoryUse use = HistoryUse::kRead) {
    if (mark_.is_inherited()) {
      return latest();
    }
    MutexLock lock(mutex_);
    const SequenceNumber sequence = latest();
    OpenWith(use).insert(sequence);
    return sequence;
  }

  // The sequence and the time were current at one instant. Otherwise the snapshot could lack a key
  // that was renewed in time, while this thread was preempted.
  SnapshotPoint TakeAt(ElapsedTime& time) {
    if (mark_.is_inherited()) {
      return {.sequence = latest(), .time = time.Now()};
    }
    MutexLock lock(mutex_);
    UnixTime now = time.Now();
    SequenceNumber sequence = latest();
    for (UnixTime later = time.Now(); later != now; later = time.Now()) {
      now = later;
      sequence = latest();
    }
    now = std::max(now, dropped_up_to_);  // The time may be slewed back a little.
    with_history_.insert(sequence);
    ++times_[now];
    return {.sequence = sequence, .time = now};
  }

  // Returns the time, at most `confirmed`, by which expired data is invisible to all snapshots,
  // including those that are taken later.
  UnixTime DroppableUpTo(UnixTime confirmed) {
    MutexLock lock(mutex_);
    dropped_up_to_ = std::max(dropped_up_to_, confirmed);
    return times_.empty() ? confirmed : std::min(confirmed, times_.begin()->first);
  }

  void Release(const SnapshotPoint& point, HistoryUse use) {
    if (mark_.is_inherited()) {
      return;
    }
    MutexLock lock(mutex_);
    Sequences& open = OpenWith(use);
    open.erase(open.find(point.sequence));
    if (const auto time = point.time ? times_.find(*point.time) : times_.end();
        time != times_.end() && --time->second == 0) {
      times_.erase(time);
    }
    housekeeping_.Wake();
  }

  // A bulk load joins the tree below later writes, so no older entry may be raised past it (I-C14).
  // Call this before the load reserves its sequence, and keep the result until the load ends.
  std::shared_ptr<const void> RegisterBulkLoad() {
    MutexLock lock(mutex_);
    std::erase_if(loads_, [](const auto& load) { return load.expired(); });
    auto before = std::make_shared<const SequenceNumber>(latest());
    loads_.push_back(before);
    return before;
  }
  // A sequence below those of all unfinished and future bulk loads.
  SequenceNumber BeforeBulkLoads() const {
    MutexLock lock(mutex_);
    for (const auto& load : loads_) {
      if (const auto before = load.lock()) {
        return *before;
      }
    }
    return latest();
  }

  // Whether any open snapshot is at or above this sequence.
  bool HasAnySince(SequenceNumber sequence) const {
    MutexLock lock(mutex_);
    return HasSince(sequence);
  }
  // Atomically calls `publish` unless HasAnySince(sequence). Returns whether it did.
  template <typename Publish>
  bool PublishIfNoSnapshotSince(SequenceNumber sequence, Publish&& publish) {
    MutexLock lock(mutex_);
    if (HasSince(sequence)) {
      return false;
    }
    publish();
    return true;
  }

  // Takes a historical snapshot for keys with history. Returns nullopt if the sequence is no longer
  // retained or not yet reached.
  std::optional<SequenceNumber> TakePast(SequenceNumber sequence) {
    MutexLock lock(mutex_);
    if (retention_.prefix.empty() || sequence < Since() || sequence > latest()) {
      return std::nullopt;
    }
    if (!mark_.is_inherited()) {
      with_history_.insert(sequence);
    }
    return sequence;
  }

  // `since` and the forgotten range must never move back.
  void SetRetention(Retention retention) {
    MutexLock lock(mutex_);
    retention_ = std::move(retention);
    housekeeping_.Wake();
  }

  // The start of the retained history, ignoring open snapshots.
  SequenceNumber retained_since() const {
    MutexLock lock(mutex_);
    return retention_.since;
  }

  // Whether an open snapshot keeps history from before this sequence.
  bool KeepsHistoryBefore(SequenceNumber sequence) const {
    MutexLock lock(mutex_);
    return !with_history_.empty() && *with_history_.begin() < sequence;
  }

  // Returns the distinct sequences of open snapshots and the latest published one. Later snapshots
  // are never older than that, except within retained history.
  LiveSnapshots CurrentSnapshots() const {
    MutexLock lock(mutex_);
    std::vector<SequenceNumber> readers;
    readers.reserve(with_history_.size() + without_history_.size() + 1);
    std::ranges::merge(with_history_, without_history_, std::back_inserter(readers));
    readers.push_back(latest());
    readers.erase(std::ranges::unique(readers).begin(), readers.end());
    Retention retention = retention_;
    retention.since = Since();
    return {.sequences = std::move(readers), .retention = std::move(retention)};
  }

 private:
  using Sequences = std::multiset<SequenceNumber>;

  Sequences& OpenWith(HistoryUse use) FIRN_REQUIRES(mutex_) {
    return use == HistoryUse::kRead ? with_history_ : without_history_;
  }
  bool HasSince(SequenceNumber sequence) const FIRN_REQUIRES(mutex_) {
    const auto reaches = [sequence](const Sequences& open) {
      return !open.empty() && *open.rbegin() >= sequence;
    };
    return reaches(with_history_) || reaches(without_history_);
  }
  // A snapshot that reads history also pins all later history, so a caller that takes one before a
  // request can read any state that the response refers to. The result never decreases, because no
  // snapshot is taken below it.
  SequenceNumber Since() const FIRN_REQUIRES(mutex_) {
    return with_history_.empty() ? retention_.since
                                 : std::min(retention_.since, *with_history_.begin());
  }

  // In a cache line that only publishing writes to.
  alignas(64) std::atomic<std::uint64_t> latest_{0};
  WriteWatchers watchers_;
  alignas(64) const ProcessMark mark_;
  Alarm& housekeeping_;
  mutable Mutex mutex_;
  Sequences with_history_ FIRN_GUARDED_BY(mutex_);
  Sequences without_history_ FIRN_GUARDED_BY(mutex_);
  std::map<UnixTime, std::size_t> times_ FIRN_GUARDED_BY(mutex_);  // With the number of snapshots.
  UnixTime dropped_up_to_ FIRN_GUARDED_BY(mutex_){0};
  std::vector<std::weak_ptr<const SequenceNumber>> loads_ FIRN_GUARDED_BY(mutex_);  // Ascending.
  Retention retention_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
