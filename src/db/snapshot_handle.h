// SPDX-License-Identifier: Apache-2.0
//
// Implements firn::Snapshot. Like an iterator, it shares ownership of its data and the directory
// lock, so it may outlive its Database without the files changing.
#pragma once

#include <memory>

#include "db/engine.h"

namespace firn::internal {

class SnapshotHandle {
 public:
  // Adopts a sequence that is already registered in the list.
  SnapshotHandle(std::shared_ptr<const Engine> engine, SnapshotList& list, SequenceNumber taken)
      : engine_(std::move(engine)),
        lock_(engine_->tree().view().Hold().lock),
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
