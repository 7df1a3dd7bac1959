// SPDX-License-Identifier: Apache-2.0
//
// Keeps the Raft log short. It trims flushed entries that no peer is likely to need, and deletes
// the segments that the flushed state no longer refers to. That state records the oldest segment
// that recovery needs as of the start of its flush, so trimmed entries are deleted only after the
// next flush.
//
// Runs on the driver's thread. Segments are deleted on a lane.
#pragma once

#include <span>
#include <vector>

#include "firn/result.h"
#include "raft/progress.h"
#include "replica/node/driver_context.h"
#include "replica/node/lane_task.h"
#include "replica/node/node_parts.h"
#include "replica/snapshot/checkpoint_source.h"
#include "replica/state/replica_state.h"
#include "replica/types/lanes.h"

namespace firn {

class LogTrimmer {
 public:
  LogTrimmer(const DriverContext& context, const NodeParts& node)
      : context_(context), node_(node) {}

  // What else depends on the log at this moment.
  struct Demands {
    std::span<const PeerProgress> peers;  // Empty unless this node leads.
    std::vector<CheckpointSource::Pin> pinned;
    bool needs_all_entries = false;   // Another store is to continue from this log.
    bool needs_all_segments = false;  // They are being read.
    bool needs_space = false;         // No entries are kept in stock.
  };
  // `flushed` is the store's state as of its last flush. Fails if a flush cannot start.
  Result<void> Tick(const ReplicaState& flushed, const Demands& demands);

  // Whether segments are being deleted.
  bool is_busy() const { return release_.is_in_flight(); }

 private:
  Result<void> FlushIfDue(const ReplicaState& flushed, bool needs_space) const;
  LogIndex LastUnneeded(LogIndex flushed, const Demands& demands) const;

  const DriverContext& context_;
  const NodeParts& node_;
  WalNumber released_;  // Segments below this one are deleted, or being deleted.
  LaneTask<Result<void>> release_{context_, kLogFilesLane};
};

}  // namespace firn
