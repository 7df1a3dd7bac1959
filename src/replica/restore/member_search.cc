// SPDX-License-Identifier: Apache-2.0
#include "replica/restore/member_search.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "archive/format/log_search.h"
#include "archive/restore/expiry_race.h"
#include "archive/restore/history_end.h"
#include "archive/restore/log_reader.h"
#include "archive/restore/restore_planner.h"
#include "archive/restore/run_chain.h"
#include "archive/setup/archive_setup.h"
#include "base/check.h"
#include "env/thread_scheduler.h"
#include "etcd/rows.h"
#include "replica/types/command.h"
#include "wal/operations.h"

namespace firn {
namespace {

constexpr const char* kNeedsUpgrade =
    ": a later release has written this state: upgrade this program";

RestoreTarget TargetOf(const WantedMoment& wanted) {
  if (wanted.etcd_revision) {
    return {.moment = {.sequence = wanted.etcd_revision}, .revision_of = EtcdRevisionOf};
  }
  return {.moment = {.time = wanted.time, .sequence = wanted.revision}};
}

// Whether the record has a client's write after `revision`. Session rows follow every write.
Result<bool> HasWriteAfter(const ArchivedRecord& record, std::uint64_t revision) {
  bool has_write = false;
  std::uint64_t sequence = record.first.value;
  FIRN_TRY(VisitOperations(record.operations, [&](const BatchOperation& operation) {
    has_write |= sequence++ > revision && (!operation.key.starts_with(kReservedPrefix) ||
                                           operation.key.starts_with(etcd::kRowPrefix));
    return Result<void>();
  }));
  return has_write;
}

// A restore cannot end within a record.
Result<void> ReadToRevision(ArchiveStore& store, Scheduler& scheduler, const WantedMoment& wanted,
                            FoundMoment& found) {
  RestorePlan& plan = found.plan;
  const ArchiveBase& base = *plan.manifest.base;
  if (wanted.revision == base.point.sequence.value) {
    return {};  // It needs no log, which may be lost.
  }
  const auto visit = [&](const ArchivedRecord& record) -> Result<bool> {
    if (record.last <= base.point.sequence) {
      return true;
    }
    if (found.archive.member && wanted.revision >= record.first.value &&
        wanted.revision < record.last.value) {
      FIRN_TRY_ASSIGN(found.splits_entry, HasWriteAfter(record, *wanted.revision));
      plan.target.moment.sequence = found.splits_entry ? *wanted.revision : record.last.value;
    }
    if (plan.Excludes(record.stamp, record.last, record.applied_state)) {
      found.splits_entry |= wanted.etcd_revision > EtcdRevisionOf(found.point.applied.state);
      return false;
    }
    found.point = record.point();
    return !wanted.revision || record.last.value < *wanted.revision;
  };
  FIRN_TRY(ReadRun(store, scheduler, {base.run, base.first_piece, plan.pieces_end}, visit));
  return {};
}

// In era 0 a time is when the member applied an entry. While it was stopped, the others went on.
Result<void> CheckWasRunning(ArchiveStore& store, const FoundMoment& found) {
  const RestorePlan& plan = found.plan;
  const std::optional<ReplicaState> state = ReplicaStateAt(found.point);
  if (plan.era > 0 || !state || state->members.size() < 2) {
    return {};
  }
  FIRN_TRY_ASSIGN(
      const std::optional<PieceHeader> before,
      LastPieceWhere(store, {plan.manifest.base->first_piece - 1, plan.pieces_end},
                     [&plan](const auto& header) { return !plan.Excludes(header.last); }));
  if (!before || before->number + 1 == plan.pieces_end) {
    return {};
  }
  FIRN_TRY_ASSIGN(const PieceHeader after, ReadPieceHeader(store, before->number + 1));
  if (after.writer == before->writer) {
    return {};
  }
  return plan.target.CannotRestore(
      store, ": this member was away after " + DescribePoint(before->last) +
                 ", and the writes that it missed have no time: use --revision");
}

// Moves found.point from the base to the wanted time or revision.
Result<void> ReadToMoment(ArchiveStore& store, const WantedMoment& wanted, FoundMoment& found) {
  const std::shared_ptr<Scheduler> scheduler =
      wanted.scheduler != nullptr ? wanted.scheduler : MakeThreadScheduler(kTransferThreads);
  if (!wanted.time) {
    return ReadToRevision(store, *scheduler, wanted, found);
  }
  FIRN_TRY(ReadPlannedLog(store, *scheduler, found.plan, [&found](const ArchivedRecord& record) {
    found.point = record.point();
    return true;
  }));
  return CheckWasRunning(store, found);
}

struct SurveyedLog {
  ArchiveManifest newest;  // The newest intact one, or empty. It also has the lost rewinds.
  std::uint64_t end = 0;
};

Result<SurveyedLog> SurveyLog(ArchiveStore& store, bool is_member) {
  Result<std::optional<ArchiveManifest>> intact = ReadNewestManifest(store);
  if (HasDamage(intact)) {
    FIRN_TRY_ASSIGN(const std::uint64_t damaged, FindNewestManifest(store));
    Result<ArchiveManifest> older = NewestIntactManifest(store, 1, damaged);
    FIRN_TRY(older || HasDamage(older) ? Result<void>() : older.error());
    intact = std::optional(std::move(older).value_or(ArchiveManifest{}));
  }
  FIRN_TRY(intact);
  SurveyedLog log{.newest = intact->value_or(ArchiveManifest{})};
  FIRN_TRY_ASSIGN(log.end, FindLogEnd(store, log.newest.base ? log.newest.base->pieces_end : 0));
  if (is_member) {
    FIRN_TRY(AddLostRewinds(store, log.newest, log.end));
  }
  return log;
}

}  // namespace

std::uint64_t EtcdRevisionOf(std::string_view applied_state) {
  const Result<ReplicaState> state = DecodeReplicaState(applied_state);
  return state ? state->etcd.revision : 0;
}

Result<HistoryPoint> ReadLogEnd(const FoundArchive& archive) {
  ArchiveStore store(archive.store);
  FIRN_TRY_ASSIGN(const SurveyedLog log, SurveyLog(store, archive.member.has_value()));
  const ArchiveManifest& newest = log.newest;
  if (log.end == 1) {
    FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> tables, store.List(kTablesPrefix, {}, 1));
    return Error{tables.empty() ? ErrorCode::kNotFound : ErrorCode::kCorruption,
                 store.url() + ": has no log"};
  }
  const auto point_of = [&newest](const PieceHeader& piece) {
    return HistoryPoint{piece.last, RewindAt(newest.rewinds, piece.number)};
  };
  FIRN_TRY_ASSIGN(const PieceHeader last, ReadPieceHeader(store, log.end - 1));
  HistoryPoint furthest = point_of(last);
  // After a crash, a member's log starts again from its tables.
  for (std::size_t index = archive.member ? newest.runs.size() : 0; index > 0; --index) {
    const std::uint64_t start = index < newest.runs.size() ? newest.runs[index].id : last.run;
    const Result<PieceHeader> before = start > 1 ? ReadPieceHeader(store, start - 1) : last;
    FIRN_TRY(before || HasDamage(before) ? Result<void>() : before.error());
    if (before && IsEarlierOneNewer(point_of(*before), furthest)) {
      furthest = point_of(*before);
    }
  }
  return furthest;
}

