// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/claim.h"

#include <algorithm>
#include <utility>

#include "archive/format/frames.h"
#include "archive/format/object_list.h"
#include "archive/identity/home.h"
#include "archive/restore/log_reader.h"
#include "archive/restore/replay.h"
#include "archive/stores/objects.h"
#include "base/check.h"

namespace firn {
namespace {

constexpr int kClaimAttemptsMax = 20;

std::chrono::seconds RetentionOf(const Claimant& claimant, std::chrono::seconds stored) {
  if (claimant.retention_choice == RetentionChoice::kNone) {
    return stored;
  }
  const bool may_be_omitted = claimant.retention_choice == RetentionChoice::kUnknown &&
                              claimant.retention == ArchiveOptions{}.retention;
  return may_be_omitted ? std::max(stored, claimant.retention) : claimant.retention;
}

// Call if the directory goes on following its previous writer.
void RestoreMark(UploadMarkFile& file, const std::optional<UploadMark>& previous) {
  if (previous) {
    file.Begin(previous->writer, previous->durable, previous->log_end);
  }
}

// What an earlier open has uploaded before its first base, unless it is old enough to be deleted.
Result<std::vector<ArchivedFile>> ReadCopies(const RecordFile& record, const std::string& url,
                                             std::uint64_t horizon) {
  FIRN_TRY_ASSIGN(std::vector<ObjectList> lists, ReadObjectLists(record.files, record.directory));
  const auto own = std::ranges::find(lists, url, &ObjectList::url);
  std::vector<ArchivedFile> copies =
      own != lists.end() ? std::move(own->files) : std::vector<ArchivedFile>();
  std::erase_if(copies, [horizon](const ArchivedFile& file) {
    return NumberAfter(kTablesPrefix, file.object) < horizon;
  });
  return copies;
}

// The writes that the directory lacks have expiry times in their writer's time, which lags behind
// this directory's if that writer has seen its clock corrected since.
Result<void> FollowEarlierTime(const ArchiveStore& store, const ArchiveSurvey& survey,
                               Engine& engine) {
  if (survey.base() == nullptr) {
    return {};
  }
  FIRN_TRY_ASSIGN(const VersionEdit tree, DecodeTree(store, *survey.manifest));
  if (tree.time && IsEarlierThan(*tree.time, engine.UnixNow(), engine.clock())) {
    engine.ContinueTime(*tree.time);
  }
  return {};
}

// A writer of at most two pieces a second never looks for a request, and still wins every race if
// the store is as slow. So this tries the numbers after `lost` without reading anything, which is
// slightly faster than a writer that syncs its WAL for each piece. It leaves at most a run without
// records. The first chases are short, so that a survey falls into a faster writer's pause.
Result<void> Chase(ArchiveStore& store, PieceHeader lost, int attempt) {
  constexpr int kPutsPerAttempt = 8;
  const std::uint64_t last = lost.number + static_cast<std::uint64_t>(kPutsPerAttempt * attempt);
  for (bool has_won = false; !has_won && lost.number < last;) {
    lost.run = ++lost.number;
    FIRN_INVARIANT("I-A2", lost.IsOnlySeal(), lost.number);
    const std::string piece = Encode(lost);
    FIRN_TRY_ASSIGN(has_won, store.PutIfAbsent(PieceObject(lost.number), ContentOf(piece)));
  }
  return {};
}

}  // namespace

void Claim::Advance(Stage from, Stage to) {
  FIRN_INVARIANT("I-A23", stage_ == from, static_cast<int>(stage_), static_cast<int>(to));
  stage_ = to;
}

// Only the first open after a crash knows where the log ended, because later ones append to it.
void Claim::NoteReplicaLog(std::optional<ReplicaLog> log) {
  claimant_.is_raft_log_synced = !log || log->is_synced;
  SharedPrefix& shared = claimant_.record.lineage.shared;
  if (shared.is_growing() || shared == SharedPrefix::WholeRaftLog()) {
    shared = log ? SharedPrefix::UpToRaftIndex(log->last_index) : SharedPrefix::WholeRaftLog();
    record_.current = claimant_.record;
    static_cast<void>(record_.Store());  // A full disk must not prevent a start.
  }
}

// The new store has no base, so it follows no writer. It needs the list to recognize a successor.
void Claim::InheritLineage(const Lineage& replaced) {
  claimant_.replaces_store = true;
  claimant_.record.lineage = {.writers = replaced.writers, .log_end = replaced.log_end};
  const SharedPrefix shared =
      replaced.shared.is_growing() ? SharedPrefix::WholeRaftLog() : replaced.shared;
  NoteReplicaLog(ReplicaLog{.last_index = shared.last_raft_index()});
}

void Claim::Forgo(const Shortfall& shortfall) {
  Advance(Stage::kBehind, Stage::kSurveying);
  claimant_.forgoes_own_log = true;
  plan_.gap =
      "a crash has lost unflushed writes, and the open could not read them from the archive; a "
      "restore to their time has them, up to sequence " +
      std::to_string(shortfall.end.sequence.value);
}

Result<std::optional<Shortfall>> Claim::Seal() {
  for (int attempt = 0; stage_ == Stage::kSurveying || stage_ == Stage::kSealing; ++attempt) {
    FIRN_TRY(attempt < kClaimAttemptsMax ? claimant_.proceed() : Outrun(store_));
    if (stage_ == Stage::kSurveying) {
      FIRN_TRY(Survey());
    }
    if (stage_ == Stage::kSealing) {
      FIRN_TRY(PutSeal());
    }
  }
  return standing_.shortfall;
}

// A copy whose original is closed may be meant to replace it, so only an open one counts (I-A27).
std::optional<Shortfall> Claim::RefuseCopy() const {
  const auto original = FindOriginal(record_.files, record_.directory, store_.url());
  if (!original || !original->is_open || claimant_.takes_over) {
    return std::nullopt;
  }
  return Shortfall{.refusal = {ErrorCode::kBusy,
                               record_.directory + ": is a copy of " + original->path +
                                   ", which is open and archives to " + store_.url() +
                                   ". Give the copy a prefix of its own. To replace the original, "
                                   "close that first, or set the option archive_take_over once"}};
}

// An archive that has vanished is uploaded again, but not to the disk below its mount point.
Result<void> Claim::CheckStoreIsMounted() const {
  const Lineage& lineage = claimant_.record.lineage;
  const bool has_existed = lineage.newest_manifest > 0 || lineage.log_end > 1;
  if (!has_existed || standing_.survey.newest_manifest > 0) {
    return {};
  }
  return CheckMount(store_.url(), ReadHome(record_.files, record_.directory, store_.url()).mount);
}

// The old writer may restart during the restore of its replacement, and a periodic job always does.
// If it has continued the restored run, a later restore would have followed the new open. So the
// replacement follows that open too, and catches up with its log.
Result<void> Claim::UpdateStanding() {
  FIRN_TRY_ASSIGN(standing_, FindStanding(store_, claimant_));
  const ArchiveSurvey& survey = standing_.survey;
  const std::optional<PieceHeader>& last = survey.last_piece;
  const std::optional<CommonState>& restored = claimant_.record.common;
  const bool is_run_continued = survey.is_manifest_of_successor && last && restored &&
                                last->run == restored->run &&
                                last->writer == survey.manifest->writer;
  if (claimant_.is_replacement && standing_.shortfall && is_run_continued) {
    for (Lineage* lineage : {&claimant_.record.lineage, &record_.current.lineage}) {
      lineage->followed = last->writer;
      lineage->writers.push_back(last->writer);
    }
    FIRN_TRY_ASSIGN(standing_, FindStanding(store_, claimant_));
  }
  return {};
}

Result<void> Claim::Survey() {
  standing_ = {.shortfall = RefuseCopy()};
  if (!standing_.shortfall) {
    FIRN_TRY(UpdateStanding());
  }
  if (standing_.shortfall) {
    Advance(Stage::kSurveying, Stage::kBehind);
    return {};
  }
  FIRN_TRY(CheckStoreIsMounted());
  FIRN_TRY(store_.CheckConditionalPuts());
  if (!saved_.empty()) {
    return UploadSavedPieces();  // They move the end of the log, so another survey follows.
  }
  FIRN_TRY_ASSIGN(plan_, PlanSeal(store_, claimant_, standing_, plan_.gap));
  if (!claimant_.is_replica) {
    mark_.Begin(claimant_.writer, claimant_.state.sequence, plan_.seal.number + 1);
  }
  if (Result<void> stored = record_.Replace(plan_.record); !stored) {
    RestoreMark(mark_, claimant_.mark);
    return stored;
  }
  Advance(Stage::kSurveying, Stage::kSealing);
  return {};
}

Result<void> Claim::PutSeal() {
  FIRN_INVARIANT("I-A11",
                 std::ranges::count(record_.current.lineage.writers, claimant_.writer) > 0);
  ++puts_;
  FIRN_TRY_ASSIGN(const bool is_own,
                  store_.PutOnce(PieceObject(plan_.seal.number), Encode(plan_.seal)));
  Advance(Stage::kSealing, is_own ? Stage::kSealed : Stage::kSurveying);
  if (is_own) {
    if (!claimant_.takes_over) {
      copy_warning_ = CopyWarning(record_.files, record_.directory, store_.url());
    }
    // The note is only evidence, so a full disk does not fail the claim.
    static_cast<void>(UpdateHome(record_.files, record_.directory, store_.url()));
    handover_.Withdraw();
    return {};
  }
  RestoreMark(mark_, claimant_.mark);
  record_.current = claimant_.record;
  FIRN_TRY(record_.Store());
  return handover_.NoteLostRace(plan_.seal.number);
}

Result<void> Claim::UploadSavedPieces() {
  FIRN_TRY_ASSIGN(const bool is_whole,
                  saved_.Upload(store_, standing_.survey.log_end, claimant_.proceed));
  if (!is_whole) {
    claimant_.record.common.reset();
    record_.current.common.reset();
  }
  return {};
}

std::optional<PieceHeader> Claim::ContinuingSeal() const {
  if (stage_ == Stage::kSealing || stage_ == Stage::kSealed) {
    return plan_.seal.run != plan_.seal.number ? std::optional(plan_.seal) : std::nullopt;
  }
  const std::optional<CommonState>& common = claimant_.record.common;
  return common && common->sequence == claimant_.state.sequence
             ? std::optional(claimant_.SealAt(common->pieces_end, common->run))
             : std::nullopt;
}

// If nothing has gone wrong, the survey before the seal is one request old. A manifest that has
// appeared since then has the very number that this claim tries, so the put itself detects it.
Result<ArchiveSurvey> Claim::SurveyForManifest() {
  const ArchiveSurvey& survey = standing_.survey;
  const bool is_fresh = puts_++ == 1 && survey.manifest &&
                        survey.manifest->number == record_.current.lineage.newest_manifest;
  return is_fresh ? survey : SurveyOwnArchive(store_, claimant_.AuthorshipFrom(plan_.seal.number));
}

// The seal ends the previous writer's log, but that writer can still put a manifest. If this is the
// first base of a run, as after a bulk load, it confirms writes that the survey has ignored.
Result<void> Claim::CheckNoRunAppeared(const ArchiveSurvey& now) {
  const ArchiveBase* const surveyed = standing_.survey.base();
  const LocalRecord& record = claimant_.record;
  const bool may_be_behind =
      claimant_.takes_over || claimant_.is_replica || record.lineage.followed == 0;
  if (may_be_behind || surveyed == nullptr || now.base() == nullptr ||
      now.base()->run <= surveyed->run || now.base()->manifest <= record.manifest) {
    return {};
  }
  FIRN_TRY(record_.Replace(record));  // The next open must find that it is behind, too.
  return BehindItsArchive(store_, "the previous writer has added tables during this open");
}

Result<ArchiveManifest> Claim::WriteManifest() {
  for (int attempt = 0; attempt < kClaimAttemptsMax; ++attempt) {
    FIRN_TRY_ASSIGN(ArchiveSurvey survey, SurveyForManifest());
    FIRN_TRY(CheckNoRunAppeared(survey));
    ArchiveManifest manifest =
        std::move(survey.manifest).value_or(standing_.survey.ManifestOrEmpty());
    if (manifest.epoch == plan_.seal.number && manifest.writer == claimant_.writer) {
      return manifest;
    }
    if (standing_.survey.manifest && standing_.survey.manifest->number > manifest.number) {
      manifest = *standing_.survey.manifest;  // The store has lost it since.
    }
    manifest.number = std::max(survey.newest_manifest, record_.current.lineage.newest_manifest) + 1;
    manifest.writer = claimant_.writer;
    const std::uint64_t recorded_epoch = std::exchange(manifest.epoch, plan_.seal.number);
    manifest.database_id = claimant_.database_id;
    manifest.retention = RetentionOf(claimant_, manifest.retention);
    for (const Rewind& lost : plan_.lost_rewinds) {
      if (lost.piece > recorded_epoch) {  // Otherwise its manifest has returned.
        manifest.rewinds.push_back(lost);
      }
    }
    if (plan_.rewind) {
      manifest.rewinds.push_back(*plan_.rewind);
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
  FIRN_INVARIANT("I-A23", stage_ == Stage::kSealed, static_cast<int>(stage_));
  Claimed claimed{.seal = plan_.seal,
                  .authorship = claimant_.AuthorshipFrom(plan_.seal.number),
                  .gap = plan_.gap,
                  .surveyed_piece = standing_.survey.last_piece};
  FIRN_TRY_ASSIGN(claimed.manifest, WriteManifest());
  Lineage& lineage = record_.current.lineage;
  lineage.newest_manifest = claimed.manifest.number;
  if (standing_.rewinds) {
    lineage.followed = claimant_.writer;
    lineage.log_end = plan_.seal.number;
    lineage.shared = SharedPrefix::Growing();
    FIRN_TRY(record_.Store());
  }
  // The previous writer may still be deleting what is older than the horizon.
  if (claimant_.record.IsOf(store_.url(), claimant_.database_id) &&
      claimant_.record.manifest >= claimed.manifest.horizon) {
    claimed.uploaded = claimant_.record.files;
  }
  if (claimant_.is_replica) {
    FIRN_TRY_ASSIGN(claimed.listed, ReadCopies(record_, store_.url(), claimed.manifest.horizon));
    claimed.uploaded.insert(claimed.uploaded.end(), claimed.listed.begin(), claimed.listed.end());
  }
  FIRN_TRY_ASSIGN(claimed.lost, FindUnlistedTables(store_, claimed.uploaded));
  Advance(Stage::kSealed, Stage::kClaimed);
  // This object lives as long as the database, and each of these lists all tables.
  standing_ = {};
  plan_ = {};
  claimant_.record = {};
  return claimed;
}

// The previous writer may still run. The fence ends its log, so that the shortfall has every write
// that it has confirmed.
Result<Shortfall> Claim::Fence(Scheduler& scheduler) {
  // With a fast store, the attempts must still outlast the time in which a writer notices a
  // request.
  constexpr std::chrono::milliseconds kPausePerAttempt{25};
  record_.current.lineage.writers = claimant_.AuthorshipFrom(0).writers;
  FIRN_TRY(record_.Store());
  for (int attempt = 0; attempt < kClaimAttemptsMax; ++attempt) {
    FIRN_TRY(UpdateStanding());
    const std::optional<Shortfall>& shortfall = standing_.shortfall;
    if (shortfall && !shortfall->pieces) {
      return shortfall->refusal;
    }
    if (!shortfall) {
      return Error{ErrorCode::kUnavailable, store_.url() + ": the archive has changed meanwhile"};
    }
    PieceHeader fence = claimant_.SealAt(standing_.survey.log_end, standing_.survey.log_end);
    fence.last = shortfall->end;
    FIRN_TRY_ASSIGN(const bool is_own, store_.PutOnce(PieceObject(fence.number), Encode(fence)));
    if (is_own) {
      handover_.Withdraw();
      return *shortfall;
    }
    FIRN_TRY(handover_.NoteLostRace(fence.number));
    FIRN_TRY(Chase(store_, fence, attempt));
    scheduler.Pause(attempt * kPausePerAttempt);
  }
  return Outrun(store_);
}

Result<void> Claim::CatchUp(Engine& engine, Scheduler& scheduler) {
  Advance(Stage::kBehind, Stage::kCatchingUp);
  FIRN_TRY_ASSIGN(const Shortfall shortfall, Fence(scheduler));
  FIRN_TRY(FollowEarlierTime(store_, standing_.survey, engine));
  Lineage& lineage = record_.current.lineage;
  SequenceNumber position = lineage.shared.last_sequence();
  record_.current.common.reset();
  if (position == claimant_.state.sequence) {
    // After a crash, the recovered sequence says where to resume.
    mark_.Begin(lineage.followed, position, claimant_.mark ? claimant_.mark->log_end : UINT64_MAX);
    lineage.shared = SharedPrefix::Growing();
  }
  FIRN_TRY(record_.Store());
  const Result<std::uint64_t> replayed =
      ReadRun(store_, scheduler, *shortfall.pieces, CatchUpVisitor(engine, position));
  FIRN_TRY(engine.Sync());
  lineage.shared = SharedPrefix::UpToSequence(position);
  lineage.unchanged_at = engine.LatestSequence();
  FIRN_TRY(record_.Store());
  FIRN_TRY(replayed);
  return position < shortfall.end.sequence
             ? Error{ErrorCode::kCorruption, store_.url() + ": the log ends before the newest base"}
             : Result<void>();
}

}  // namespace firn
