// SPDX-License-Identifier: Apache-2.0
//
// What a firn::Snapshot holds. As an iterator, it shares ownership of what it reads and of the
// directory's lock, so that it may outlive the Database it came from, and nobody changes the files
// under it.
#pragma once

#include <memory>

#include "db/engine.h"
#include "db/snapshot_list.h"
#include "firn/database.h"

namespace firn::internal {

class SnapshotHandle {
 public:
  SnapshotHandle(std::shared_ptr<const Engine> engine, SnapshotList& list)
      : engine_(std::move(engine)),
        lock_(engine_->LockReference()),
        list_(list),
        sequence_(list.Take()) {}
  // Of a sequence that the list has taken.
  SnapshotHandle(std::shared_ptr<const Engine> engine, SnapshotList& list, SequenceNumber taken)
      : engine_(std::move(engine)),
        lock_(engine_->LockReference()),
        list_(list),
        sequence_(taken) {}
  ~SnapshotHandle() { list_.Release(sequence_); }
  SnapshotHandle(const SnapshotHandle&) = delete;
  SnapshotHandle& operator=(const SnapshotHandle&) = delete;

  SequenceNumber sequence() const { return sequence_; }
  const Engine* engine() const { return engine_.get(); }

 private:
  const std::shared_ptr<const Engine> engine_;
  const std::shared_ptr<const FileLock> lock_;
  SnapshotList& list_;
  const SequenceNumber sequence_;
};

}  // namespace firn::internal