Result<std::vector<Rewind>> ReadRewinds(const FoundArchive& archive) {
  ArchiveStore store(archive.store);
  FIRN_TRY_ASSIGN(const SurveyedLog log, SurveyLog(store, archive.member.has_value()));
  return log.newest.rewinds;
}

Result<FoundMoment> FindInMember(const FoundArchive& archive, const WantedMoment& wanted,
                                 std::vector<StampTime> abandoned_at, TimeEvidence& evidence) {
  ArchiveStore store(archive.store);
  FoundMoment found{.archive = archive};
  RestoreTarget target = TargetOf(wanted);
  target.abandoned_at = std::move(abandoned_at);
  Result<RestorePlan> plan = PlanRestore(store, target, &evidence);
  if (!plan && wanted.etcd_revision) {  // A state of a newer format hides its etcd revision.
    const Result<HistoryPoint> end = ReadLogEnd(archive);
    if (!end && !HasDamage(end) && end.error().code != ErrorCode::kNotFound) {
      return end.error();
    }
    if (end && HasNewerFormat(*end)) {
      return target.CannotRestore(store, kNeedsUpgrade);
    }
  }
  FIRN_TRY_ASSIGN(found.plan, std::move(plan));
  found.point = found.plan.manifest.base->point;
  if (wanted.is_newest()) {
    found.point = found.plan.end;
  } else if (const Result<void> read = ReadToMoment(store, wanted, found); !read) {
    return ExplainIfExpired(store, found.plan, read.error());
  }
  if (archive.member && HasNewerFormat(found.point)) {
    return found.plan.target.CannotRestore(store, kNeedsUpgrade);
  }
  if (archive.member && IsBeforeJoining(found.point)) {
    return found.plan.target.CannotRestore(store,
                                           ": this member had not received the cluster's data yet");
  }
  return found;
}

}  // namespace firn
