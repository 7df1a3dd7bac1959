// SPDX-License-Identifier: Apache-2.0
//
// The time by which a replica's engine judges expiry. All replicas must see the same rows, so it
// comes from the applied log, and never from the local clock (I-R45). Thread-safe.
#pragma once

#include <atomic>
#include <list>
#include <memory>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "format/expiry.h"

namespace firn {

class SnapshotList;
class SnapshotTime;

class ReplicatedTime {
 public:
  UnixTime now() const { return now_.load(std::memory_order_acquire); }
  // Call before the writes that happen at this time. `latest` is the last write before them.
  void Set(UnixTime now, SequenceNumber latest) FIRN_EXCLUDES(mutex_);

  // The time never returns to before `floor`, even if the log is replayed after a crash.
  void SetFloor(UnixTime floor) FIRN_EXCLUDES(mutex_);
  // No present or future reader sees what has expired by this time.
  UnixTime DroppableUpTo() const FIRN_EXCLUDES(mutex_);

 private:
  friend class SnapshotTime;

  std::atomic<UnixTime> now_{UnixTime{0}};
  mutable Mutex mutex_;
  UnixTime floor_ FIRN_GUARDED_BY(mutex_){0};
  std::list<SnapshotTime*> snapshots_ FIRN_GUARDED_BY(mutex_);  // Oldest first.
};

// The time of one snapshot. It stands still, so that all reads see the same keys.
class SnapshotTime {
 public:
  // Takes a sequence from `list`, which the caller must release.
  SnapshotTime(std::shared_ptr<ReplicatedTime> source, SnapshotList& list);
  ~SnapshotTime();
  SnapshotTime(const SnapshotTime&) = delete;
  SnapshotTime& operator=(const SnapshotTime&) = delete;

  SequenceNumber sequence() const { return sequence_; }
  UnixTime now() const { return now_; }
  // Nothing was written between the snapshot and this time. 0 until the time is set again.
  UnixTime current_until() const { return current_until_; }
  // Ignores an earlier time.
  void AdvanceTo(UnixTime time);

  // The earliest expiry of the values that reads have returned.
  UnixTime earliest_expiry() const { return earliest_expiry_; }
  void NoteExpiry(UnixTime expires);

 private:
  friend class ReplicatedTime;

  const std::shared_ptr<ReplicatedTime> source_;
  std::list<SnapshotTime*>::iterator position_;
  SequenceNumber sequence_;
  std::atomic<UnixTime> now_{UnixTime{0}};
  std::atomic<UnixTime> current_until_{UnixTime{0}};
  std::atomic<UnixTime> earliest_expiry_{UnixTime::max()};
};

}  // namespace firn
