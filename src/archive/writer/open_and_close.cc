// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/open_and_close.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "archive/identity/former_archives.h"
#include "base/check.h"

namespace firn {
namespace {

// Returns the state after the saved pieces, if they have every change.
std::optional<CommonState> SaveBacklog(WriterState& state, const Claim& claim) {
  Lineage& lineage = state.record.current.lineage;
  if (claim.stage() == Claim::Stage::kClaimed) {
    lineage.log_end = state.log.pieces_end();
  } else if (const std::optional<PieceHeader> seal = claim.ContinuingSeal();
             seal && state.saved.Add(seal->number, Encode(*seal))) {
    lineage.writers.push_back(state.setup.writer);
    state.log.Start(*seal, {});
  } else {
    return std::nullopt;
  }
  const Stamp stamp = state.backlog.Cut().stamp;
  const ArchiveSetup& archive = state.setup.archive;
  const Result<RunPlace> end =
      state.log.SaveRest(state.saved, std::min(archive.options.backlog_bytes_max, UINT64_MAX / 2) +
                                          2 * archive.pace.backlog_memory_bytes);
  lineage.saved_end = state.saved.end();
  return end && !state.backlog.summary().is_dropping
             ? std::optional(CommonState{end->run, end->pieces_end, end->last_sequence, stamp})
             : std::nullopt;
}

// Updates the lineage of an embedded database after its open. Returns whether it has changed.
bool NoteRecovery(WriterState& state, Lineage& lineage, const EngineObserver::Start& start) {
  const bool has_ended = EndSharedPrefix(lineage, state.first_recovery,
                                         state.upload_mark.ReadMarkOf(lineage.followed));
  return NoteSkippedSequences(lineage, start) || has_ended;
}

// A restore leaves no mark. Its common state shows that the directory is a copy, but a catch-up or
// a close may reset that state before any claim has succeeded.
void MarkCommonState(WriterState& state) {
  const LocalRecord& record = state.record.current;
  const Lineage& lineage = record.lineage;
  if (record.common && lineage.followed != 0 && !state.upload_mark.ReadMarkOf(lineage.followed)) {
    state.upload_mark.Begin(lineage.followed, lineage.shared.last_sequence(),
                            record.common->pieces_end);
  }
}

// Keeps the stored record of an embedded database, before one for another URL replaces it (I-A26).
Result<void> LeaveFormerArchive(WriterState& state, const EngineObserver::Start& start) {
  const RecordFile& record = state.record;
  FIRN_TRY_ASSIGN(std::optional<LocalRecord> stored,
                  ReadLocalRecord(record.files, record.directory));
  if (!stored) {
    return {};
  }
  NoteRecovery(state, stored->lineage, start);  // The next record ends the note and the mark.
  FIRN_TRY(KeepFormerRecord(record.files, record.directory, *stored));
  start.report(
      {.kind = Event::Kind::kArchive,
       .text = "the archive's URL has changed from " + stored->url + " to " + record.current.url});
  return {};
}

// A replica's open never waits for the store, so it cannot choose among its records by content. At
// a URL that it has used before, it is judged like a new store, but knows from which piece on an
// unknown writer is a successor. Its own are those of all records, because any other URL may have
// been a spelling of this one.
//
// With cold tables, the stored record keeps the previous URL until the next base, but gets the
// lineage of the new one. So a record that is already kept is not replaced by one with its base.
Result<void> SwitchArchiveOfReplica(WriterState& state) {
  RecordFile& record = state.record;
  const std::string& url = state.setup.store->url();
  FIRN_TRY_ASSIGN(const auto stored, ReadLocalRecord(record.files, record.directory));
  if (!stored || stored->database_id != state.setup.database_id) {
    return {};
  }
  FIRN_TRY_ASSIGN(const auto formers, ReadFormerRecords(record.files, record.directory));
  const bool is_kept = std::ranges::any_of(formers, [&](const LocalRecord& it) {
    return it.url == stored->url && it.manifest == stored->manifest;
  });
  if (stored->url != url && !is_kept) {
    FIRN_TRY(KeepFormerRecord(record.files, record.directory, *stored));
  }
  const auto former = std::ranges::find(formers, url, &LocalRecord::url);
  if (former == formers.end()) {
    return {};
  }
  if (stored->url != url || is_kept) {
    Lineage& lineage = record.current.lineage;
    lineage = {.writers = stored->lineage.writers,
               .log_end = former->lineage.log_end,
               .newest_manifest = former->lineage.newest_manifest};
    for (const LocalRecord& other : formers) {
      lineage.writers.insert(lineage.writers.end(), other.lineage.writers.begin(),
                             other.lineage.writers.end());
    }
    record.current.common.reset();
    FIRN_TRY(record.Store());
  }
  if (record.current.url == url) {
    DeleteFormerRecord(record.files, record.directory, *former);
  }
  return {};
}

}  // namespace

Result<void> ResumeFromRecord(WriterState& state, const EngineObserver::Start& start) {
  LocalRecord& record = state.record.current;
  if (!record.IsOf(state.setup.store->url(), state.setup.database_id)) {
    record.common.reset();
    record.lineage = {};
  }
  if (state.setup.is_replica()) {
    static_cast<void>(SwitchArchiveOfReplica(state));  // A full disk must not prevent a start.
  } else if (state.setup.is_record_new) {
    FIRN_TRY(LeaveFormerArchive(state, start));
  }
  if (record.proof.cold_read_at.count() == 0) {
    record.proof.cold_read_at = state.scheduler().clock().UnixNow();
  }
  const std::uint64_t limit = state.setup.archive.options.local_bytes_max;
  const bool has_new_limit = std::exchange(record.local_bytes_max, limit) != limit;
  const bool has_new_lineage =
      !state.setup.is_replica() && NoteRecovery(state, record.lineage, start);
  if (has_new_lineage || has_new_limit || state.setup.is_record_new) {
    // A full disk must not prevent opening. The claim stores the record again.
    if (Result<void> stored = state.record.Store();
        !stored && (state.setup.is_record_new || stored.error().code != ErrorCode::kNoSpace)) {
      return stored;
    }
  }
  if (!state.setup.is_replica()) {
    MarkCommonState(state);
  }
  return state.saved.Load(record.lineage.saved_end);
}

void SaveForNextOpen(WriterState& state, const Claim& claim,
                     std::optional<std::chrono::nanoseconds> lag) {
  LocalRecord& record = state.record.current;
  if (lag) {
    record.common = SaveBacklog(state, claim);
    record.unarchived_since =
        lag->count() > 0 ? state.scheduler().clock().UnixNow() - std::chrono::ceil<UnixTime>(*lag)
                         : UnixTime(0);
  }
  if (Lineage& lineage = record.lineage; lineage.shared.is_growing()) {
    const bool is_replica = state.setup.is_replica();
    const SequenceNumber last = state.backlog.summary().last_sequence;
    lineage.shared = is_replica ? SharedPrefix::WholeRaftLog() : SharedPrefix::UpToSequence(last);
    lineage.unchanged_at = is_replica ? kSequenceMax : last;
  }
  static_cast<void>(state.record.Store());  // Without it, the next open starts a new run.
}

}  // namespace firn
