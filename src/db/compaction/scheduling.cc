// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/scheduling.h"

namespace firn {
namespace {

// A nearly full disk overrides the option, because only compactions can free space.
bool IsMinimal(const SchedulingFacts& facts) {
  return !facts.compacts_when_idle && !facts.is_disk_nearly_full;
}

// Settling takes a thread that a full level 0 needs, and space for a second copy of its inputs.
bool MaySettle(const SchedulingFacts& facts) {
  return facts.may_write_dense_tables && !facts.is_level0_full && !facts.is_disk_nearly_full;
}

// Close cancels background jobs, so a download that starts now would be wasted. The same is likely
// early in a run (cold_timing.h). But level 0 does not back off while the disk, the memory, a
// repair or etcd's quota needs its compaction.
ColdInputs ColdInputsInBackground(const SchedulingFacts& facts, Depth depth) {
  if (facts.is_closing) {
    return facts.has_local_limit ? ColdInputs::kPostponed : ColdInputs::kRead;
  }
  const bool is_needed = facts.is_disk_nearly_full || facts.has_range_debt ||
                         facts.has_damaged_tables || facts.has_trimmed_history;
  return depth == Depth::kLevel0 && facts.is_backing_off && !is_needed ? ColdInputs::kPostponed
                                                                       : ColdInputs::kRead;
}

// The allowance for space is too large to spend on downloads.
ColdInputs ColdInputsInCatchUp(const SchedulingFacts& facts, Depth depth, CatchUpGoal goal,
                               const CatchUpFacts& run) {
  if (run.may_download && goal == CatchUpGoal::kAnyWork) {
    return ColdInputs::kRead;
  }
  return facts.has_cold_tables ? ColdInputs::kAvoided : ColdInputsInBackground(facts, depth);
}

}  // namespace

PickRules BackgroundRules(const SchedulingFacts& facts, Depth depth) {
  return {.load = facts.load,
          .is_minimal = IsMinimal(facts),
          .may_reclaim = !facts.is_budget_overdrawn,
          .settles_below = MaySettle(facts) ? facts.aged_below : TableNumber{},
          .cold_inputs = ColdInputsInBackground(facts, depth)};
}

// The program writes nothing while it waits, so there is no load, and no file has to age before it
// settles. Optional jobs must not use up the allowance that a full level 0 needs. The program may
// hold a mutex that its callbacks take, so no gain counts that needs a callback (I-C15).
PickRules CatchUpRules(const SchedulingFacts& facts, Depth depth, CatchUpGoal goal,
                       const CatchUpFacts& run) {
  return {.load = 0,
          .is_minimal = IsMinimal(facts),
          .may_reclaim = goal == CatchUpGoal::kSpace || !facts.is_level0_full,
          .settles_below = MaySettle(facts) ? run.inherited_below : TableNumber{},
          .must_free_space = goal == CatchUpGoal::kSpace,
          .may_filter = false,
          .may_fold_operands = !facts.has_merge_operators,
          .cold_inputs = ColdInputsInCatchUp(facts, depth, goal, run),
          .combined_bytes_max = run.combined_bytes_max};
}

}  // namespace firn
