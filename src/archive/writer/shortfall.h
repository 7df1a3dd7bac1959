// SPDX-License-Identifier: Apache-2.0
//
// What a directory that is behind its archive lacks, and how it applies those writes.
#pragma once

#include <optional>
#include <string>

#include "archive/format/local_record.h"
#include "archive/restore/log_reader.h"
#include "db/engine.h"

namespace firn {

// Changes that the archive has and the directory lacks.
struct Shortfall {
  Error refusal;
  StatePoint end{};  // The archive's newest state.
  // Set if the directory can catch up by replaying these pieces.
  std::optional<PieceRange> pieces{};
  // The directory has the newest base. Without a durable log, a crash explains the missing writes.
  bool is_only_unflushed = false;
};

Error BehindItsArchive(const ArchiveStore& store, const std::string& reason);

// Updates the lineage with what an open has found in the directory. Returns whether it has changed.
bool NoteRecovery(Lineage& lineage, const EngineObserver::Start& start);

// Writes the records after `position`, a sequence of the log, and advances it.
RecordVisitor CatchUpVisitor(Engine& engine, SequenceNumber& position);

}  // namespace firn
