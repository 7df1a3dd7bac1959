// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>

#include "db/compaction/picker.h"
#include "db/compaction/retention.h"

namespace firn {

// Tables of one level below level 0 that hold forgotten keys alone.
std::optional<CompactionPlan> PickDeleteOnlyCompaction(const Version& version,
                                                       const Retention& retention,
                                                       const BusyTables& busy);

// Tables of one level of which range tombstones hide all from everybody.
std::optional<CompactionPlan> PickHidden(const Version& version, const LiveSnapshots& readers,
                                         const BusyTables& busy);

// A table below level 0 to be written again, since at least half of it has expired.
std::optional<CompactionPlan> PickExpired(const Version& version, UnixTime now,
                                          const BusyTables& busy);

// One to be written again while nobody writes: range tombstones hide much of it, or are so many
// that they take memory and time.
std::optional<CompactionPlan> PickPartlyHidden(const Version& version, const LiveSnapshots& readers,
                                               const BusyTables& busy);

}  // namespace firn
