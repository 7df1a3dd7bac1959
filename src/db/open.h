// SPDX-License-Identifier: Apache-2.0
//
// Opens a database. Each step can safely be repeated after a crash:
//   1. Take LOCK, unless read-only.
//   2. Read SUPER and its manifest, or create both if the directory has no database files.
//   3. Check that every live table exists.
//   4. Replay the log into memtables, and check its end against SUPER. Nothing has been written
//   yet.
//   5. If the directory has an archive, note what has been recovered (recovery_note.h).
//   6. Start a new manifest, because a crash may have torn the old one.
//   7. Start a new log segment, which records where its predecessor ended.
//   8. Delete unreferenced files.
// If the disk is full, the files of the SpaceReserve are deleted and all steps are repeated.
// A read-only open stops after step 4 and tolerates damage: a missing table fails only the reads
// that need it, and a damaged log is replayed up to the damage. Verify, and scans that reach their
// end, then report the missing data.
#pragma once

#include <memory>
#include <string>

#include "db/engine.h"
#include "db/tree/engine_state.h"

namespace firn {

// An empty tree that has touched no file.
EngineState::Start EmptyEngineState(Environment environment, const std::string& directory,
                                    const Options& options);

// An empty engine that fails every call with kClosed.
std::shared_ptr<Engine> MakeClosedEngine(Environment environment);

}  // namespace firn
