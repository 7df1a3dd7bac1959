// SPDX-License-Identifier: Apache-2.0
//
// How a leveled store and a tiered one differ for the picker. A leveled store lies on its disk,
// where idle time is free. A tiered store is mostly cold, so every compaction costs transfers, and
// its deeper levels follow stack_picker.h. Every function is pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "db/compaction/picker.h"

namespace firn {

struct LayoutPolicy {
  // The weight of the gains that further writes would bring anyway, from 0 to 1.
  double eagerness = 0;
  bool settles = false;
  // The overwritten bytes below a table count only beyond this multiple of the table's own size.
  double overwritten_margin = 1;
  // Space is scarce once the garbage is a large part of this, or of the live data.
  std::uint64_t room_bytes = UINT64_MAX;
  // A table of level 0 may move down unread if it overlaps nothing down to this level.
  int isolated_down_to = 1;
  bool awaits_reason_to_move_isolated = true;
  // The first level in which small neighbours are combined.
  int combines_neighbours_from = 1;
  // Whether stacks bound the deeper levels. Otherwise their sizes do.
  bool has_stacks = false;
};

LayoutPolicy LayoutPolicyFor(const PickerInputs& inputs);

// The tables of level 0 that can move down, and those of level 1 that they have keys in.
struct Level0Facts {
  double weight = 0;  // See TableMeta::weight.
  double target_weight = 0;
  bool is_worth_moving = false;  // What reads gain is at least the cost.
  bool is_unfinished = false;    // The other facts are about UnfinishedInLevel0.
};

struct Level0Verdict {
  enum class Reason : std::uint8_t {
    kHasRoom,
    // The newest tables are combined.
    kTooLightToMove,   // It is full.
    kManySmallTables,  // It is tiered, and they would soon turn cold.
    kQueuedBehindJob,  // They wait for an unfinished one.
    // It moves down.
    kFull,
    kUnfinished,
    kOutweighsDeeperLevels,
    kAtRest,
  };

  Reason reason = Reason::kHasRoom;
  std::size_t combined_tables = 0;

  bool moves_down() const { return reason >= Reason::kFull; }
};

// Decides what level 0 needs for its own sake. The picker may also compact it for what that frees.
Level0Verdict JudgeLevel0(const PickerInputs& inputs, const Level0Facts& facts);

// The last resort for a full level 0 that cannot move down without a download. Returns how many of
// the newest tables to combine, or 0.
std::size_t LocalRunsToCombine(const PickerInputs& inputs);

}  // namespace firn
