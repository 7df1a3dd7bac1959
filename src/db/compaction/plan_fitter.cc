// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/plan_fitter.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "db/compaction/stack_picker.h"

namespace firn {
namespace {

// Extra outputs that a compaction installed in parts keeps on disk at any time.
constexpr std::uint64_t kOutputsAhead = 2;
// Outputs may be a little larger than inputs. Without parts, each retry would fail at the same
// place.
constexpr std::uint64_t kInputBytesPerSlack = 16;

std::uint64_t LargestInputBytes(const CompactionPlan& plan) {
  std::uint64_t largest = 0;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      largest = std::max(largest, table->meta().bytes());
    }
  }
  return largest;
}

// The size of the outputs if the tombstones delete entries of the table with the largest ones.
std::uint64_t BytesLeftByTombstones(const CompactionPlan& plan) {
  std::uint64_t entry_bytes = 0;
  std::uint64_t tombstones = 0;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      const TableProperties& properties = table->meta().properties;
      entry_bytes = std::max(entry_bytes, table->meta().bytes() / (properties.entry_count + 1));
      tombstones += properties.tombstone_count;
    }
  }
  return plan.input_bytes() - std::min(plan.input_bytes(), tombstones * entry_bytes);
}

bool HasTombstones(const Version& version) {
  bool has_any = !version.range_tombstones().empty();
  version.ForEachTable(
      [&has_any](int, const TableMeta& table) { has_any |= table.properties.tombstone_count > 0; });
  return has_any;
}

// No part is installed after a merge operand (I-C8), so such a plan must cover fewer keys instead.
// Stacks have their own boundaries.
bool NeedsKeySteps(const CompactionPlan& plan) { return !plan.is_tiered && plan.holds_operands(); }

// Takes the oldest tables of level 0 that fit beside their targets, or else the first keys of one.
CompactionPlan KeyStepOf(CompactionPlan plan, const Version& version, std::uint64_t free) {
  const std::uint64_t bytes_max = free - free / kInputBytesPerSlack;
  if (plan.inputs.front().level == 0) {
    std::uint64_t targets = plan.input_bytes();
    for (const auto& table : plan.target_level > 0 ? plan.inputs.front().tables : TableList()) {
      targets -= table->meta().bytes();
    }
    plan = OldestOf(plan, version, bytes_max - std::min(bytes_max, targets));
  }
  return FirstKeysOf(std::move(plan), bytes_max);
}

// A cold input shows that the local limit is reached, so each part displaces other tables. But no
// part is installed after a merge operand.
bool DoPartsLeaveTheDisk(const CompactionPlan& plan) {
  return plan.is_tiered && plan.kind == PlanKind::kRewriteInParts && !plan.holds_operands() &&
         plan.reads_cold_table();
}

// A part ends only with a table of the target level. Assumes that new keys spread evenly over
// those.
std::uint64_t NewBytesInAPart(const CompactionPlan& plan) {
  std::uint64_t bytes = 0;
  for (const auto& table : plan.inputs.front().tables) {
    const KeyRange range = RangeOf(TableSpan(&table, 1));
    const auto targets = static_cast<std::uint64_t>(std::ranges::count_if(
        plan.ReplacedInParts(), [&range](const auto& it) { return range.Overlaps(it->meta()); }));
    bytes += targets > 0 ? table->meta().bytes() / targets : 0;
  }
  return bytes;
}

}  // namespace

CompactionPlan TopOfStack(CompactionPlan stack, const Version& version) {
  const CompactionInput& top = stack.inputs.front();
  std::optional<CompactionPlan> step = PlanDown(version, top.level, TableSpan(top.tables).first(1));
  if (!step) {
    return stack;
  }
  step->kind = PlanKind::kRewriteInParts;
  FitToStacks(*step, version);
  return *std::move(step);
}

std::uint64_t SpaceNeededFor(const CompactionPlan& plan, std::uint64_t table_bytes) {
  if (NeedsKeySteps(plan)) {
    return plan.input_bytes() + plan.input_bytes() / kInputBytesPerSlack;
  }
  if (plan.kind != PlanKind::kRewriteInParts) {
    return plan.input_bytes();
  }
  std::uint64_t bytes = kOutputsAhead * table_bytes;
  for (const auto& table : plan.inputs.front().tables) {
    bytes += table->meta().bytes();
  }
  return std::min(bytes, plan.input_bytes());
}

PlanFitter::Fitted PlanFitter::Fit(CompactionPlan plan, const Version& version, const Disk& disk) {
  const std::uint64_t free = disk.free_bytes;
  const auto is_short = [&] { return free < SpaceNeededFor(plan, table_bytes_); };
  const int level = plan.inputs.front().level;
  const std::uint64_t ahead = kOutputsAhead * table_bytes_;
  if (level == 0 && is_short() && DoPartsLeaveTheDisk(plan)) {
    // The same oldest table shows that the last try has failed, so the plan shrinks.
    const std::uint64_t oldest = plan.inputs.front().tables.back()->meta().name.number.value;
    const std::uint64_t part = ahead + NewBytesInAPart(plan);
    if (free >= part && tried_whole_.exchange(oldest) != oldest) {
      return {Verdict::kRun, std::move(plan), part + kManifestEditBytes};
    }
  }
  const bool is_tiered = plan.is_tiered;
  if (is_tiered && is_short() && level + 1 < plan.target_level) {
    plan = TopOfStack(std::move(plan), version);
  }
  if (is_short() && level + 1 == plan.target_level) {
    plan.kind = PlanKind::kRewriteInParts;
    // The oldest tables lack the tombstones. The guess may be wrong, so every other plan shrinks.
    if (is_short() && free > BytesLeftByTombstones(plan) && HasTombstones(version) &&
        hopeful_plans_++ % 2 == 0) {
      plan.is_short_of_space = !is_tiered;
      return {Verdict::kRunOnReserve, std::move(plan)};
    }
    if (is_short() && NeedsKeySteps(plan)) {
      plan = KeyStepOf(std::move(plan), version, free);
    } else if (is_short() && level == 0) {
      plan = OldestOf(plan, version, free - std::min(free, ahead));
      if (is_tiered) {
        FitToStacks(plan, version);
      }
    }
  }
  plan.is_short_of_space = !is_tiered && free < plan.input_bytes();
  const std::uint64_t most = SpaceNeededFor(plan, table_bytes_);
  std::uint64_t least = plan.input_bytes();
  if (plan.kind == PlanKind::kRewriteInParts) {
    least = std::min({ahead, most, least});
  }
  if (disk.is_nearly_full && HasTombstones(version)) {
    least = std::min(least, LargestInputBytes(plan));  // Nothing else can free space.
  }
  if (free < least) {
    return {Verdict::kNoSpace, std::move(plan), least};
  }
  return {Verdict::kRun, std::move(plan), most + kManifestEditBytes};
}

}  // namespace firn
