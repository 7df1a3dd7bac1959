// SPDX-License-Identifier: Apache-2.0
//
// Opening: from a directory to a running engine. The steps, each safe to be cut short by a crash
// and repeated:
//   1. LOCK (not read-only).
//   2. SUPER and the manifest it names, or the making of both where no file of ours is.
//   3. Every live table is there.
//   4. The log is replayed into memtables. Nothing is written so far.
//   5. A new manifest; it never continues one that a crash may have torn.
//   6. A new log segment, which records where its predecessor was found to end.
//   7. Files that nothing names are deleted.
// A read-only open stops after step 4, and goes past damage: a table that is missing fails the
// reads that need it, and of a damaged log it shows the state before the damage. Scans that come to
// their end, and Verify, then tell what is not shown.
#pragma once

#include <memory>
#include <string>

#include "db/compaction/picker.h"
#include "db/engine.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// --- Open.

// The steps above, with options that have been checked.
Result<std::shared_ptr<Engine>> Recover(Environment environment, const std::string& directory,
                                        const Options& options);

// An engine that never starts: it has no files or threads, and fails every call with kClosed.
std::shared_ptr<Engine> MakeClosedEngine(Environment environment);

// --- Read only.
//
// Opening a database to read it only, which takes no lock and writes nothing. Whoever writes to the
// database deletes files and changes others while they are read here, so the two exclude each
// other: what has a writer is not opened, and what gets one later is served from the files that are
// still there or still open, or not at all.

// As Engine::Open, for options that say read_only. kBusy while a writer has the database, and when
// one came meanwhile. A later read of a deleted table that was not kept open is kBusy too.
Result<std::shared_ptr<Engine>> OpenReadOnly(Environment environment, const std::string& directory,
                                             const Options& options);

// --- Options check.

// kInvalidArgument that names the first option which is out of range or contradicts another.
Result<void> CheckOptions(const Options& options);

// The sizes of the levels that the options ask for.
LevelLimits LimitsOf(const Options& options);

}  // namespace firn
