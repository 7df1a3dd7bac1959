// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/standing.h"

#include <string>
#include <utility>

#include "base/check.h"

namespace firn {
namespace {

// Without a manifest nothing can be replayed, so any sign of later writes refuses the directory.
// Its own writer may otherwise upload everything again, and later delete the old objects.
StandingVerdict JudgeWithoutManifest(const OwnLogFacts& log) {
  using enum StandingVerdict::Action;
  using enum StandingVerdict::Reason;
  if (log.end && log.end->sequence > log.shared) {
    return {kRefuse, kLacksWritesWithoutManifest, /*is_only_unflushed=*/!log.is_copy};
  }
  if (log.has_table_of_later_writer) {
    return {kRefuse, kTableOfLaterWriter};
  }
  return log.table_with_later_writes.empty() ? StandingVerdict{}
                                             : StandingVerdict{kRefuse, kTableWithLaterWrites};
}

// The directory is current if the archive ends within the prefix that both share. That comparison
// is sound only if the log connects the directory's base with that end, because a bulk load is in
// no piece.
//
// A directory that is behind can replay the rest, provided that it still has exactly the shared
// prefix. Replaying on top of its own writes would apply changes to a state that their author never
// saw.
//
// A database without a WAL flushes before it confirms a write. So a crash takes only unconfirmed
// ones, and the database may do without them. That does not hold for a copy or a snapshot: its
// original may have confirmed any write.
StandingVerdict JudgeOwnLog(const OwnLogFacts& log) {
  using enum StandingVerdict::Action;
  using enum StandingVerdict::Reason;
  if (!log.has_manifest) {
    return JudgeWithoutManifest(log);
  }
  if (!log.end || (log.pieces && log.end->sequence <= log.shared)) {
    return {};
  }
  const bool is_only_unflushed = log.has_newest_base && !log.is_copy;
  if (!log.pieces) {
    return {kRefuse, kOutOfReach, is_only_unflushed};
  }
  return {log.is_unchanged ? kCatchUp : kRefuse, kLacksWrites, is_only_unflushed};
}

// A replica is behind if the archive has a base or an entry that its directory lacks. A store from
// another member comes without a log, but a later stamp at a lower index exposes it.
//
// It may still claim the archive if its peers can send it those entries again. A sole member has no
// such source, and is refused, unless its log is not synced: its owner has then accepted that a
// power loss takes the entries after the last base.
StandingVerdict JudgeReplica(const StandingFacts& facts, bool is_superseded) {
  using enum StandingVerdict::Action;
  using enum StandingVerdict::Reason;
  const ReplicaLogFacts& log = *facts.replica;
  const bool lacks_entries =
      log.lacks_base || log.archived_index > log.shared_index || log.is_stamped_later;
  if (!is_superseded && !lacks_entries) {
    return {};
  }
  const bool is_accepted_loss =
      !is_superseded && !log.is_new_store && !log.lacks_base && !log.is_synced;
  return {facts.takes_over || log.has_peers || is_accepted_loss ? kRewind : kRefuse,
          is_superseded ? kSuccessor : kLacksEntries};
}

// A successor has made the archive its own, unless it has only opened and closed the database.
//
// An embedded database is not compared with the archive if its owner has chosen its state: with the
// option to take over, or by restoring a past moment, whose directory follows no writer.
StandingVerdict Judge(const StandingFacts& facts) {
  using enum StandingVerdict::Action;
  using enum StandingVerdict::Reason;
  const bool is_superseded = facts.has_successor && !facts.ends_at_common_state;
  if (facts.replica) {
    return JudgeReplica(facts, is_superseded);
  }
  if (facts.takes_over || !facts.follows_writer) {
    return {kClaim, facts.takes_over ? kTakesOver : kFollowsNoWriter};
  }
  if (is_superseded) {
    return {kRefuse, kSuccessor};
  }
  return facts.forgoes_own_log ? StandingVerdict{kClaim, kForgoesOwnLog}
                               : JudgeOwnLog(facts.own_log);
}

std::string DescribeShortfall(StandingVerdict::Reason reason, const OwnLogFacts& log) {
  using enum StandingVerdict::Reason;
  switch (reason) {
    case kSuccessor: return "another writer has continued it";
    case kLacksWrites:
      return "it lacks the writes from sequence " + std::to_string(log.shared.value + 1) + " to " +
             std::to_string(log.end->sequence.value) +
             (log.is_unchanged ? "" : ", and may have used those sequences for other writes");
    case kOutOfReach: return "it is an older copy, which the log cannot bring up to date";
    case kLacksWritesWithoutManifest:
      return "it is an older copy, and the manifests that could bring it up to date are missing";
    case kTableOfLaterWriter: return "a later writer has put tables there";
    case kTableWithLaterWrites:
      return "it is an older copy, which lacks writes of " + log.table_with_later_writes;
    default: return "it is an older copy";
  }
}

std::optional<Shortfall> ShortfallOf(const ArchiveStore& store, const StandingVerdict& verdict,
                                     const OwnLogFacts& log) {
  using enum StandingVerdict::Action;
  if (verdict.action != kCatchUp && verdict.action != kRefuse) {
    return std::nullopt;
  }
  return Shortfall{.refusal = BehindItsArchive(store, DescribeShortfall(verdict.reason, log)),
                   .end = log.end.value_or(StatePoint{}),
                   .pieces = verdict.action == kCatchUp ? log.pieces : std::nullopt,
                   .is_only_unflushed = verdict.is_only_unflushed};
}

}  // namespace

// An offline object counts as lost only if the directory can replace it. One beyond the ends that
// the directory knows may have newer writes, which the user can still bring back.
StandingVerdict DecideStanding(const StandingFacts& facts) {
  using enum StandingVerdict::Action;
  using enum StandingVerdict::Reason;
  if (!facts.takes_over && (facts.offline_end || facts.is_outrun)) {
    return {kRetry, facts.offline_end ? kOfflineEnd : kOutrun};
  }
  const StandingVerdict verdict = Judge(facts);
  FIRN_INVARIANT("I-A12", verdict.action != (facts.replica ? kCatchUp : kRewind));
  FIRN_INVARIANT(
      "I-A12", verdict.action != kCatchUp || (facts.own_log.pieces && facts.own_log.is_unchanged));
  FIRN_INVARIANT("I-A12", !facts.takes_over || verdict.action != kRefuse);
  return verdict;
}

Result<Standing> FindStanding(ArchiveStore& store, const Claimant& claimant) {
  FIRN_TRY_ASSIGN(ArchiveSurvey survey,
                  SurveyArchive(store, claimant.AuthorshipFrom(claimant.record.lineage.log_end)));
  FIRN_TRY_ASSIGN(const StandingFacts facts, ReadStandingFacts(store, claimant, survey));
  const StandingVerdict verdict = DecideStanding(facts);
  if (verdict.reason == StandingVerdict::Reason::kOfflineEnd) {
    return Error{ErrorCode::kInvalidArgument,
                 facts.offline_end->context +
                     ". The archive may have writes that this directory lacks: to continue "
                     "without them, use the option archive_take_over"};
  }
  if (verdict.action == StandingVerdict::Action::kRetry) {
    return Outrun(store);
  }
  return Standing{.survey = std::move(survey),
                  .shortfall = ShortfallOf(store, verdict, facts.own_log),
                  .rewinds = verdict.action == StandingVerdict::Action::kRewind};
}

Result<void> CheckCanCatchUp(ArchiveStore& store, Scheduler& scheduler, LocalRecord record,
                             const LogLoss& loss) {
  const Claimant claimant{.record = std::move(record), .state = {.sequence = loss.recovered}};
  const Lineage& lineage = claimant.record.lineage;
  FIRN_TRY_ASSIGN(
      const ArchiveSurvey survey,
      SurveyOwnArchive(store, {claimant.record.database_id, lineage.writers, lineage.log_end}));
  FIRN_TRY_ASSIGN(const OwnLogFacts log, ReadOwnLogFacts(store, claimant, survey));
  const std::optional<Shortfall> shortfall = ShortfallOf(store, JudgeOwnLog(log), log);
  if (!shortfall || shortfall->end.sequence < loss.synced) {
    return Error{ErrorCode::kNotFound, store.url() + " lacks them"};
  }
  if (!shortfall->pieces) {
    return shortfall->refusal;
  }
  FIRN_TRY(ReadRun(store, scheduler, *shortfall->pieces,
                   [](const ArchivedRecord&) -> Result<bool> { return true; }));
  return {};
}

}  // namespace firn
