// SPDX-License-Identifier: Apache-2.0
//
// Makes an open database the archive's only writer, unless its directory is behind. It writes the
// next piece of the log, and then the next manifest. An earlier writer fails at its next attempt to
// write either. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/format/local_record.h"
#include "archive/format/log_piece.h"
#include "archive/setup/archive_setup.h"
#include "archive/writer/archive_proof.h"
#include "archive/writer/saved_pieces.h"
#include "archive/writer/shortfall.h"
#include "archive/writer/survey.h"

namespace firn {

struct Claimant {
  std::uint64_t database_id = 0;
  std::uint64_t writer = 0;
  StatePoint state{};  // At the open.
  StampTime opened_at{0};
  std::chrono::seconds retention{0};
  RetentionChoice retention_choice = RetentionChoice::kChosen;
  bool takes_over = false;  // Even if the directory is behind.
  bool is_replica = false;
  std::function<bool(const AppliedPoint&)> is_sole_writer{};  // See ArchiveSetup.
  std::function<Result<void>()> proceed{};                    // An error ends a long step.
};

struct Claimed {
  ArchiveManifest manifest{};
  PieceHeader seal{};  // The writer's first piece. If its run is older, the base is still valid.
  Authorship authorship{};
  std::vector<ArchivedFile> uploaded{};  // Tables that need no second upload, unless they are lost.
  LostTables lost{};
  std::string gap{};  // Why the history does not continue, if there is one.
};

class Claim {
 public:
  Claim(ArchiveStore& store, RecordFile& record, SavedPieces& saved, Claimant claimant)
      : store_(store),
        record_(record),
        saved_(saved),
        claimant_(std::move(claimant)),
        opened_(record.current) {}

  // For a replica, before its first write. See BeginArchiving.
  void NoteReplicaLog(std::optional<ReplicaLog> log);
  // Instead of that, if the store replaces another. That one may have been behind without knowing.
  void InheritLineage(const Lineage& replaced);

  // The two steps. Each may be repeated after an error, unless EndsArchiving.
  // If the directory is behind, returns that and changes nothing in the store.
  Result<std::optional<Shortfall>> Seal();
  Result<Claimed> Finish();

  // Lets Seal start a new run without these writes.
  void Forgo(const Shortfall& shortfall);
  // Fences the writer of the log, and applies its records. The database must then be reopened.
  Result<void> CatchUp(Engine& engine, Scheduler& scheduler);
  // For a Close before Finish: the piece with which this open would continue the run.
  std::optional<PieceHeader> ContinuingSeal() const;

 private:
  Result<std::optional<Shortfall>> Survey();
  Result<std::optional<Shortfall>> SurveyAsReplica();
  ArchiveManifest SurveyedManifest() const { return survey_.manifest.value_or(ArchiveManifest{}); }
  bool IsNewToArchive() const;
  bool HasPeers() const;
  Result<StampTime> FindAbandonedEnd();
  Result<void> UploadSavedPieces();
  Result<bool> IsEveryWriteArchived();
  Result<void> NoteUnloggedWrites();
  Result<void> PrepareSeal();
  Result<Shortfall> Fence();
  Result<ArchiveManifest> WriteManifest();
  Authorship AuthorshipFrom(std::uint64_t log_end) const;
  PieceHeader FirstPiece(std::uint64_t number, std::uint64_t run) const;

  ArchiveStore& store_;
  RecordFile& record_;
  SavedPieces& saved_;
  Claimant claimant_;
  LocalRecord opened_;  // The record before this claim.
  ArchiveSurvey survey_;
  std::optional<PieceHeader> seal_;  // Kept after an error, because its put may have been applied.
  bool is_sealed_ = false;
  bool is_successor_ = false;  // Of a replica's earlier store.
  bool forgoes_own_log_ = false;
  bool is_log_synced_ = true;
  bool is_behind_ = false;            // And a replica that goes on nevertheless.
  std::vector<Rewind> lost_rewinds_;  // Of earlier opens.
  std::optional<Rewind> rewind_;
  std::string gap_;
};

}  // namespace firn
