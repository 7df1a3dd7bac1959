// SPDX-License-Identifier: Apache-2.0
#include "db/tree/replicated_time.h"

#include <algorithm>
#include <utility>

#include "db/tree/snapshot_list.h"

namespace firn {

void ReplicatedTime::Set(UnixTime now, SequenceNumber latest) {
  const MutexLock lock(mutex_);
  for (auto newer = snapshots_.rbegin();
       newer != snapshots_.rend() && (*newer)->current_until() == UnixTime{0}; ++newer) {
    SnapshotTime& snapshot = **newer;
    snapshot.current_until_ = snapshot.sequence() == latest ? now : snapshot.now();
  }
  now_.store(now, std::memory_order_release);
}

void ReplicatedTime::SetFloor(UnixTime floor) {
  const MutexLock lock(mutex_);
  floor_ = floor;
}

UnixTime ReplicatedTime::DroppableUpTo() const {
  const MutexLock lock(mutex_);
  UnixTime time = floor_;
  for (const SnapshotTime* snapshot : snapshots_) {
    time = std::min(time, snapshot->now());
  }
  return time;
}

SnapshotTime::SnapshotTime(std::shared_ptr<ReplicatedTime> source, SnapshotList& list)
    : source_(std::move(source)) {
  const MutexLock lock(source_->mutex_);
  sequence_ = list.Take(HistoryUse::kNone);
  now_ = source_->now();
  position_ = source_->snapshots_.insert(source_->snapshots_.end(), this);
}

SnapshotTime::~SnapshotTime() {
  const MutexLock lock(source_->mutex_);
  source_->snapshots_.erase(position_);
}

void SnapshotTime::AdvanceTo(UnixTime time) {
  const MutexLock lock(source_->mutex_);
  now_ = std::max(now(), time);
}

void SnapshotTime::NoteExpiry(UnixTime expires) {
  UnixTime earliest = earliest_expiry();
  while (expires < earliest && !earliest_expiry_.compare_exchange_weak(earliest, expires)) {
  }
}

}  // namespace firn
