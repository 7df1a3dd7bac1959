// SPDX-License-Identifier: Apache-2.0
//
// Fits a compaction to the local limit (I-A29).
//
// An output can leave the disk only once it is installed. A large compaction therefore installs
// parts as it goes. A part ends with a table of the target level, so it holds that table and all
// the new keys in its range. If those are too many, the plan takes fewer tables from above. Keys
// that are only overwritten do not count, so a hot range does not make the plans small and costly.
#pragma once

#include "db/compaction/plan.h"
#include "db/version/disk_shares.h"
#include "db/version/version.h"

namespace firn {

// Whether the plan's outputs fit even if they are all installed at its end.
bool FitsLocalLimit(const CompactionPlan& plan, const DiskShares& shares);

// Requires a plan that rewrites tables. Reads their samples and filters, which are local.
CompactionPlan FitToLocalLimit(CompactionPlan plan, const Version& version,
                               const DiskShares& shares);

}  // namespace firn
