// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/standing.h"

#include <algorithm>
#include <utility>

#include "archive/restore/history_end.h"
#include "archive/restore/missing_manifests.h"
#include "archive/stores/archive_marks.h"
#include "base/check.h"

namespace firn {
namespace {

// Whether other members may have the writes at the archive's end, so that a replica gets them.
bool HasPeers(const Claimant& claimant, const ArchiveSurvey& survey) {
  const StatePoint& based = survey.base() != nullptr ? survey.base()->point : claimant.state;
  const StatePoint& logged = survey.last_piece ? survey.last_piece->last : based;
  const StatePoint& end = logged.applied.index > based.applied.index ? logged : based;
  // A member that has lost its log has its store from peers, which may have joined after that end.
  const bool is_repaired = claimant.record.lineage.followed == 0 &&
                           claimant.record.lineage.shared == SharedPrefix::LostRaftLog();
  return !claimant.is_sole_writer || !claimant.is_sole_writer(end.applied) ||
         (is_repaired && claimant.state.applied.index > 0 &&
          !claimant.is_sole_writer(claimant.state.applied));
}

Result<void> JudgeReplica(ArchiveStore& store, const Claimant& claimant, Standing& standing) {
  const ArchiveSurvey& survey = standing.survey;
  std::optional<Shortfall> shortfall;
  if (!claimant.record.lineage.writers.empty()) {
    shortfall = ShortfallToSuccessor(store, survey, claimant.record);
  }
  if (!shortfall && claimant.record.lineage.followed == 0) {
    FIRN_TRY_ASSIGN(const StatePoint end,
                    FindHistoryEnd(store, survey.ManifestOrEmpty(), survey.log_end));
    shortfall = ShortfallOfNewStore(store, claimant.record, claimant.state, end);
  } else if (!shortfall) {
    FIRN_TRY_ASSIGN(shortfall, ShortfallOfReplica(store, survey, claimant.record));
  }
  standing.rewinds = shortfall && (claimant.takes_over || HasPeers(claimant, survey) ||
                                   (shortfall->is_only_unflushed && !claimant.is_raft_log_synced));
  if (shortfall && !standing.rewinds) {
    standing.shortfall = Shortfall{.refusal = shortfall->refusal};
  }
  return {};
}

// A record of 0.3.0 names no writers, and neither does the store that repairs a damaged member.
bool IsNewToArchive(const ArchiveStore& store, const Claimant& claimant) {
  const bool has_base =
      claimant.record.IsOf(store.url(), claimant.database_id) && claimant.record.manifest > 0;
  const bool is_repaired =
      claimant.is_replica && claimant.record.lineage.shared == SharedPrefix::LostRaftLog();
  return claimant.record.lineage.writers.empty() && !has_base && !is_repaired;
}

// An offline object counts as lost only if the directory can replace it. One beyond the ends that
// the directory knows may have newer writes, which the user can still bring back (I-A12).
Result<void> RefuseUnknownOfflineEnds(const ArchiveSurvey& survey, const Lineage& known) {
  for (const std::optional<Error>& damage :
       {survey.log_end > known.log_end ? survey.piece_damage : std::nullopt,
        survey.newest_manifest > known.newest_manifest ? survey.manifest_damage : std::nullopt}) {
    if (damage && IsOffline("", *damage)) {
      return Error{ErrorCode::kInvalidArgument,
                   damage->context +
                       ". The archive may have writes that this directory lacks: to continue "
                       "without them, use the option archive_take_over"};
    }
  }
  return {};
}

// A directory may have seen a writer's seal before that writer's first manifest, as in a restore
// during a restart. That writer is a successor although its epoch is below the known end of the
// log, unless the directory's own seal stands at that end and so has replaced it.
Result<void> NoteSuccessorWithKnownSeal(ArchiveStore& store, const Claimant& claimant,
                                        ArchiveSurvey& survey) {
  const Lineage& known = claimant.record.lineage;
  if (survey.is_manifest_of_successor || !survey.manifest ||
      survey.manifest->number <= known.newest_manifest ||
      std::ranges::count(claimant.AuthorshipFrom(0).writers, survey.manifest->writer) > 0) {
    return {};
  }
  const Result<PieceHeader> next = ReadPieceHeader(store, known.log_end);
  if (!HasDamage(next)) {
    FIRN_TRY(next);
  }
  survey.is_manifest_of_successor = !next || next->writer != known.followed;
  return {};
}

}  // namespace

Result<Standing> FindStanding(ArchiveStore& store, const Claimant& claimant) {
  const LocalRecord& record = claimant.record;
  Standing standing;
  FIRN_TRY_ASSIGN(standing.survey,
                  SurveyArchive(store, claimant.AuthorshipFrom(record.lineage.log_end)));
  if (!claimant.takes_over) {
    FIRN_TRY(RefuseUnknownOfflineEnds(standing.survey, record.lineage));
  }
  // Only the archive's own writer replaces missing manifests. Any other would delete the old
  // objects after the retention, although it may lack their data.
  if (standing.survey.newest_manifest == 0 && IsNewToArchive(store, claimant) &&
      !claimant.takes_over) {
    FIRN_TRY_ASSIGN(const auto arrived, ReadManifestUnlessUnused(store));
    if (arrived) {
      return Outrun(store);
    }
  }
  if (claimant.is_replica) {
    FIRN_TRY(JudgeReplica(store, claimant, standing));
  } else if (record.lineage.followed != 0 && !claimant.takes_over) {
    FIRN_TRY(NoteSuccessorWithKnownSeal(store, claimant, standing.survey));
    standing.shortfall = ShortfallToSuccessor(store, standing.survey, record);
    if (!standing.shortfall && !claimant.forgoes_own_log) {
      FIRN_TRY_ASSIGN(standing.shortfall,
                      ShortfallToOwnLog(store, standing.survey, record, claimant.state.sequence));
    }
  }
  return standing;
}

}  // namespace firn
