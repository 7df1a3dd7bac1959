// SPDX-License-Identifier: Apache-2.0
#include "cli/archive/moment_search.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "archive/archive_setup.h"
#include "archive/log_reader.h"
#include "base/check.h"
#include "base/text/timestamp.h"
#include "env/thread_scheduler.h"
#include "etcd/rows.h"
#include "replica/types/command.h"
#include "replica/types/identity.h"
#include "wal/operations.h"

namespace firn::cli {
namespace {

std::uint64_t EtcdRevisionOf(std::string_view applied_state) {
  const Result<ReplicaState> state = DecodeReplicaState(applied_state);
  return state ? state->etcd.revision : 0;
}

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

// Reads the log as a restore would. A restore cannot end within a record.
Result<FoundMoment> LocateMoment(const FoundArchive& archive, const WantedMoment& wanted) {
  FIRN_TRY(archive.history);
  FoundMoment found{.archive = archive, .target = TargetOf(wanted)};
  found.point = archive.history->back().last;
  if (wanted.is_newest()) {
    return found;
  }
  ArchiveStore store(archive.store);
  FIRN_TRY_ASSIGN(const RestorePlan plan, PlanRestore(store, found.target));
  const ArchiveBase& base = *plan.manifest.base;
  found.point = base.point;
  bool is_split = false;
  const auto visit = [&](const ArchivedRecord& record) -> Result<bool> {
    if (record.last <= base.point.sequence) {
      return true;
    }
    if (archive.member && wanted.revision >= record.first.value &&
        wanted.revision < record.last.value) {
      FIRN_TRY_ASSIGN(is_split, HasWriteAfter(record, *wanted.revision));
      found.target.moment.sequence = is_split ? *wanted.revision : record.last.value;
    }
    if (found.target.IsBefore(record.time, record.last, record.applied_state)) {
      is_split |= wanted.etcd_revision > EtcdRevisionOf(found.point.applied.state);
      return false;
    }
    found.point = {
        record.time, record.last, {record.applied_index, std::string(record.applied_state)}};
    return true;
  };
  FIRN_TRY(ReadRun(store, *MakeThreadScheduler(kTransferThreads),
                   {.run = base.run, .begin = base.first_piece, .end = plan.pieces_end}, visit));
  if (is_split) {
    found.notes.emplace_back(
        "that revision shares its log entry with later writes, so this state ends before the "
        "entry");
  }
  return found;
}

// After a crash a member resumes from its tables, and applies the later entries again. Until it has
// archived those, the span before the crash has the newer state.
Result<FoundMoment> LocateNewestAt(const FoundArchive& archive, const WantedMoment& wanted) {
  FIRN_TRY_ASSIGN(FoundMoment found, LocateMoment(archive, wanted));
  if (wanted.revision || wanted.etcd_revision) {
    return found;
  }
  for (const HistorySpan& span : *archive.history) {
    if (span.last.time <= found.point.time && span.last.applied.index > found.point.applied.index) {
      found.target = {.moment = {.time = ArchiveTime(span.last.time)}};
      found.point.applied = span.last.applied;
      found.point.sequence = span.last.sequence;
    }
  }
  return found;
}

// Unless a member that reaches the moment has it, another member's last state would hide a gap.
Result<FoundMoment> FindInCluster(std::span<const FoundArchive> members,
                                  const WantedMoment& wanted) {
  std::optional<FoundMoment> best;
  std::optional<Error> error;
  std::vector<std::string> notes;
  bool is_reached = false;
  bool is_served = false;
  for (const FoundArchive& member : members) {
    Result<FoundMoment> found = LocateNewestAt(member, wanted);
    const bool reaches = Reaches(member, wanted);
    is_reached |= reaches;
    is_served |= reaches && found;
    if (!found) {
      error = reaches || !error ? found.error() : *error;
      if (found.error().code != ErrorCode::kNotFound) {
        notes.push_back("skipping a member: " + found.error().Describe());
      }
    } else if (!best || found->point.applied.index > best->point.applied.index) {
      best = *std::move(found);
    }
  }
  if (!best || (is_reached && !is_served)) {
    return *error;
  }
  if (!is_reached && wanted.time) {
    notes.emplace_back("the archive has no write after that time, so this is its newest state");
  }
  best->notes.insert(best->notes.end(), notes.begin(), notes.end());
  return *std::move(best);
}

std::uint64_t ClusterOf(const FoundArchive& archive) {
  return archive.member ? archive.member->cluster : 0;
}

// The newest is no safe guess: an empty machine may have founded it by mistake.
Error SeveralClusters(std::span<const FoundMoment> candidates) {
  std::string text = "the archive holds several clusters; choose one:";
  for (const FoundMoment& candidate : candidates) {
    const std::vector<HistorySpan>& history = *candidate.archive.history;
    text += "\n  --from " + FormatId(ClusterOf(candidate.archive)) + "   " +
            text::Timestamp(history.front().first.time) + " to " +
            DescribePoint(history.back().last);
  }
  return {ErrorCode::kInvalidArgument, text};
}

}  // namespace

bool Reaches(const FoundArchive& archive, const WantedMoment& wanted) {
  if (!archive.history) {
    return false;
  }
  const StatePoint& last = archive.history->back().last;
  if (wanted.revision) {
    return *wanted.revision <= last.sequence.value;
  }
  return wanted.etcd_revision ? *wanted.etcd_revision <= EtcdRevisionOf(last.applied.state)
                              : wanted.time && *wanted.time <= ArchiveTime(last.time);
}

Result<FoundMoment> FindMoment(std::span<const FoundArchive> archives, const WantedMoment& wanted) {
  std::map<std::uint64_t, std::vector<FoundArchive>> clusters;
  std::set<std::uint64_t> reaching;
  for (const FoundArchive& archive : archives) {
    clusters[ClusterOf(archive)].push_back(archive);
    if (Reaches(archive, wanted)) {
      reaching.insert(ClusterOf(archive));
    }
  }
  std::vector<FoundMoment> candidates;
  std::optional<Error> error;
  for (const auto& [cluster, members] : clusters) {
    Result<FoundMoment> found = FindInCluster(members, wanted);
    if (found) {
      candidates.push_back(*std::move(found));
    } else if (found.error().code != ErrorCode::kNotFound) {
      return found.error();
    } else if (!error || reaching.contains(cluster)) {
      error = found.error();
    }
  }
  const auto ends_earlier = [&](const FoundMoment& found) {
    return !reaching.contains(ClusterOf(found.archive));
  };
  if (!std::ranges::all_of(candidates, ends_earlier)) {
    std::erase_if(candidates, ends_earlier);
  }
  if (candidates.size() != 1) {
    return candidates.empty() ? *error : SeveralClusters(candidates);
  }
  return std::move(candidates.front());
}

}  // namespace firn::cli
