// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/plan.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <string>
#include <utility>

#include "base/check.h"

namespace firn {
namespace {

// Held entries return to their sorted level, where no output may span a table that stays.
void SplitHoldsAtSkippedTables(CompactionPlan& plan, const Version& version) {
  const CompactionInput& source = plan.inputs.front();
  if (source.level == 0 || plan.holds.empty()) {
    return;
  }
  for (const auto& table : version.Overlapping(source.level, plan.range())) {
    const TableMeta& meta = table->meta();
    const auto around = std::ranges::find_if(plan.holds, [&meta](const HeldRange& hold) {
      return hold.range.smallest < meta.smallest_key() && meta.largest_key() < hold.range.largest;
    });
    if (around != plan.holds.end() && std::ranges::count(source.tables, table) == 0) {
      HeldRange rest = *around;
      rest.range.smallest = meta.largest_key();
      around->range.largest = meta.smallest_key();
      plan.holds.insert(around + 1, std::move(rest));
    }
  }
}

// Completes a plan whose inputs are chosen. Damaged tables stay where they are.
std::optional<CompactionPlan> CompletePlan(const Version& version,
                                           std::vector<CompactionInput> inputs, int target_level) {
  CompactionPlan plan{.inputs = {}, .target_level = target_level};
  for (CompactionInput& input : inputs) {
    input.tables = WithoutDamaged(std::move(input.tables));
    if (!input.tables.empty()) {
      plan.inputs.push_back(std::move(input));
    }
  }
  if (plan.inputs.empty()) {
    return std::nullopt;
  }
  const int level = plan.inputs.front().level;
  if (level < target_level) {
    plan.holds = Obstacles(version, level).Holds(plan.range());
    SplitHoldsAtSkippedTables(plan, version);
  }
  if (target_level + 1 < kLevelCount) {
    plan.grandparents = version.Overlapping(target_level + 1, plan.range());
  }
  if (level == 0) {
    plan.empty_tables = version.empty_tables();
  }
  return plan;
}

}  // namespace

bool PlanBounds::ConflictsWith(const PlanBounds& other) const {
  return (level == 0 && other.level == 0) ||
         (level <= other.target_level && other.level <= target_level &&
          range.smallest <= other.range.largest && other.range.smallest <= range.largest);
}

std::uint64_t CompactionPlan::input_bytes() const {
  std::uint64_t bytes = 0;
  for (const CompactionInput& input : inputs) {
    for (const auto& table : input.tables) {
      bytes += table->meta().bytes();
    }
  }
  return bytes;
}

std::vector<TableNumber> CompactionPlan::input_numbers() const {
  std::vector<TableNumber> numbers;
  for (const CompactionInput& input : inputs) {
    for (const auto& table : input.tables) {
      numbers.push_back(table->meta().name.number);
    }
  }
  std::ranges::sort(numbers);
  return numbers;
}

std::vector<BlobFileId> CompactionPlan::referenced_blob_files() const {
  std::set<BlobFileId> ids;
  for (const CompactionInput& input : inputs) {
    for (const auto& table : input.tables) {
      for (const BlobUse& use : table->meta().properties.blob_uses) {
        ids.insert(use.file);
      }
    }
  }
  return {ids.begin(), ids.end()};
}

bool CompactionPlan::reads_cold_table() const {
  const auto is_cold = [](const auto& table) { return table->place() == TablePlace::kCold; };
  return kind != PlanKind::kTrivialMove && kind != PlanKind::kDeleteOnly &&
         std::ranges::any_of(inputs, [&is_cold](const CompactionInput& input) {
           return std::ranges::any_of(input.tables, is_cold);
         });
}

KeyRange CompactionPlan::range() const {
  KeyRange range;
  for (const CompactionInput& input : inputs) {
    for (const auto& table : input.tables) {
      range.Extend(table->meta());
    }
  }
  return range;
}

PlanBounds CompactionPlan::bounds() const {
  PlanBounds bounds{inputs.front().level, target_level, range()};
  for (const auto& table : inputs.front().tables) {
    bounds.leaving_bytes += bounds.level < target_level ? table->meta().quick_bytes() : 0;
  }
  return bounds;
}

TableSpan CompactionPlan::targets() const {
  const bool has_any = inputs.size() > 1 && inputs.back().level == target_level;
  return has_any ? TableSpan(inputs.back().tables) : TableSpan();
}

bool ReadsColdFile(const CompactionPlan& plan, const Version& version) {
  const BlobFile* const blob = version.blobs().Find(plan.blob_file);
  return plan.reads_cold_table() || (blob != nullptr && blob->file->place() == TablePlace::kCold);
}

KeyRange RangeOf(TableSpan tables) {
  KeyRange range;
  for (const auto& table : tables) {
    range.Extend(table->meta());
  }
  return range;
}

TableSpan OverlapIn(const Version& version, int level, const KeyRange& range) {
  const SortedRun& run = version.sorted_level(level);
  const TableSpan rest = TableSpan(run.tables()).subspan(run.LowerBound(range.smallest));
  return {rest.begin(), std::ranges::partition_point(rest, [&range](const auto& table) {
            return table->meta().smallest_key() <= range.largest;
          })};
}

TableList MovableTables(const Version& version, int level) {
  const Obstacles obstacles(version, level);
  TableList tables = WithoutDamaged(version.tables(level));
  std::erase_if(tables, [&obstacles](const auto& table) { return obstacles.Keeps(*table); });
  return tables;
}

bool IsUnfinished(const std::shared_ptr<const TableFile>& table) {
  return table->meta().is_narrowed() && !IsDamaged(*table);
}

TableList UnfinishedInLevel0(const Version& version) {
  const TableList& level0 = version.tables(0);
  TableList tables;
  KeyRange range;
  for (const auto& table : TableSpan(std::ranges::find_if(level0, IsUnfinished), level0.end())) {
    if (tables.empty() || table->meta().largest_key() >= range.smallest) {
      tables.push_back(table);
      range.Extend(table->meta());
    }
  }
  return tables;
}

std::optional<CompactionPlan> PlanDown(const Version& version, int level, TableSpan tables,
                                       TableList left_out) {
  const Obstacles obstacles(version, level);
  KeyRange moving;
  for (const auto& table : tables) {
    if (!IsDamaged(*table) && !obstacles.Keeps(*table)) {
      moving.Extend(table->meta());
    }
  }
  TableList below = moving.is_extended ? version.Overlapping(level + 1, moving) : TableList();
  const bool is_trivial_move = level > 0 && tables.size() == 1 && below.empty();
  std::erase_if(below, [&](const auto& table) { return std::ranges::count(left_out, table) > 0; });
  std::optional<CompactionPlan> plan =
      CompletePlan(version,
                   {{.level = level, .tables = {tables.begin(), tables.end()}},
                    {.level = level + 1, .tables = std::move(below)}},
                   level + 1);
  if (!plan || plan->inputs.front().level != level) {
    return std::nullopt;
  }
  if (is_trivial_move) {
    plan->kind = PlanKind::kTrivialMove;
  }
  plan->left_out = std::move(left_out);
  return plan;
}

std::optional<CompactionPlan> PlanInPlace(const Version& version, int level, TableSpan tables) {
  std::optional<CompactionPlan> plan =
      CompletePlan(version, {{.level = level, .tables = {tables.begin(), tables.end()}}}, level);
  if (plan && plan->inputs.front().tables.size() < tables.size()) {
    return std::nullopt;  // An output could span a table that was just found to be damaged.
  }
  if (plan && tables.size() > 1) {
    plan->grandparents.clear();  // Cuts would undo the point of combining them.
  }
  return plan;
}

// Takes all of level 0, because leaving an old table behind would put newer data below it.
std::optional<CompactionPlan> PlanLevel(const Version& version, int level, TableList left_out) {
  FIRN_CHECK(level >= 0 && level + 1 < kLevelCount, level);
  const TableList tables = level == 0 ? version.tables(0) : MovableTables(version, level);
  if (level == 0 ? LoadOfLevel0(version).tables == 0 : tables.empty()) {
    return std::nullopt;
  }
  std::optional<CompactionPlan> plan = PlanDown(version, level, tables, std::move(left_out));
  if (plan && plan->kind == PlanKind::kTrivialMove) {
    plan->kind = PlanKind::kRewrite;
  }
  return plan;
}

std::optional<CompactionPlan> PlanRange(const Version& version,
                                        const std::optional<KeyRange>& range) {
  std::vector<CompactionInput> inputs;
  std::optional<KeyRange> hull = range;
  KeyRange all;
  for (int level = 0; level < kLevelCount; ++level) {
    TableList tables = hull ? version.Overlapping(level, *hull) : version.tables(level);
    if (tables.empty()) {
      continue;
    }
    inputs.push_back({.level = level, .tables = level == 0 ? version.tables(0) : tables});
    // Newer data must not move below older data, so include every deeper table that overlaps the
    // widened range.
    for (const auto& table : inputs.back().tables) {
      if (hull) {
        hull->Extend(table->meta());
      }
      all.Extend(table->meta());
    }
  }
  if (inputs.empty()) {
    return std::nullopt;
  }
  const int target_level = std::max(1, inputs.back().level);
  std::optional<CompactionPlan> plan = CompletePlan(version, std::move(inputs), target_level);
  // Check the widened range: entries that a multi-level compaction holds above a damaged table
  // would end up above newer versions in the levels between.
  if (plan && MeetsDamage(version, target_level, all)) {
    plan->kind = PlanKind::kByLevel;
  }
  if (plan) {
    plan->purges_blob_files = true;
    plan->empty_tables = version.empty_tables();  // Also if another job has just emptied level 0.
  }
  return plan;
}

std::optional<CompactionPlan> PlanNextMove(const Version& version, int level,
                                           const KeyRange& range) {
  if (level == 0) {
    return PlanLevel(version, 0);
  }
  for (const auto& table : MovableTables(version, level)) {
    if (!range.Overlaps(table->meta())) {
      continue;
    }
    // There is no plan if the table has just turned out to be damaged.
    if (std::optional<CompactionPlan> plan = PlanDown(version, level, {&table, 1})) {
      return plan;
    }
  }
  return std::nullopt;
}

std::optional<CompactionPlan> PlanRewrite(const Version& version, int level, TableNumber number) {
  for (const auto& table : version.tables(level)) {
    if (table->meta().name.number == number) {
      return PlanInPlace(version, level, {&table, 1});
    }
  }
  return std::nullopt;
}

CompactionPlan OldestOf(const CompactionPlan& plan, const Version& version,
                        std::uint64_t bytes_max) {
  const TableList& all = plan.inputs.front().tables;
  std::size_t first = all.size() - 1;
  std::uint64_t bytes = all[first]->meta().bytes();
  for (; first > 0 && bytes + all[first - 1]->meta().bytes() <= bytes_max; --first) {
    bytes += all[first - 1]->meta().bytes();
  }
  return PlanDown(version, 0, TableSpan(all).subspan(first), plan.left_out).value_or(plan);
}

CompactionPlan FirstKeysOf(CompactionPlan plan, std::uint64_t bytes_max) {
  if (plan.inputs.size() != 2 || plan.inputs.front().tables.size() != 1 || !plan.holds.empty()) {
    return plan;
  }
  const TableMeta& moving = plan.inputs.front().tables.front()->meta();
  TableList& targets = plan.inputs.back().tables;
  std::uint64_t bytes = moving.bytes() + targets.front()->meta().bytes();
  std::size_t count = 1;
  for (; count < targets.size() && bytes + targets[count]->meta().bytes() <= bytes_max; ++count) {
    bytes += targets[count]->meta().bytes();
  }
  if (count < targets.size()) {
    plan.holds = {{.range = {.smallest = std::string(targets[count]->meta().smallest_key()),
                             .largest = std::string(moving.largest_key())},
                   .newest = {}}};
    targets.resize(count);
  }
  return plan;
}

}  // namespace firn
