// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/plan_fitter.h"

#include <algorithm>
#include <utility>

#include "db/compaction/stack_picker.h"

namespace firn {
namespace {

// The outputs that a job in steps has on disk beside the inputs that they replace.
constexpr std::uint64_t kOutputsAhead = 2;
// Outputs may be a little larger than inputs. Without steps, each retry would fail at the same
// place.
constexpr std::uint64_t kInputBytesPerSlack = 16;

std::uint64_t LargestBytesOf(TableSpan tables) {
  std::uint64_t largest = 0;
  for (const auto& table : tables) {
    largest = std::max(largest, table->meta().bytes());
  }
  return largest;
}

std::uint64_t LargestInputBytes(const CompactionPlan& plan) {
  std::uint64_t largest = 0;
  for (const CompactionInput& input : plan.inputs) {
    largest = std::max(largest, LargestBytesOf(input.tables));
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

// A cold input shows that the local limit is reached, so each step displaces other tables.
bool DoStepsLeaveTheDisk(const CompactionPlan& plan) {
  return plan.has_steps && plan.reads_cold_table();
}

CompactionPlan WithOldestOfLevel0(const CompactionPlan& plan, const Version& version,
                                  std::uint64_t bytes_max) {
  CompactionPlan smaller = OldestOf(plan, version, bytes_max);
  smaller.has_steps = plan.has_steps;
  if (plan.is_tiered) {
    FitToStacks(smaller, version);
  }
  return smaller;
}

// For a store that may not narrow tables yet. Takes the oldest tables of level 0 that fit beside
// their targets, or else the first keys of one.
CompactionPlan WithFewerKeys(CompactionPlan plan, const Version& version, std::uint64_t free) {
  const std::uint64_t bytes_max = free - free / kInputBytesPerSlack;
  if (plan.inputs.front().level == 0) {
    std::uint64_t targets = 0;
    for (const auto& table : plan.targets()) {
      targets += table->meta().bytes();
    }
    plan = WithOldestOfLevel0(plan, version, bytes_max - std::min(bytes_max, targets));
  }
  return FirstKeysOf(std::move(plan), bytes_max);
}

}  // namespace

std::uint64_t SpaceNeededFor(const CompactionPlan& plan, std::uint64_t table_bytes) {
  if (!plan.has_steps) {
    return plan.input_bytes() +
           (plan.targets().empty() ? 0 : plan.input_bytes() / kInputBytesPerSlack);
  }
  std::uint64_t above = 0;
  std::uint64_t ahead = kOutputsAhead * table_bytes;
  for (const CompactionInput& input : plan.inputs) {
    if (input.level == plan.target_level) {
      ahead = std::max(ahead, LargestBytesOf(input.tables));
    } else if (input.level > 0) {
      above += LargestBytesOf(input.tables);
    } else {
      for (const auto& table : input.tables) {
        above += table->meta().bytes();
      }
    }
  }
  return std::min(above + ahead, plan.input_bytes());
}

PlanFitter::Fitted PlanFitter::Fit(CompactionPlan plan, const Version& version, const Disk& disk) {
  const std::uint64_t free = disk.free_bytes;
  const auto is_short = [&] { return free < SpaceNeededFor(plan, table_bytes_); };
  const int level = plan.inputs.front().level;
  const std::uint64_t ahead = kOutputsAhead * table_bytes_;
  if (level == 0 && is_short() && DoStepsLeaveTheDisk(plan)) {
    // The same oldest table shows that the last try has failed, so the plan shrinks.
    const std::uint64_t oldest = plan.inputs.front().tables.back()->meta().name.number.value;
    if (free >= ahead && tried_whole_.exchange(oldest) != oldest) {
      return {Verdict::kRun, std::move(plan), ahead + kManifestEditBytes};
    }
  }
  if (is_short() && level + 1 == plan.target_level) {
    // The oldest tables lack the tombstones. The guess may be wrong, so every other plan shrinks.
    if (free > BytesLeftByTombstones(plan) && HasTombstones(version) && hopeful_plans_++ % 2 == 0) {
      plan.is_short_of_space = !plan.is_tiered;
      return {Verdict::kRunOnReserve, std::move(plan)};
    }
    if (!plan.has_steps) {
      plan = WithFewerKeys(std::move(plan), version, free);
    } else if (level == 0) {
      plan = WithOldestOfLevel0(plan, version, free - std::min(free, ahead));
    }
  }
  plan.is_short_of_space = !plan.is_tiered && free < plan.input_bytes();
  const std::uint64_t most = SpaceNeededFor(plan, table_bytes_);
  std::uint64_t least = plan.has_steps ? std::min(ahead, most) : plan.input_bytes();
  if (disk.is_nearly_full && HasTombstones(version)) {
    least = std::min(least, LargestInputBytes(plan));  // Nothing else can free space.
  }
  if (free < least) {
    return {Verdict::kNoSpace, std::move(plan), least};
  }
  return {Verdict::kRun, std::move(plan), most + kManifestEditBytes};
}

}  // namespace firn
