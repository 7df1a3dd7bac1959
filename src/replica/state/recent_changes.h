// SPDX-License-Identifier: Apache-2.0
//
// The latest changes of a store whose database keeps none (I-R47). They are only in this member's
// memory, so members differ in how far back they reach. Losses are tracked by keyspace, so that the
// follower of a quiet keyspace outlasts any amount of writes to others.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "base/mutex.h"
#include "replica/state/change_blocks.h"

namespace firn {

// Thread-safe.
class RecentChanges {
 public:
  // The store is at `revision`, and its next write has at least `next_revision`.
  RecentChanges(std::uint64_t revision, std::uint64_t next_revision);

  // Call for every group before the engine gets it, so that no view is ahead. A group whose write
  // has failed may be added again. Leaves `changes` ready for the next group.
  void AddGroup(std::uint64_t first_revision, std::uint64_t count, ChangeBlockWriter& changes)
      FIRN_EXCLUDES(mutex_);

  // The ReplicaState::wall_offset of the newest changes. Like them, it is never behind a view.
  UnixTime wall_offset() const { return wall_offset_; }
  void set_wall_offset(UnixTime offset) { wall_offset_ = offset; }

  struct Found {
    bool is_lost = false;
    std::vector<ChangeBlock> blocks{};
    std::uint64_t searched_up_to = 0;  // Where to continue.
  };
  // Returns the next blocks that may have changes of these keyspaces. The writer waits meanwhile,
  // so a search stops early. `up_to` is the revision of a view.
  Found FindBlocks(std::uint64_t after, std::uint64_t up_to, KeyspaceMask keyspaces) const
      FIRN_EXCLUDES(mutex_);

 private:
  void NoteLoss(KeyspaceMask keyspaces, std::uint64_t up_to) FIRN_REQUIRES(mutex_);

  // The store has never had a revision between these two. A cluster that it was restored from may
  // have, so a follower at such a revision is lost.
  const std::uint64_t opened_at_;
  const std::uint64_t start_;
  std::atomic<UnixTime> wall_offset_{};

  mutable Mutex mutex_;
  std::deque<ChangeBlock> blocks_ FIRN_GUARDED_BY(mutex_);
  std::size_t bytes_ FIRN_GUARDED_BY(mutex_) = 0;
  // For each bit of a mask, the revision after which no change is missing.
  std::array<std::uint64_t, kKeyspaceMaskBits> complete_after_ FIRN_GUARDED_BY(mutex_){};
  std::uint64_t complete_up_to_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
