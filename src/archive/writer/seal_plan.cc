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

Result<std::optional<ArchivedEnd>> ReadArchivedEnd(ArchiveStore& store, const Claimant& claimant,
                                                   const ArchiveSurvey& survey) {
  const Lineage& lineage = claimant.record.lineage;
  const ArchiveBase& base = *survey.base();
  const std::optional<PieceHeader>& last = survey.last_piece;
  if (!last || (last->run != base.run && !last->IsOnlySeal())) {
    return std::optional<ArchivedEnd>();
  }
  FIRN_TRY_ASSIGN(const RunEnd end, FindRunEnd(store, base, survey.log_end, last));
  if (end.damage || !end.piece) {
    return std::optional<ArchivedEnd>();
  }
  const SharedPrefix archived = claimant.is_replica
                                    ? SharedPrefix::UpToRaftIndex(end.point.applied.index)
                                    : SharedPrefix::UpToSequence(end.point.sequence);
  return std::optional(
      ArchivedEnd{.is_own = lineage.writers.empty()  // As in a record of 0.3.0.
                                ? claimant.record.manifest >= base.manifest
                                : std::ranges::count(lineage.writers, end.piece->writer) > 0,
                  .is_shared = lineage.shared == archived});
}

std::uint64_t NewestKnownManifest(const Claimant& claimant, const ArchiveSurvey& survey) {
  return std::max(claimant.record.lineage.newest_manifest, survey.newest_manifest);
}

// Continuing asserts that the log leads from the newest base to the directory's state. The common
// state vouches for that, as long as both sides are still where it left them: the base and the last
// piece belong to its run, no piece has been added, and the database has used no further sequence.
bool CanContinueRun(const SealFacts& facts) {
  const std::optional<CommonState>& common = facts.common;
  return common && facts.last_piece && common->run == facts.base_run &&
         common->run == facts.last_piece->run && common->pieces_end == facts.log_end &&
         common->sequence == facts.sequence;
}

// Returns nothing if the reason depends on SealFacts::end.
//
// A lost manifest may have had the newest base, and a rewind abandons the end of the log. Either
// makes the common state worthless, so these two come first. An archive without a base, or whose
// log ends at sequence 0, has no history that a new run could interrupt.
std::optional<SealVerdict::Reason> FindEvidentReason(const SealFacts& facts) {
  using enum SealVerdict::Reason;
  if (facts.has_lost_manifests) {
    return kLostManifests;
  }
  if (facts.rewinds) {
    return kRewind;
  }
  if (CanContinueRun(facts)) {
    return kContinues;
  }
  if (facts.has_known_gap) {
    return kKnownGap;
  }
  if (!facts.base_run || (facts.last_piece && facts.last_piece->last.sequence.value == 0)) {
    return kNothingArchived;
  }
  return facts.replaces_store ? std::optional(kReplacedStore) : std::nullopt;
}

Result<SealFacts> ReadSealFacts(ArchiveStore& store, const Claimant& claimant,
                                const Standing& standing, bool has_known_gap) {
  const ArchiveSurvey& survey = standing.survey;
  SealFacts facts{
      .is_replica = claimant.is_replica,
      .rewinds = standing.rewinds,
      .replaces_store = claimant.replaces_store,
      .has_known_gap = has_known_gap,
      .sequence = claimant.state.sequence,
      .is_unchanged = claimant.record.lineage.unchanged_at == claimant.state.sequence,
      .common = claimant.record.common,
      .base_run = survey.base() != nullptr ? std::optional(survey.base()->run) : std::nullopt,
      .log_end = survey.log_end,
      .last_piece = survey.last_piece,
      .has_lost_manifests =
          NewestKnownManifest(claimant, survey) > (survey.manifest ? survey.manifest->number : 0)};
  if (!FindEvidentReason(facts)) {
    FIRN_TRY_ASSIGN(facts.end, ReadArchivedEnd(store, claimant, survey));
  }
  return facts;
}

