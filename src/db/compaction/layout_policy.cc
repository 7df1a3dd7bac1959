// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/layout_policy.h"

#include <algorithm>

#include "base/check.h"
#include "db/compaction/stack_picker.h"
#include "db/version/disk_shares.h"

namespace firn {
namespace {

using Reason = Level0Verdict::Reason;

// In a tiered level 0, a table is small below this fraction of the mean size that fills the level.
constexpr double kSmallRunShare = 0.75;
// A seek makes a request for each cold table of level 0. At rest, a level 0 of small flushes thus
// returns to the number of tables in the options, if it has this many bytes for each one below it.
constexpr double kNewBytesAtRest = 0.25;
constexpr unsigned kLevel0GrowthUnderLoad = 6;  // See LevelLimits::For.

double WeightOf(TableSpan tables) {
  double weight = 0;
  for (const auto& table : tables) {
    weight += static_cast<double>(table->meta().weight());
  }
  return weight;
}

// Takes the first of the `newest` tables of level 0, up to one that is much larger than all of
// them. A byte is thus rewritten a logarithmic number of times. Returns 0 if there are not two.
std::size_t SmallRunsAmong(TableSpan newest, const PickerInputs& in) {
  if (in.limits.is_fixed || in.version.bytes(0) >= in.limits.level0_bytes_max ||
      !Obstacles(in.version, 0).empty()) {
    return 0;
  }
  const std::uint64_t bytes_max = std::min(
      DiskShares(in.limits.local_bytes_max).uninstalled_bytes(), in.rules.combined_bytes_max);
  std::size_t count = 0;
  for (std::uint64_t bytes = 0, entries = 0; count < newest.size(); ++count) {
    const TableMeta& next = newest[count]->meta();
    entries += next.properties.entry_count;
    if (entries > in.table_entries_max || (count >= 2 && next.bytes() > 2 * bytes) ||
        bytes + next.bytes() > bytes_max) {
      break;
    }
    bytes += next.bytes();
  }
  return count >= 2 ? count : 0;
}

// Many small flushes fill level 0 long before it is worth a rewrite of level 1.
Level0Verdict JudgeLeveled(const PickerInputs& in, const Level0Facts& facts, bool is_full) {
  if (!is_full) {
    return {Reason::kHasRoom};
  }
  const std::size_t small = facts.is_worth_moving ? 0 : SmallRunsAmong(in.version.tables(0), in);
  return {small > 0 ? Reason::kTooLightToMove : Reason::kFull, small};
}

// Moving down may download and upload all that lies below, so level 0 collects data until it
// outweighs that. Its limit on the number of tables must leave room for so many bytes. Small tables
// are therefore combined, preferably before they turn cold.
Level0Verdict JudgeTiered(const PickerInputs& in, const Level0Facts& facts, bool is_full) {
  const TableSpan level0 = in.version.tables(0);
  double below = facts.target_weight;
  for (int level = 2; level <= in.version.deepest_level(); ++level) {
    below += WeightOf(OverlapIn(in.version, level, RangeOf(level0)));
  }
  const double goal = kNewBytesPerRewritten * below;
  if (facts.weight >= goal && (is_full || level0.size() > 1)) {
    return {Reason::kOutweighsDeeperLevels};
  }
  if (in.is_at_rest && !in.rules.is_minimal && facts.weight >= kNewBytesAtRest * below &&
      level0.size() > in.limits.level0_tables_max / kLevel0GrowthUnderLoad) {
    return {Reason::kAtRest};
  }
  const double tables_max = in.limits.level0_tables_max;
  const double small_weight =
      kSmallRunShare *
      (std::min(goal, static_cast<double>(in.limits.level0_bytes_max)) / tables_max);
  const TableSpan small(level0.begin(), std::ranges::find_if(level0, [&](const auto& table) {
                          return static_cast<double>(table->meta().weight()) >= small_weight ||
                                 (!is_full && table->place() == TablePlace::kCold);
                        }));
  const bool are_many =
      WeightOf(small) >= 2 * small_weight || 3 * static_cast<double>(small.size()) >= tables_max;
  if (const std::size_t count = is_full || are_many ? SmallRunsAmong(small, in) : 0; count > 0) {
    return {is_full ? Reason::kTooLightToMove : Reason::kManySmallTables, count};
  }
  return {is_full ? Reason::kFull : Reason::kHasRoom};
}

// Brief runs may take many turns to finish a job, and each adds a table meanwhile. Those are
// combined several at a time, because a run with a time limit may then not reach the job.
Level0Verdict JudgeUnfinished(const PickerInputs& in, const Level0Facts& /*facts*/, bool is_full) {
  const TableSpan level0 = in.version.tables(0);
  const TableSpan newer(level0.begin(), std::ranges::find_if(level0, IsUnfinished));
  const std::size_t count = SmallRunsAmong(newer, in);
  if (2 * newer.size() >= in.limits.level0_tables_max && 4 * count >= in.limits.level0_tables_max) {
    return {Reason::kQueuedBehindJob, count};
  }
  return {is_full ? Reason::kFull : Reason::kUnfinished};
}

LayoutPolicy LeveledPolicy(const PickerInputs& in) {
  return {.eagerness = in.rules.idleness(),
          .settles = in.rules.settles_below != TableNumber{} && !in.rules.is_minimal,
          .room_bytes = in.room_bytes};
}

// An idle disk is free, but transfers never are. So nothing is compacted ahead of its time, and
// nothing settles. The sampling errors of many tables must not add up to a reason for downloads,
// and the garbage is mostly not on this disk. A table that overlaps stacks has to be cut to fit
// them, which would also undo combining it with its neighbours.
LayoutPolicy TieredPolicy(const PickerInputs& in) {
  return {.overwritten_margin = 2,
          .isolated_down_to = in.version.deepest_level(),
          .awaits_reason_to_move_isolated = false,
          .combines_neighbours_from = in.version.deepest_level(),
          .has_stacks = true};
}

}  // namespace

LayoutPolicy LayoutPolicyFor(const PickerInputs& inputs) {
  return inputs.limits.is_tiered ? TieredPolicy(inputs) : LeveledPolicy(inputs);
}

Level0Verdict JudgeLevel0(const PickerInputs& inputs, const Level0Facts& facts) {
  const bool is_full = Fullness(inputs.version, 0, inputs.limits) >= 1;
  const auto judge = facts.is_unfinished       ? JudgeUnfinished
                     : inputs.limits.is_tiered ? JudgeTiered
                                               : JudgeLeveled;
  const Level0Verdict verdict = judge(inputs, facts, is_full);
  FIRN_INVARIANT("I-C4", !is_full || verdict.reason != Reason::kHasRoom);
  FIRN_INVARIANT("I-C12", verdict.combined_tables != 1);
  return verdict;
}

// Afterwards each table is over twice as large as all newer ones together. Their number is then
// logarithmic, and so is the number of rewrites even if level 0 stays full.
std::size_t LocalRunsToCombine(const PickerInputs& inputs) {
  const TableSpan level0 = inputs.version.tables(0);
  std::size_t count = 0;
  std::uint64_t newer_bytes = 0;
  std::uint64_t entries = 0;
  for (std::size_t i = 0; i < level0.size() && level0[i]->place() != TablePlace::kCold; ++i) {
    const TableMeta& table = level0[i]->meta();
    if (table.is_narrowed() || newer_bytes + table.bytes() > inputs.rules.combined_bytes_max) {
      break;
    }
    entries += table.properties.entry_count;
    if (entries <= inputs.table_entries_max && table.bytes() <= 2 * newer_bytes) {
      count = i + 1;
    }
    newer_bytes += table.bytes();
  }
  return count >= 2 && Obstacles(inputs.version, 0).empty() ? count : 0;
}

}  // namespace firn
