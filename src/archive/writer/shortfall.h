// SPDX-License-Identifier: Apache-2.0
//
// What a directory that is behind its archive lacks, and how it applies those writes.
#pragma once

#include <optional>
#include <string>

#include "archive/format/local_record.h"
#include "archive/restore/log_reader.h"
#include "archive/writer/upload_mark.h"
#include "db/directory/recovery_note.h"
#include "db/engine.h"

namespace firn {

// Changes that the archive has and the directory lacks.
struct Shortfall {
  Error refusal;
  StatePoint end{};  // The archive's newest state.
  // Set if the directory can catch up by replaying these pieces.
  std::optional<PieceRange> pieces{};
  // The directory has the newest base, and is not known to be a copy. Without a durable log, a
  // crash then explains the missing writes.
  bool is_only_unflushed = false;
};

Error BehindItsArchive(const ArchiveStore& store, const std::string& reason);

// Ends a shared prefix that a crash has left growing. `first` is from the first open after that
// crash that has left a note, and `mark` is the followed writer's. Returns whether it was growing.
bool EndSharedPrefix(Lineage& lineage, const RecoveryNote& first,
                     const std::optional<UploadMark>& mark);
// Lets an unchanged directory stay so although its open skips sequences. Returns whether it does.
bool NoteSkippedSequences(Lineage& lineage, const EngineObserver::Start& start);

// Writes the records after `position`, a sequence of the log, and advances it.
RecordVisitor CatchUpVisitor(Engine& engine, SequenceNumber& position);

}  // namespace firn
