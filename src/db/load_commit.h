// SPDX-License-Identifier: Apache-2.0
//
// Commits a bulk load in one atomic step (docs/internals/invariants.md I-E21).
//
// The load's sequence was reserved at its start, so its tables are ingested below newer data and
// above older data. That fails if no such level exists, if a snapshot taken meanwhile would see the
// entries appear, if a newer range delete overlaps them, or if the change log is enabled. A small
// load is then written as one batch. A large one gets a new sequence while writes are paused.
#pragma once

#include "db/bulk_load.h"
#include "db/load_tables.h"
#include "db/write/keyspaces.h"
#include "firn/result.h"

namespace firn {

// Releases the files of `tables` once the tree owns them, or may own them after an error.
Result<void> CommitLoad(const BulkLoadTarget& target, const Keyspaces::Reference& keyspace,
                        LoadTables& tables);

}  // namespace firn
