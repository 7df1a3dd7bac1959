// SPDX-License-Identifier: Apache-2.0
//
// Copies a database that cannot flush: a read-only one, or a reader. Its memtables become tables in
// memory, so the copy changes no file and needs no disk space.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "db/engine.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

// Together, these files are a database without a log.
struct ViewCopy {
  std::shared_ptr<FileSystem> memory;  // Has SUPER, the manifest and the new tables.
  std::string directory;               // In `memory`.
  Engine::ColdTables tables;           // The engine's own, which must stay open.
  SequenceNumber sequence;             // The last write.
};

// A reader must not advance meanwhile. Returns kCorruption if the log has lost writes.
Result<ViewCopy> CopyView(const Engine& engine, std::chrono::seconds change_retention);

}  // namespace firn
