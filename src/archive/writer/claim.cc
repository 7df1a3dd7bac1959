// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/claim.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "archive/restore/history_end.h"
#include "archive/restore/log_reader.h"
#include "archive/restore/missing_manifests.h"
#include "archive/restore/run_chain.h"
#include "base/check.h"

namespace firn {
namespace {

constexpr int kClaimAttemptsMax = 20;
constexpr std::ptrdiff_t kRememberedWritersMax = 16;

Error Outrun(const ArchiveStore& store) {
  return {ErrorCode::kUnavailable, store.url() + ": another writer keeps writing to the archive"};
}

std::chrono::seconds RetentionOf(const Claimant& claimant, std::chrono::seconds stored) {
  if (claimant.retention_choice == RetentionChoice::kNone) {
    return stored;
  }
  const bool may_be_omitted = claimant.retention_choice == RetentionChoice::kUnknown &&
                              claimant.retention == ArchiveOptions{}.retention;
  return may_be_omitted ? std::max(stored, claimant.retention) : claimant.retention;
}

}  // namespace

Authorship Claim::AuthorshipFrom(std::uint64_t log_end) const {
  Authorship own{claimant_.database_id, opened_.lineage.writers, log_end};
  own.writers.push_back(claimant_.writer);
  return own;
}

PieceHeader Claim::FirstPiece(std::uint64_t number, std::uint64_t run) const {
  return {.number = number, .writer = claimant_.writer, .run = run, .last = claimant_.state};
}

// Only the first open after a crash knows where the log ended, because later ones append to it.
void Claim::NoteReplicaLog(std::optional<ReplicaLog> log) {
  is_log_synced_ = !log || log->is_synced;
  if (opened_.lineage.shared.value_or(kSequenceMax) == kSequenceMax) {
    opened_.lineage.shared = log ? SequenceNumber{log->last_index} : kSequenceMax;
    record_.current = opened_;
    static_cast<void>(record_.Store());  // A full disk must not prevent a start.
  }
}

// The new store has no base, so it follows no writer. It needs the list to recognize a successor.
void Claim::InheritLineage(const Lineage& replaced) {
  is_successor_ = true;
  opened_.lineage = {.writers = replaced.writers, .log_end = replaced.log_end};
  NoteReplicaLog(ReplicaLog{.last_index = replaced.shared.value_or(kSequenceMax).value});
}

// Whether other members may have the writes at the archive's end, so that a replica gets them.
bool Claim::HasPeers() const {
  const StatePoint& based = survey_.base() != nullptr ? survey_.base()->point : claimant_.state;
  const StatePoint& logged = survey_.last_piece ? survey_.last_piece->last : based;
  const StatePoint& end = logged.applied.index > based.applied.index ? logged : based;
  // A member that has lost its log has its store from peers, which may have joined after that end.
  const bool is_repaired =
      opened_.lineage.followed == 0 && opened_.lineage.shared == Lineage::OfLostLog().shared;
  return !claimant_.is_sole_writer || !claimant_.is_sole_writer(end.applied) ||
         (is_repaired && claimant_.state.applied.index > 0 &&
          !claimant_.is_sole_writer(claimant_.state.applied));
}

Result<std::optional<Shortfall>> Claim::SurveyAsReplica() {
  std::optional<Shortfall> shortfall;
  if (!opened_.lineage.writers.empty()) {
    shortfall = ShortfallToSuccessor(store_, survey_, opened_);
  }
  if (!shortfall && opened_.lineage.followed == 0) {
    FIRN_TRY_ASSIGN(const StatePoint end,
                    FindHistoryEnd(store_, SurveyedManifest(), survey_.log_end));
    shortfall = ShortfallOfNewStore(store_, opened_, claimant_.state, end);
  } else if (!shortfall) {
    FIRN_TRY_ASSIGN(shortfall, ShortfallOfReplica(store_, survey_, opened_));
  }
  is_behind_ = shortfall && (claimant_.takes_over || HasPeers() ||
                             (shortfall->is_only_unflushed && !is_log_synced_));
  return shortfall && !is_behind_ ? std::optional(Shortfall{.refusal = shortfall->refusal})
                                  : std::nullopt;
}

// A record of 0.3.0 names no writers, and neither does the store that repairs a damaged member.
bool Claim::IsNewToArchive() const {
  const bool has_base = opened_.IsOf(store_.url(), claimant_.database_id) && opened_.manifest > 0;
  const bool is_repaired =
      claimant_.is_replica && opened_.lineage.shared == Lineage::OfLostLog().shared;
  return opened_.lineage.writers.empty() && !has_base && !is_repaired;
}

Result<std::optional<Shortfall>> Claim::Survey() {
  FIRN_TRY_ASSIGN(survey_, SurveyArchive(store_, AuthorshipFrom(opened_.lineage.log_end)));
  // Only the archive's own writer replaces missing manifests. Any other would delete the old
  // objects after the retention, although it may lack their data.
  if (survey_.newest_manifest == 0 && IsNewToArchive() && !claimant_.takes_over) {
    FIRN_TRY_ASSIGN(const auto arrived, ReadManifestUnlessUnused(store_));
    if (arrived) {
      return Outrun(store_);
    }
  }
  if (claimant_.is_replica) {
    return SurveyAsReplica();
  }
  if (opened_.lineage.followed == 0 || claimant_.takes_over) {
    return std::optional<Shortfall>();
  }
  std::optional<Shortfall> shortfall = ShortfallToSuccessor(store_, survey_, opened_);
  if (shortfall || forgoes_own_log_) {
    return shortfall;
  }
  return ShortfallToOwnLog(store_, survey_, opened_, claimant_.state.sequence);
}

void Claim::Forgo(const Shortfall& shortfall) {
  forgoes_own_log_ = true;
  gap_ =
      "a crash has lost unflushed writes, and the open could not read them from the archive; a "
      "restore to their time has them, up to sequence " +
      std::to_string(shortfall.end.sequence.value);
}

Result<std::optional<Shortfall>> Claim::Seal() {
  for (int attempt = 0; !is_sealed_; ++attempt) {
    FIRN_TRY(attempt < kClaimAttemptsMax ? claimant_.proceed() : Outrun(store_));
    if (!seal_) {
      FIRN_TRY_ASSIGN(std::optional<Shortfall> shortfall, Survey());
      if (shortfall) {
        return shortfall;
      }
      FIRN_TRY(store_.CheckConditionalPuts());
      if (!saved_.empty()) {
        FIRN_TRY(UploadSavedPieces());
        continue;
      }
      FIRN_TRY(PrepareSeal());
    }
    FIRN_TRY_ASSIGN(is_sealed_, store_.PutOnce(PieceObject(seal_->number), Encode(*seal_)));
    if (!is_sealed_) {
      seal_.reset();
      record_.current = opened_;
      FIRN_TRY(record_.Store());
    }
  }
  return std::optional<Shortfall>();
}

Result<void> Claim::UploadSavedPieces() {
  FIRN_TRY_ASSIGN(const bool is_whole, saved_.Upload(store_, survey_.log_end, claimant_.proceed));
  if (!is_whole) {
    opened_.common.reset();
    record_.current.common.reset();
  }
  return {};
}

Result<StampTime> Claim::FindAbandonedEnd() {
  std::uint64_t pieces_end = survey_.log_end;
  if (!is_behind_) {  // The runs whose manifests are lost may be of the new history.
    FIRN_TRY_ASSIGN(const RunEnd based, FindRunEnd(store_, *survey_.base(), pieces_end));
    pieces_end = based.pieces_end;
  }
  FIRN_TRY_ASSIGN(const StatePoint end, FindHistoryEnd(store_, SurveyedManifest(), pieces_end));
  return end.time;
}

// Whether the newest restorable state is the one that this directory had when its writer stopped.
Result<bool> Claim::IsEveryWriteArchived() {
  const Lineage& lineage = opened_.lineage;
  const ArchiveBase& base = *survey_.base();
  const std::optional<PieceHeader>& last = survey_.last_piece;
  if (!last || (last->run != base.run && !last->IsOnlySeal())) {
    return false;
  }
  FIRN_TRY_ASSIGN(const RunEnd end, FindRunEnd(store_, base, survey_.log_end));
  if (end.damage || !end.piece) {
    return false;
  }
  const bool is_own = lineage.writers.empty()  // As in a record of 0.3.0.
                          ? opened_.manifest >= base.manifest
                          : std::ranges::count(lineage.writers, end.piece->writer) > 0;
  if (claimant_.is_replica) {
    return is_own && lineage.shared == SequenceNumber{end.point.applied.index};
  }
  return is_own && lineage.shared == end.point.sequence &&
         lineage.unchanged_at == claimant_.state.sequence;
}

// An open after a crash always starts a run, but that alone is no reason for an alert.
Result<void> Claim::NoteUnloggedWrites() {
  if (is_successor_) {
    gap_ = "a state snapshot has replaced the store";
    return {};
  }
  FIRN_TRY_ASSIGN(const bool is_complete, IsEveryWriteArchived());
  if (!is_complete) {
    gap_ = "this open does not continue the log, as after a crash, a restore or a takeover";
  }
  return {};
}

// The record names the writer before any object does, so that no crash makes it look like another.
Result<void> Claim::PrepareSeal() {
  const std::optional<CommonState>& common = opened_.common;
  const std::optional<PieceHeader>& last = survey_.last_piece;
  const std::uint64_t known = std::max(opened_.lineage.newest_manifest, survey_.newest_manifest);
  const bool has_lost_manifests = known > (survey_.manifest ? survey_.manifest->number : 0);
  rewind_.reset();
  if (claimant_.is_replica) {
    FIRN_TRY_ASSIGN(lost_rewinds_, FindLostRewinds(store_, SurveyedManifest(), survey_.log_end));
  }
  // A lost manifest may have had a rewind.
  if (is_behind_ || (claimant_.is_replica && has_lost_manifests && survey_.base() != nullptr)) {
    FIRN_TRY_ASSIGN(const StampTime end, FindAbandonedEnd());
    rewind_ = {.piece = survey_.log_end, .opened_at = claimant_.opened_at, .abandoned_at = end};
  }
  const bool continues = !rewind_ && common && last && survey_.base() != nullptr &&
                         !has_lost_manifests && common->run == survey_.base()->run &&
                         common->run == last->run && common->pieces_end == survey_.log_end &&
                         common->sequence == claimant_.state.sequence;
  LocalRecord next = opened_;
  next.common.reset();
  std::vector<std::uint64_t> writers = AuthorshipFrom(0).writers;
  writers.erase(writers.begin(),
                writers.end() - std::min(std::ssize(writers), kRememberedWritersMax));
  next.lineage = {.writers = std::move(writers),
                  .followed = claimant_.writer,
                  .log_end = survey_.log_end,
                  .newest_manifest = known};
  if (is_behind_) {  // Until the manifest has the rewind, the next open must find it again.
    next.lineage.followed = opened_.lineage.followed;
    next.lineage.log_end = opened_.lineage.log_end;
    next.lineage.shared = opened_.lineage.shared;
    gap_ = "the directory lacks entries that it had archived, as after a return to a snapshot";
  }
  if (has_lost_manifests) {
    // The record may not know of the last one, which may return.
    next.lineage.newest_manifest += known > survey_.newest_manifest ? 1 : 0;
    next.lost_manifest = next.lineage.newest_manifest;
    gap_ = store_.url() + "/" + ManifestObject(known) + " is lost or damaged";
  } else if (continues) {
    next.unarchived_since = {};
  } else if (gap_.empty() && survey_.base() != nullptr &&
             (!last || last->last.sequence.value > 0)) {
    FIRN_TRY(NoteUnloggedWrites());
  }
  FIRN_TRY(record_.Replace(std::move(next)));
  seal_ = FirstPiece(survey_.log_end, continues ? common->run : survey_.log_end);
  return {};
}

std::optional<PieceHeader> Claim::ContinuingSeal() const {
  if (seal_) {
    return seal_->run != seal_->number ? seal_ : std::nullopt;
  }
  const std::optional<CommonState>& common = opened_.common;
  return common && common->sequence == claimant_.state.sequence
             ? std::optional(FirstPiece(common->pieces_end, common->run))
             : std::nullopt;
}

Result<ArchiveManifest> Claim::WriteManifest() {
  for (int attempt = 0; attempt < kClaimAttemptsMax; ++attempt) {
    FIRN_TRY_ASSIGN(ArchiveSurvey survey, SurveyOwnArchive(store_, AuthorshipFrom(seal_->number)));
    ArchiveManifest manifest = std::move(survey.manifest).value_or(SurveyedManifest());
    if (manifest.epoch == seal_->number && manifest.writer == claimant_.writer) {
      return manifest;
    }
    if (survey_.manifest && survey_.manifest->number > manifest.number) {
      manifest = *survey_.manifest;  // The store has lost it since.
    }
    manifest.number = std::max(survey.newest_manifest, record_.current.lineage.newest_manifest) + 1;
    manifest.writer = claimant_.writer;
    const std::uint64_t recorded_epoch = std::exchange(manifest.epoch, seal_->number);
    manifest.database_id = claimant_.database_id;
    manifest.retention = RetentionOf(claimant_, manifest.retention);
    for (const Rewind& lost : lost_rewinds_) {
      if (lost.piece > recorded_epoch) {  // Otherwise its manifest has returned.
        manifest.rewinds.push_back(lost);
      }
    }
    if (rewind_) {
      manifest.rewinds.push_back(*rewind_);
    }
    FIRN_TRY_ASSIGN(const bool is_own,
                    store_.PutOnce(ManifestObject(manifest.number), Encode(manifest)));
    if (is_own) {
      return manifest;
    }
  }
  return Outrun(store_);
}

Result<Claimed> Claim::Finish() {
  Claimed claimed{.seal = *seal_, .authorship = AuthorshipFrom(seal_->number), .gap = gap_};
  FIRN_TRY_ASSIGN(claimed.manifest, WriteManifest());
  Lineage& lineage = record_.current.lineage;
  lineage.newest_manifest = claimed.manifest.number;
  if (is_behind_) {
    lineage.followed = claimant_.writer;
    lineage.log_end = seal_->number;
    lineage.shared.reset();
    FIRN_TRY(record_.Store());
  }
  // The previous writer may still be deleting what is older than the horizon.
  if (opened_.IsOf(store_.url(), claimant_.database_id) &&
      opened_.manifest >= claimed.manifest.horizon) {
    claimed.uploaded = opened_.files;
    FIRN_TRY_ASSIGN(claimed.lost, FindUnlistedTables(store_, opened_.files));
  }
  return claimed;
}

// The directory may be a copy whose original still writes.
Result<Shortfall> Claim::Fence() {
  record_.current.lineage.writers = AuthorshipFrom(0).writers;
  FIRN_TRY(record_.Store());
  for (int attempt = 0; attempt < kClaimAttemptsMax; ++attempt) {
    FIRN_TRY_ASSIGN(std::optional<Shortfall> shortfall, Survey());
    if (!shortfall || !shortfall->pieces) {
      return Error{ErrorCode::kUnavailable, store_.url() + ": the archive has changed meanwhile"};
    }
    PieceHeader fence = FirstPiece(survey_.log_end, survey_.log_end);
    fence.last = shortfall->end;
    FIRN_TRY_ASSIGN(const bool is_own, store_.PutOnce(PieceObject(fence.number), Encode(fence)));
    if (is_own) {
      return *std::move(shortfall);
    }
  }
  return Outrun(store_);
}

Result<void> Claim::CatchUp(Engine& engine, Scheduler& scheduler) {
  FIRN_TRY_ASSIGN(const Shortfall shortfall, Fence());
  Lineage& lineage = record_.current.lineage;
  SequenceNumber position = *lineage.shared;
  record_.current.common.reset();
  if (position == claimant_.state.sequence) {
    lineage.shared.reset();  // After a crash, the recovered sequence says where to resume.
  }
  FIRN_TRY(record_.Store());
  const Result<std::uint64_t> replayed =
      ReadRun(store_, scheduler, *shortfall.pieces, CatchUpVisitor(engine, position));
  FIRN_TRY(engine.Sync());
  lineage.shared = position;
  lineage.unchanged_at = engine.LatestSequence();
  FIRN_TRY(record_.Store());
  FIRN_TRY(replayed);
  return position < shortfall.end.sequence
             ? Error{ErrorCode::kCorruption, store_.url() + ": the log ends before the newest base"}
             : Result<void>();
}

}  // namespace firn
