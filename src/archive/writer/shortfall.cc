// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/shortfall.h"

#include <string>

#include "base/check.h"

namespace firn {

Error BehindItsArchive(const ArchiveStore& store, const std::string& reason) {
  return {ErrorCode::kBusy,
          store.url() + ": the directory is behind this archive, because " + reason +
              ". To continue the archive, restore it into an empty directory. To keep this "
              "directory's state, give it a new prefix, or set the option archive_take_over once"};
}

bool NoteRecovery(Lineage& lineage, const EngineObserver::Start& start) {
  if (lineage.shared.is_growing()) {
    lineage.shared = SharedPrefix::UpToSequence(start.recovered_sequence);
    // After the crash, an open without the archive may have written anything.
    lineage.unchanged_at = start.was_log_closed ? std::nullopt : std::optional(start.last_sequence);
    return true;
  }
  const bool has_only_skipped = lineage.unchanged_at &&
                                start.last_sequence != start.recovered_sequence &&
                                (start.recovered_sequence == lineage.unchanged_at ||
                                 start.recovered_sequence == lineage.shared.last_sequence());
  if (has_only_skipped) {
    lineage.unchanged_at = start.last_sequence;
  }
  return has_only_skipped;
}

RecordVisitor CatchUpVisitor(Engine& engine, SequenceNumber& position) {
  return [&engine, &position](const ArchivedRecord& record) -> Result<bool> {
    if (record.last <= position) {
      return true;
    }
    if (record.first != position.Next()) {
      return Error{ErrorCode::kCorruption,
                   "the archived log does not continue sequence " + std::to_string(position.value)};
    }
    CommitRequest request;
    request.operations = record.operations;
    request.is_replayed = true;
    WriteOptions options{.durability = Durability::kProcess};
    if (record.applied_index > 0 && !engine.options().wal) {
      options.applied_index = record.applied_index;
    }
    FIRN_TRY(engine.Write(request, options));
    position = record.last;
    return true;
  };
}

}  // namespace firn
