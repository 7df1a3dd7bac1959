// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a directory is behind its archive, and applies the writes that it lacks.
#pragma once

#include <optional>
#include <string>

#include "archive/format/local_record.h"
#include "archive/restore/log_reader.h"
#include "archive/writer/survey.h"
#include "db/engine.h"
#include "db/log_copy.h"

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

std::optional<Shortfall> ShortfallToSuccessor(const ArchiveStore& store,
                                              const ArchiveSurvey& survey,
                                              const LocalRecord& record);
// `sequence` is the database's at its open.
Result<std::optional<Shortfall>> ShortfallToOwnLog(ArchiveStore& store, const ArchiveSurvey& survey,
                                                   const LocalRecord& record,
                                                   SequenceNumber sequence);
// A replica applies only its own log, so it cannot catch up. Call if there is no successor.
Result<std::optional<Shortfall>> ShortfallOfReplica(ArchiveStore& store,
                                                    const ArchiveSurvey& survey,
                                                    const LocalRecord& record);

// Checks a replica's store that has never claimed the archive. The archive's log ends at `end`.
std::optional<Shortfall> ShortfallOfNewStore(const ArchiveStore& store, const LocalRecord& record,
                                             const StatePoint& state, const StatePoint& end);

// Succeeds if a catch-up can read its records, and reaches the synced write. Changes nothing.
Result<void> CheckCanCatchUp(ArchiveStore& store, Scheduler& scheduler, LocalRecord record,
                             const LogLoss& loss);

// Writes the records after `position`, a sequence of the log, and advances it.
RecordVisitor CatchUpVisitor(Engine& engine, SequenceNumber& position);

}  // namespace firn