std::string DescribeGap(SealVerdict::Reason reason, const std::string& url,
                        const Claimant& claimant, const ArchiveSurvey& survey,
                        const std::string& known_gap) {
  using enum SealVerdict::Reason;
  switch (reason) {
    case kContinues:
    case kNothingArchived:
    case kEveryWriteArchived:
    case kKnownGap: break;
    case kLostManifests:
      return url + "/" + ManifestObject(NewestKnownManifest(claimant, survey)) +
             " is lost or damaged" +
             (survey.newest_manifest == 0
                  ? ", and no other is left, so the data is uploaded again: if the store was not "
                    "emptied, check the URL and its endpoint"
                  : "");
    case kRewind:
      return "the directory lacks entries that it had archived, as after a return to a snapshot";
    case kReplacedStore: return "a state snapshot has replaced the store";
    case kWritesMayBeMissing:
      return "this open does not continue the log, as after a crash, a restore or a takeover";
  }
  return known_gap;
}

LocalRecord RecordOfSeal(const Claimant& claimant, const Standing& standing,
                         const SealVerdict& verdict) {
  const ArchiveSurvey& survey = standing.survey;
  const std::uint64_t known = NewestKnownManifest(claimant, survey);
  LocalRecord next = claimant.record;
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
  }
  if (verdict.owes_full_check) {
    OweFullCheck(next.proof, claimant.writer);
  }
  if (verdict.reason == SealVerdict::Reason::kLostManifests) {
    // A manifest after the last known one may be lost too, and may return. Its number is skipped.
    next.lineage.newest_manifest += known > survey.newest_manifest ? 1 : 0;
    next.lost_manifest = next.lineage.newest_manifest;
  } else if (verdict.reason == SealVerdict::Reason::kContinues) {
    next.unarchived_since = {};
  }
  return next;
}

}  // namespace

// An open after a crash always starts a run, but that alone is no reason for an alert. There is no
// gap if the newest restorable state is the one that the directory had when its writer stopped. An
// embedded database must also have written nothing since. A replica applies its later entries
// again, so the new run logs them.
//
// A lost manifest of a replica may have had a rewind, so the claim records one to be safe. And a
// claim replaces a lost manifest or last piece before any proof can notice the loss, so the claim
// itself must order the full check (I-A25).
SealVerdict DecideSeal(const SealFacts& facts) {
  using enum SealVerdict::Reason;
  FIRN_INVARIANT("I-A12", facts.is_replica || !facts.rewinds);
  const bool is_every_write_archived = facts.end && facts.end->is_own && facts.end->is_shared &&
                                       (facts.is_replica || facts.is_unchanged);
  const SealVerdict verdict{
      .reason = FindEvidentReason(facts).value_or(is_every_write_archived ? kEveryWriteArchived
                                                                          : kWritesMayBeMissing),
      .records_rewind =
          facts.rewinds || (facts.is_replica && facts.has_lost_manifests && facts.base_run),
      .owes_full_check = facts.has_lost_manifests || (!facts.last_piece && facts.base_run)};
  FIRN_INVARIANT("I-A2", verdict.reason != kContinues ||
                             (!verdict.records_rewind && !verdict.owes_full_check));
  return verdict;
}

Result<SealPlan> PlanSeal(ArchiveStore& store, const Claimant& claimant, const Standing& standing,
                          const std::string& known_gap) {
  FIRN_INVARIANT("I-A12", !standing.shortfall);
  const ArchiveSurvey& survey = standing.survey;
  FIRN_TRY_ASSIGN(const SealFacts facts,
                  ReadSealFacts(store, claimant, standing, !known_gap.empty()));
  const SealVerdict verdict = DecideSeal(facts);
  const bool continues = verdict.reason == SealVerdict::Reason::kContinues;
  SealPlan plan{
      .seal = claimant.SealAt(survey.log_end, continues ? facts.common->run : survey.log_end),
      .record = RecordOfSeal(claimant, standing, verdict),
      .gap = DescribeGap(verdict.reason, store.url(), claimant, survey, known_gap)};
  // These reads only fill in the rewinds that the manifest records.
  if (claimant.is_replica) {
    FIRN_TRY_ASSIGN(plan.lost_rewinds,
                    FindLostRewinds(store, survey.ManifestOrEmpty(), survey.log_end));
  }
  if (verdict.records_rewind) {
    FIRN_TRY_ASSIGN(const StampTime end, FindAbandonedEnd(store, standing));
    plan.rewind = {.piece = survey.log_end, .opened_at = claimant.opened_at, .abandoned_at = end};
  }
  return plan;
}

}  // namespace firn
