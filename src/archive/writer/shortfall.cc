// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/shortfall.h"

#include <algorithm>
#include <string>

#include "base/check.h"

namespace firn {

Error BehindItsArchive(const ArchiveStore& store, const std::string& reason) {
  return {ErrorCode::kBusy,
          store.url() + ": the directory is behind this archive, because " + reason +
              ". To continue the archive, restore it into an empty directory, and keep this one "
              "for any writes that only it has. To keep both databases, give it a new prefix. To "
              "drop the archive's writes that it lacks, set the option archive_take_over once"};
}

// The recovered sequence is the end of the shared prefix only if nothing but the followed writer
// has written to the directory. Every open that may write starts a new manifest, so that is proved
// if the note has the same manifest as the mark.
//
// With another manifest, an earlier release may have written in between, and equal sequences mean
// nothing. The prefix then ends with what the mark proves. After a plain crash that is all that the
// archive has confirmed, so only a copy or a snapshot is refused for it.
//
// A writer of an earlier release leaves no mark, and the note is all that there is. If the log was
// closed, another open has come first, which may have written anything.
bool EndSharedPrefix(Lineage& lineage, const RecoveryNote& first,
                     const std::optional<UploadMark>& mark) {
  if (!lineage.shared.is_growing()) {
    return false;
  }
  FIRN_INVARIANT("I-A12", !mark || mark->writer == lineage.followed);
  const SequenceNumber shared = mark && mark->manifest != first.manifest
                                    ? std::min(mark->durable, first.recovered)
                                    : first.recovered;
  const bool is_unchanged = mark ? shared == first.recovered : !first.was_log_closed;
  lineage.shared = SharedPrefix::UpToSequence(shared);
  lineage.unchanged_at = is_unchanged ? std::optional(first.last) : std::nullopt;
  return true;
}

bool NoteSkippedSequences(Lineage& lineage, const EngineObserver::Start& start) {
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
