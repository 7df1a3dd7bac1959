// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/seal_plan.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "archive/restore/history_end.h"
#include "archive/restore/run_chain.h"
#include "archive/writer/proof_ledger.h"
#include "base/check.h"

namespace firn {
namespace {

constexpr std::ptrdiff_t kRememberedWritersMax = 16;

Result<StampTime> FindAbandonedEnd(ArchiveStore& store, const Standing& standing) {
  const ArchiveSurvey& survey = standing.survey;
  std::uint64_t pieces_end = survey.log_end;
  if (!standing.rewinds) {  // The runs whose manifests are lost may be of the new history.
    FIRN_TRY_ASSIGN(const RunEnd based, FindRunEnd(store, *survey.base(), pieces_end));
    pieces_end = based.pieces_end;
  }
  FIRN_TRY_ASSIGN(const StatePoint end,
                  FindHistoryEnd(store, survey.ManifestOrEmpty(), pieces_end));
  return end.time;
}

// Whether the newest restorable state is the one that this directory had when its writer stopped.
Result<bool> IsEveryWriteArchived(ArchiveStore& store, const Claimant& claimant,
                                  const ArchiveSurvey& survey) {
  const Lineage& lineage = claimant.record.lineage;
  const ArchiveBase& base = *survey.base();
  const std::optional<PieceHeader>& last = survey.last_piece;
  if (!last || (last->run != base.run && !last->IsOnlySeal())) {
    return false;
  }
  FIRN_TRY_ASSIGN(const RunEnd end, FindRunEnd(store, base, survey.log_end, last));
  if (end.damage || !end.piece) {
    return false;
  }
  const bool is_own = lineage.writers.empty()  // As in a record of 0.3.0.
                          ? claimant.record.manifest >= base.manifest
                          : std::ranges::count(lineage.writers, end.piece->writer) > 0;
  if (claimant.is_replica) {
    return is_own && lineage.shared == SharedPrefix::UpToRaftIndex(end.point.applied.index);
  }
  return is_own && lineage.shared == SharedPrefix::UpToSequence(end.point.sequence) &&
         lineage.unchanged_at == claimant.state.sequence;
}

// An open after a crash always starts a run, but that alone is no reason for an alert.
Result<std::string> GapBeforeNewRun(ArchiveStore& store, const Claimant& claimant,
                                    const ArchiveSurvey& survey) {
  if (claimant.replaces_store) {
    return std::string("a state snapshot has replaced the store");
  }
  FIRN_TRY_ASSIGN(const bool is_complete, IsEveryWriteArchived(store, claimant, survey));
  return std::string(
      is_complete
          ? ""
          : "this open does not continue the log, as after a crash, a restore or a takeover");
}

}  // namespace

Result<SealPlan> PlanSeal(ArchiveStore& store, const Claimant& claimant, const Standing& standing,
                          const std::string& known_gap) {
  FIRN_INVARIANT("I-A12", !standing.shortfall);
  const ArchiveSurvey& survey = standing.survey;
  SealPlan plan{.record = claimant.record, .gap = known_gap};
  const std::optional<CommonState>& common = claimant.record.common;
  const std::optional<PieceHeader>& last = survey.last_piece;
  const std::uint64_t known =
      std::max(claimant.record.lineage.newest_manifest, survey.newest_manifest);
  const bool has_lost_manifests = known > (survey.manifest ? survey.manifest->number : 0);
  if (claimant.is_replica) {
    FIRN_TRY_ASSIGN(plan.lost_rewinds,
                    FindLostRewinds(store, survey.ManifestOrEmpty(), survey.log_end));
  }
  // A lost manifest may have had a rewind.
  if (standing.rewinds || (claimant.is_replica && has_lost_manifests && survey.base() != nullptr)) {
    FIRN_TRY_ASSIGN(const StampTime end, FindAbandonedEnd(store, standing));
    plan.rewind = {.piece = survey.log_end, .opened_at = claimant.opened_at, .abandoned_at = end};
  }
  const bool continues = !plan.rewind && common && last && survey.base() != nullptr &&
                         !has_lost_manifests && common->run == survey.base()->run &&
                         common->run == last->run && common->pieces_end == survey.log_end &&
                         common->sequence == claimant.state.sequence;
  LocalRecord& next = plan.record;
  next.common.reset();
  std::vector<std::uint64_t> writers = claimant.AuthorshipFrom(0).writers;
  writers.erase(writers.begin(),
                writers.end() - std::min(std::ssize(writers), kRememberedWritersMax));
  next.lineage = {.writers = std::move(writers),
                  .followed = claimant.writer,
                  .log_end = survey.log_end,
                  .newest_manifest = known};
  if (standing.rewinds) {  // Until the manifest has the rewind, the next open must find it again.
    next.lineage.followed = claimant.record.lineage.followed;
    next.lineage.log_end = claimant.record.lineage.log_end;
    next.lineage.shared = claimant.record.lineage.shared;
    plan.gap = "the directory lacks entries that it had archived, as after a return to a snapshot";
  }
  if (has_lost_manifests || (!last && survey.base() != nullptr)) {
    OweFullCheck(next.proof, claimant.writer);  // The claim repairs this before a proof sees it.
  }
  if (has_lost_manifests) {
    // A manifest after the last known one may be lost too, and may return. Its number is skipped.
    next.lineage.newest_manifest += known > survey.newest_manifest ? 1 : 0;
    next.lost_manifest = next.lineage.newest_manifest;
    plan.gap =
        store.url() + "/" + ManifestObject(known) + " is lost or damaged" +
        (survey.newest_manifest == 0 ? ", and no other is left, so the data is uploaded again: if "
                                       "the store was not emptied, check the URL and its endpoint"
                                     : "");
  } else if (continues) {
    next.unarchived_since = {};
  } else if (plan.gap.empty() && survey.base() != nullptr &&
             (!last || last->last.sequence.value > 0)) {
    FIRN_TRY_ASSIGN(plan.gap, GapBeforeNewRun(store, claimant, survey));
  }
  plan.seal = claimant.SealAt(survey.log_end, continues ? common->run : survey.log_end);
  return plan;
}

}  // namespace firn
