// SPDX-License-Identifier: Apache-2.0
//
// Finds a moment in an archive, and proves that the log reaches it.
#pragma once

#include <optional>

#include "archive/format/archive_store.h"
#include "archive/format/state_point.h"
#include "archive/restore/restore_plan.h"

namespace firn {

// What an archive says about a time that it cannot restore. Another member's archive may still have
// that time.
struct TimeEvidence {
  bool is_ambiguous = false;                // The clock has passed the time more than once.
  std::optional<StatePoint> last_before{};  // The latest end of a span before the time.
  bool is_after_end = false;                // Every span ends before the time.
};

// kNotFound if the moment is missing, unproved or ambiguous; the error names the nearest states.
// kCorruption if a damaged object may hold it.
Result<RestorePlan> PlanRestore(ArchiveStore& store, const RestoreTarget& target,
                                TimeEvidence* evidence = nullptr);

}  // namespace firn
