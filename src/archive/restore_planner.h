// SPDX-License-Identifier: Apache-2.0
//
// Finds a moment in an archive, and proves that the log reaches it.
#pragma once

#include "archive/archive_store.h"
#include "archive/restore_plan.h"

namespace firn {

// kNotFound if the moment is missing, unproved or ambiguous; the error names the nearest states.
// kCorruption if a damaged object may hold it. Sets `is_ambiguous` if the clock has passed the
// time more than once.
Result<RestorePlan> PlanRestore(ArchiveStore& store, const RestoreTarget& target,
                                bool* is_ambiguous = nullptr);

}  // namespace firn
