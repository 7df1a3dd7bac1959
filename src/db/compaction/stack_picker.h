// SPDX-License-Identifier: Apache-2.0
//
// Tiered compaction below level 0, for a database that is larger than its disk. Tables are cut
// where those of the last level end, so the tables of one key range form a stack. A new table sinks
// onto its stack unread. It is compacted with older ones only if that is cheap for each new byte,
// or if no level is free (docs/internals/decisions/0042-archive-costs.md). Pure.
#pragma once

#include <functional>
#include <optional>

#include "db/compaction/plan.h"
#include "db/version/levels.h"
#include "db/version/version.h"

namespace firn {

// Data is rewritten once this many newer bytes lie above each of its bytes. Overwrites then
// download and upload at most 1 + 1 / 1.25 bytes for each byte, and take 2.25 times the space.
inline constexpr double kNewBytesPerRewritten = 1.25;

// Returns the next step of emptying level 1. A level 1 that has all the data stays, as long as
// level 0 can grow as large.
std::optional<CompactionPlan> PlanStackStep(
    const Version& version, const LevelLimits& limits,
    const std::function<bool(const PlanBounds&)>& is_allowed);

// Marks any plan as tiered, and has it cut its outputs to fit the stacks.
void FitToStacks(CompactionPlan& plan, const Version& version);

}  // namespace firn
