// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/plan_fitter.h"

#include <algorithm>
#include <utility>

namespace firn {
namespace {

// Extra outputs that a compaction installed in parts keeps on disk at any time.
constexpr std::uint64_t kOutputsAhead = 2;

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

}  // namespace

std::uint64_t SpaceNeededFor(const CompactionPlan& plan, std::uint64_t table_bytes) {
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
  if (is_short() && level + 1 == plan.target_level) {
    plan.kind = PlanKind::kRewriteInParts;
    // The oldest tables lack the tombstones. The guess may be wrong, so every other plan shrinks.
    if (is_short() && free > BytesLeftByTombstones(plan) && HasTombstones(version) &&
        hopeful_plans_++ % 2 == 0) {
      return {Verdict::kRunOnReserve, std::move(plan)};
    }
    if (is_short() && level == 0) {
      plan = OldestOf(plan, version, free - std::min(free, ahead));
    }
  }
  const std::uint64_t most = SpaceNeededFor(plan, table_bytes_);
  std::uint64_t least = plan.kind == PlanKind::kRewriteInParts ? std::min(ahead, most) : most;
  if (disk.is_nearly_full && HasTombstones(version)) {
    least = std::min(least, LargestInputBytes(plan));  // Nothing else can free space.
  }
  if (free < least) {
    return {Verdict::kNoSpace, std::move(plan), least};
  }
  return {Verdict::kRun, std::move(plan), most + kManifestEditBytes};
}

}  // namespace firn
