// SPDX-License-Identifier: Apache-2.0
//
// A sweep is a series of compactions that drops all history before `retention.since`.
// HistoryReclaimer orders one after it has measured that history. Every function is pure.
#pragma once

#include <optional>
#include <vector>

#include "base/strong_id.h"
#include "db/compaction/live_snapshots.h"
#include "db/compaction/plan.h"

namespace firn {

struct Sweep {
  Retention retention;
  TableNumber last_table;  // Later tables were written without that history.
};

// Returns the intact tables that may hold versions which `retention` no longer needs.
std::vector<CompactionInput> TablesWithTrimmedHistory(const Version& version,
                                                      const Retention& retention);

// Moves those tables down, top level first, and rewrites those of the last level. Returns nullopt
// if the sweep is complete.
std::optional<CompactionPlan> PlanSweepStep(const Version& version, const Sweep& sweep);

}  // namespace firn
