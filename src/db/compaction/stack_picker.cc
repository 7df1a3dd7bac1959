// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/stack_picker.h"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "db/version/damage.h"

namespace firn {
namespace {

// Bounds the outputs that a job keeps on the disk, and the time of one decision.
constexpr std::size_t kStepTablesMax = 32;

// Returns the deepest level to which the table can move unread.
int SinkLevelOf(const Version& version, int level, TableSpan table) {
  const KeyRange range = RangeOf(table);
  while (!IsDamaged(*table.front()) && level + 1 < kLevelCount &&
         OverlapIn(version, level + 1, range).empty()) {
    ++level;
  }
  return level;
}

// Adds the tables above the target level that can move down along with the inputs.
CompactionPlan WithCoveredTables(CompactionPlan plan, const Version& version) {
  const KeyRange range = plan.range();
  std::vector<CompactionInput> inputs;
  std::vector<KeyRange> staying;
  std::size_t count = 0;
  for (int level = plan.target_level; level >= 1; --level) {
    const TableSpan tables = OverlapIn(version, level, range);
    count += tables.size();
    if (count > kStepTablesMax) {
      return plan;
    }
    TableList covered;
    for (const auto& table : tables) {
      const TableMeta& meta = table->meta();
      if (range.smallest <= meta.smallest_key() && meta.largest_key() <= range.largest &&
          std::ranges::none_of(staying, [&meta](const auto& it) { return it.Overlaps(meta); })) {
        covered.push_back(table);
      } else {
        staying.push_back(RangeOf(TableSpan(&table, 1)));
      }
    }
    if (!covered.empty()) {
      inputs.insert(inputs.begin(), {level, std::move(covered)});
    }
  }
  plan.inputs = std::move(inputs);
  return plan;
}

bool OutweighsTarget(const CompactionPlan& plan) {
  double newer = 0;
  double older = 0;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      (input.level < plan.target_level ? newer : older) +=
          static_cast<double>(table->meta().weight());
    }
  }
  return newer >= kNewBytesPerRewritten * older;
}

bool HasDamagedInput(const CompactionPlan& plan) {
  return std::ranges::any_of(plan.inputs, [](const CompactionInput& input) {
    return std::ranges::any_of(input.tables, [](const auto& table) { return IsDamaged(*table); });
  });
}

// Plans to compact a table of level 1 with its stack, down to the deepest level that the newer
// tables outweigh. While the table can sink, only the whole stack is worth that.
std::optional<CompactionPlan> PlanStack(const Version& version, TableSpan top, bool can_sink) {
  CompactionPlan stack{.inputs = {{1, {top.front()}}}};
  std::optional<CompactionPlan> chosen;
  for (int level = 2; level <= version.deepest_level(); ++level) {
    const TableSpan tables = OverlapIn(version, level, stack.range());
    if (tables.empty()) {
      continue;
    }
    stack.inputs.push_back({level, {tables.begin(), tables.end()}});
    stack.target_level = level;
    CompactionPlan plan = WithCoveredTables(stack, version);
    if (HasDamagedInput(plan)) {
      break;
    }
    if (level == 2 || OutweighsTarget(plan)) {
      chosen = std::move(plan);
    }
  }
  if (can_sink) {
    return chosen && chosen->target_level == stack.target_level ? std::move(chosen) : std::nullopt;
  }
  if (!chosen && !Obstacles(version, 1).Keeps(*top.front())) {
    return PlanDown(version, 1, top);  // Goes around the damage.
  }
  return chosen;
}

std::optional<CompactionPlan> PlanStepOf(const Version& version, int level, TableSpan table) {
  const int target_level = SinkLevelOf(version, level, table);
  std::optional<CompactionPlan> plan =
      level == 1 ? PlanStack(version, table, target_level > level) : std::nullopt;
  if (!plan && target_level > level) {
    plan = {.kind = PlanKind::kTrivialMove,
            .inputs = {{level, {table.front()}}},
            .target_level = target_level};
  }
  return plan;
}

// Neighbours that sink equally far share one edit.
std::optional<CompactionPlan> PlanStepIn(const Version& version, int level,
                                         const std::function<bool(const PlanBounds&)>& is_allowed) {
  std::optional<CompactionPlan> move;
  for (const auto& table : version.tables(level)) {
    std::optional<CompactionPlan> plan = PlanStepOf(version, level, {&table, 1});
    const bool is_move = plan && plan->kind == PlanKind::kTrivialMove;
    if (move) {
      const TableList& before = move->inputs.front().tables;
      if (!is_move || plan->target_level != move->target_level || before.size() == kStepTablesMax) {
        break;
      }
      TableList& tables = plan->inputs.front().tables;
      tables.insert(tables.begin(), before.begin(), before.end());
    }
    if (plan && is_allowed(plan->bounds())) {
      if (!is_move) {
        return plan;
      }
      move = std::move(plan);
    } else if (move) {
      break;
    }
  }
  return move;
}

}  // namespace

std::optional<CompactionPlan> PlanStackStep(
    const Version& version, const LevelLimits& limits,
    const std::function<bool(const PlanBounds&)>& is_allowed) {
  if (version.deepest_level() <= 1 && version.bytes(1) <= limits.level0_bytes_max) {
    return std::nullopt;
  }
  for (int level = kLevelCount - 2; level >= 1; --level) {
    if (std::optional<CompactionPlan> plan = PlanStepIn(version, level, is_allowed)) {
      return plan;
    }
  }
  return std::nullopt;
}

void FitToStacks(CompactionPlan& plan, const Version& version) {
  plan.is_tiered = true;
  if (plan.target_level > 0 && plan.target_level < version.deepest_level()) {
    const TableSpan last = OverlapIn(version, version.deepest_level(), plan.range());
    plan.grandparents.assign(last.begin(), last.end());
  }
}

}  // namespace firn
