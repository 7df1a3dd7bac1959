// SPDX-License-Identifier: Apache-2.0
//
// Validates options and opens a database. Each step can safely be repeated after a crash:
//   1. Take LOCK, unless read-only.
//   2. Read SUPER and its manifest, or create both if the directory has no database files.
//   3. Check that every live table exists.
//   4. Replay the log into memtables. Nothing has been written yet.
//   5. Start a new manifest, because a crash may have torn the old one.
//   6. Start a new log segment, which records where its predecessor ended.
//   7. Delete unreferenced files.
// If the disk is full, the files of the SpaceReserve are deleted and all steps are repeated.
// A read-only open stops after step 4 and tolerates damage: a missing table fails only the reads
// that need it, and a damaged log is replayed up to the damage. Verify, and scans that reach their
// end, then report the missing data.
#pragma once

#include <memory>

#include "db/compaction/picker.h"
#include "db/engine.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// An engine that never starts: it has no files or threads, and fails every call with kClosed.
std::shared_ptr<Engine> MakeClosedEngine(Environment environment);

// --- Option validation.

// kInvalidArgument that names the first option which is out of range or contradicts another.
Result<void> CheckOptions(const Options& options);

// Derives the level sizes from the options.
LevelLimits LimitsOf(const Options& options);

}  // namespace firn
