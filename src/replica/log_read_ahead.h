// SPDX-License-Identifier: Apache-2.0
//
// The log as Raft's storage. A lagging peer needs entries that are no longer cached. They are read
// on a lane, a window at a time, so that heartbeats never wait for the disk (I-R22).
//
// Runs on the driver's thread, except for the reads.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <vector>

#include "raft/log_overlay.h"
#include "replica/log/raft_log.h"
#include "replica/node/driver_context.h"
#include "replica/node/lane_task.h"
#include "replica/node/node_parts.h"
#include "replica/types/lanes.h"

namespace firn {

class LogReadAhead final : public RaftStorage {
 public:
  LogReadAhead(const DriverContext& context, const NodeParts& node)
      : context_(context), node_(node) {}

  LogIndex FirstIndex() const override { return node_.log->FirstIndex(); }
  LogIndex LastIndex() const override { return node_.log->LastIndex(); }
  Term TermAt(LogIndex index) const override { return node_.log->TermAt(index); }
  EntryKind KindAt(LogIndex index) const override { return node_.log->KindAt(index); }
  bool Prepare(LogIndex index) override;
  std::optional<EntryView> ViewAt(LogIndex index) override;

  // Returns whether a window has arrived.
  bool Turn();
  // Drops the windows that are no longer used.
  void Tick();
  // Call after reopening the log, which needs no read to be in flight.
  void Reset();

  bool is_busy() const { return reading_.is_in_flight(); }
  // The highest index that a peer needed and that could not be read, or 0.
  LogIndex last_unreadable() const { return last_unreadable_; }

 private:
  // Consecutive entries. Those that still have a place are unreadable.
  struct Window {
    std::vector<StoredEntry> entries;
    std::uint64_t idle_ticks = 0;
  };

  const StoredEntry* Find(LogIndex index);
  void StartReading(LogIndex first);

  const DriverContext& context_;
  const NodeParts& node_;
  std::list<Window> windows_;  // The most recently used first.
  LogIndex last_unreadable_;
  LaneTask<Window> reading_{context_, kLogFilesLane};
};

}  // namespace firn
