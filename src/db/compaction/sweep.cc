// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/sweep.h"

#include <utility>

namespace firn {

std::vector<CompactionInput> TablesWithTrimmedHistory(const Version& version,
                                                      const Retention& retention) {
  std::vector<CompactionInput> inputs;
  for (int level = 0; level <= version.deepest_level(); ++level) {
    TableList tables = WithoutDamaged(version.tables(level));
    std::erase_if(tables, [&retention](const auto& table) {
      return !retention.KeepsAnyOf(table->meta()) ||
             table->meta().properties.smallest_sequence > retention.since;
    });
    if (!tables.empty()) {
      inputs.push_back({.level = level, .tables = std::move(tables)});
    }
  }
  return inputs;
}

std::optional<CompactionPlan> PlanSweepStep(const Version& version, const Sweep& sweep) {
  for (const auto& [level, tables] : TablesWithTrimmedHistory(version, sweep.retention)) {
    const Obstacles obstacles(version, level);
    for (const auto& table : tables) {
      if (level > 0 && level < version.deepest_level() && !obstacles.Keeps(*table)) {
        return PlanDown(version, level, {&table, 1});  // Even a new table hides versions below.
      }
      if (table->meta().name.number <= sweep.last_table) {
        if (auto plan =
                level == 0 ? PlanLevel(version, 0) : PlanInPlace(version, level, {&table, 1})) {
          return plan;
        }
      }
    }
  }
  return std::nullopt;
}

}  // namespace firn
