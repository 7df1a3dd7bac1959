// SPDX-License-Identifier: Apache-2.0
//
// Watches a node's disk: how long a write has taken, and whether space is short. JudgeFitness draws
// the consequences. A lasting hang stops the node, but only while the cluster serves without it: a
// pause of shared storage must not stop them all. A full disk never does, since space may be freed.
//
// Runs on the driver's thread.
#pragma once

#include <cstdint>

#include "firn/result.h"
#include "replica/node/driver_context.h"
#include "replica/node/node_parts.h"

namespace firn {

class DiskHealth {
 public:
  DiskHealth(const DriverContext& context, const NodeParts& node)
      : context_(context), node_(node) {}

  struct Activity {
    bool is_leader = false;
    bool is_writing = false;    // A write to the log is in flight.
    bool others_serve = false;  // Another member leads, and can commit.
  };
  // Returns whether an attempt to hand over for lack of space is due.
  // kIo once a write has been in flight for DriverConfig::disk_timeout_ticks while others served.
  Result<bool> Tick(const Activity& activity);
  void NoteHandOverToThis();
  void NoteWriteEnded(bool found_disk_full) {
    write_ticks_ = 0;
    left_behind_ticks_ = 0;
    is_log_full_ = found_disk_full;
  }

  // Whether a full disk blocks writing or applying.
  bool IsFull() const;
  // Whether the node lives on its reserve, which is for deletes.
  bool IsLowOnSpace() const;
  // Age of the write in flight.
  std::uint64_t write_ticks() const { return write_ticks_; }
  std::uint64_t full_ticks() const { return full_ticks_; }

 private:
  const DriverContext& context_;
  const NodeParts& node_;
  std::uint64_t ticks_ = 0;
  std::uint64_t write_ticks_ = 0;
  std::uint64_t left_behind_ticks_ = 0;         // Those of write_ticks_ in which others served.
  std::uint64_t full_ticks_ = 0;                // How long the disk has been full.
  std::uint64_t low_ticks_ = 0;                 // As a leader that is low on space; wraps.
  std::uint64_t next_low_space_hand_over_ = 0;  // A tick.
  std::uint64_t hand_backs_ = 0;                // Recent returns of the leadership.
  bool has_tried_to_hand_over_ = false;
  bool is_log_full_ = false;  // The last write failed with kNoSpace.
};

}  // namespace firn
