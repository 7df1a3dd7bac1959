// SPDX-License-Identifier: Apache-2.0
#include "replica/restore/moment_search.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "archive/format/rewind.h"
#include "archive/restore/exact_moment.h"
#include "archive/restore/restore_planner.h"
#include "archive/restore/run_chain.h"
#include "archive/stores/archive_marks.h"
#include "base/check.h"
#include "env/thread_scheduler.h"
#include "replica/restore/member_search.h"
#include "replica/types/identity.h"

namespace firn {
namespace {

struct MemberAnswer {
  const FoundArchive* archive = nullptr;
  Result<FoundMoment> found;
  Result<HistoryPoint> log_end;
  TimeEvidence evidence;
  bool is_removed = false;
  // The member's last rewind, if the end of its log is damaged.
  std::optional<Rewind> rewind_before_damage{};
  bool is_abandoned = false;  // See IsAbandoned.
};

struct ClusterAnswer {
  std::uint64_t id = 0;
  Result<FoundMoment> found;
  const MemberAnswer* furthest = nullptr;  // Null if no member's log can be read.

  StampTime end_time() const {
    return furthest != nullptr ? furthest->log_end->time : StampTime(0);
  }
};

// Any other error is the store's, and says nothing about what the archive holds.
template <typename T>
Result<void> RequireAnswer(const Result<T>& result) {
  return result || HasDamage(result) || result.error().code == ErrorCode::kNotFound
             ? Result<void>()
             : result.error();
}

Result<bool> WasRemoved(const FoundArchive& archive, const Result<FoundMoment>& found) {
  if (!archive.member || !found) {
    return false;
  }
  const NodeId self{archive.member->node};
  if (const std::optional<ReplicaState> state = ReplicaStateAt(found->point);
      state && self <= state->largest_node && !state->membership.HasMember(self)) {
    return true;
  }
  ArchiveStore folder(archive.store);
  return HasRemovalAfter(folder, found->point.stamp());
}

std::uint64_t ClusterOf(const FoundArchive& archive) {
  return archive.member ? archive.member->cluster : 0;
}

// For each archive, the times at which the other members of its cluster have abandoned a history.
Result<std::vector<std::vector<StampTime>>> ReadPeersAbandonedEnds(
    std::span<const FoundArchive> archives) {
  std::vector<std::vector<StampTime>> all(archives.size());
  for (const FoundArchive& peer : archives) {
    const Result<std::vector<Rewind>> rewinds = ReadRewinds(peer);
    FIRN_TRY(RequireAnswer(rewinds));
    for (std::size_t index = 0; rewinds && index < archives.size(); ++index) {
      if (&archives[index] != &peer && ClusterOf(archives[index]) == ClusterOf(peer)) {
        std::ranges::transform(*rewinds, std::back_inserter(all[index]), &Rewind::abandoned_at);
      }
    }
  }
  return all;
}

Result<MemberAnswer> AskMember(const FoundArchive& archive, const WantedMoment& wanted,
                               const std::vector<StampTime>& abandoned_at) {
  Result<HistoryPoint> log_end = ReadLogEnd(archive);  // First, because a live log grows.
  FIRN_TRY(RequireAnswer(log_end));
  TimeEvidence evidence;
  Result<FoundMoment> found = FindInMember(archive, wanted, abandoned_at, evidence);
  FIRN_TRY(RequireAnswer(found));
  FIRN_TRY_ASSIGN(const bool is_removed, WasRemoved(archive, found));
  MemberAnswer answer{&archive, std::move(found), std::move(log_end), std::move(evidence),
                      is_removed};
  if (archive.member && HasDamage(answer.log_end)) {
    const Result<std::vector<Rewind>> rewinds = ReadRewinds(archive);
    FIRN_TRY(RequireAnswer(rewinds));
    if (rewinds && !rewinds->empty()) {
      answer.rewind_before_damage = rewinds->back();
    }
  }
  return answer;
}

bool LogReaches(const StatePoint& end, const WantedMoment& wanted) {
  if (wanted.revision) {
    return *wanted.revision <= end.sequence.value;
  }
  return wanted.etcd_revision ? *wanted.etcd_revision <= EtcdRevisionOf(end.applied.state)
                              : wanted.time && wanted.time->last < end.time;
}

// Whether a log ends before another member's rewind, after which the cluster has written. Its last
// entries may then be of the abandoned history.
bool IsAbandoned(const StatePoint& end, const HistoryPoint& other) {
  return other.rewind && end.era > 0 && end.era <= other.era &&
         end.time < std::min(other.rewind->opened_at, other.time);
}

// A member whose log ends in an abandoned history can restore only times, which are never reused.
void RefuseIfAbandoned(MemberAnswer& member, std::span<const MemberAnswer> members,
                       const WantedMoment& wanted) {
  if (wanted.time || (!member.log_end && !member.found)) {
    return;
  }
  const StatePoint& end = member.log_end ? *member.log_end : member.found->plan.end;
  const auto has_replaced = [&](const MemberAnswer& other) {
    // Damage may hide the writes after the rewind.
    const std::optional<Rewind>& rewind = other.rewind_before_damage;
    return &other != &member &&
           (other.log_end ? IsAbandoned(end, *other.log_end)
                          : rewind && end.era > 0 && end.time < rewind->opened_at);
  };
  if (std::ranges::none_of(members, has_replaced)) {
    return;
  }
  member.is_abandoned = true;
  member.found = Error{ErrorCode::kNotFound, LocationOf(*member.archive->store) +
                                                 ": ends before another member's disk went back"};
}

// Whether a member without the moment leaves open that `best` is the wrong state.
bool Contests(const MemberAnswer& failed, const FoundMoment& best, const WantedMoment& wanted) {
  if (wanted.revision || wanted.etcd_revision || failed.is_abandoned) {
    return false;
  }
  const Result<HistoryPoint>& end = failed.log_end;
  if (failed.evidence.is_ambiguous) {
    return true;
  }
  if (wanted.time && best.plan.proof == MomentProof::kLog) {
    // The leader's stamps are proof, unless the clock went back later, or the disks did.
    if (best.plan.era > 0) {
      const std::optional<StatePoint>& before = failed.evidence.last_before;
      return (end && end->era > best.plan.era && !LogReaches(*end, wanted)) ||
             (before && before->era == best.plan.era && before->time > best.point.time &&
              before->sequence > best.point.sequence);
    }
    if (!HasDamage(failed.found)) {
      return false;
    }
  }
  return end ? end->applied.index > best.point.applied.index || IsStampedLater(*end, best.point)
             : HasDamage(end);
}

Error WithAlternative(Error error, const FoundMoment& other) {
  error.context += "; --from " + other.archive.member->name() + " takes that member's state of " +
                   DescribePoint(other.point) + " instead";
  return error;
}

Result<void> CheckAgreement(const FoundMoment& best, const FoundMoment& other) {
  if (other.plan.era == 0 || other.plan.era == best.plan.era ||
      other.point.sequence == best.point.sequence) {
    return {};
  }
  return Error{ErrorCode::kNotFound, "the clock was set back, so that time may mean " +
                                         DescribePoint(other.point) + ", or " +
                                         DescribePoint(best.point) + ": use --revision"};
}

// For a state that rests only on where a log ends. The cluster may have gone on without the member.
Result<void> CheckStillMember(std::span<const MemberAnswer> members, const MemberAnswer& chosen,
                              const WantedMoment& wanted, FoundMoment& found) {
  const std::optional<ReplicaState> state = ReplicaStateAt(found.point);
  if (!found.archive.member || found.archive.is_named || !state) {
    return {};
  }
  if (chosen.is_removed) {
    return WithAlternative({ErrorCode::kNotFound, LocationOf(*found.archive.store) +
                                                      ": this member was removed from the cluster, "
                                                      "and no other has archived the later writes"},
                           found);
  }
  std::vector<NodeId> unseen = state->membership.voters;
  for (const MemberAnswer& member : members) {
    if (member.log_end) {
      std::erase(unseen, NodeId{member.archive->member->node});
    }
  }
  if (2 * unseen.size() < state->membership.voters.size()) {
    return {};
  }
  const std::string cause = "the archive has no log of " + std::to_string(unseen.size()) +
                            " of the " + std::to_string(state->membership.voters.size()) +
                            " voters, and the cluster may have gone on after " +
                            DescribeTime(found.point.time);
  if (!wanted.is_newest()) {
    return WithAlternative({ErrorCode::kNotFound, cause}, found);
  }
  found.warnings.push_back(cause + ", where the newest archived state ends; --from " +
                           found.archive.member->name() + " names that state");
  return {};
}

// Damage is the better explanation, then the nearest earlier state, and then the longest log.
Error BestRefusal(std::span<const MemberAnswer> members, const WantedMoment& wanted) {
  return std::ranges::max_element(
             members, {},
             [&wanted](const MemberAnswer& it) {
               const bool may_have_it = !it.log_end || LogReaches(*it.log_end, wanted);
               return std::tuple(!it.is_abandoned, it.evidence.is_ambiguous,
                                 may_have_it && HasDamage(it.found), it.log_end && may_have_it,
                                 it.evidence.last_before.value_or(StatePoint{}).time,
                                 it.log_end ? it.log_end->applied.index : 0);
             })
      ->found.error();
}

Result<FoundMoment> ChooseMember(std::span<const MemberAnswer> members,
                                 const WantedMoment& wanted) {
  const auto chosen = std::ranges::max_element(members, {}, [](const MemberAnswer& it) {
    return it.found ? std::tuple(true, it.found->plan.era > 0, it.found->point.applied.index,
                                 it.found->plan.proof == MomentProof::kLog, !it.is_removed)
                    : std::tuple(false, false, std::uint64_t{0}, false, false);
  });
  if (!chosen->found) {
    return BestRefusal(members, wanted);
  }
  FoundMoment best = *chosen->found;
  for (const MemberAnswer& member : members) {
    if (member.found) {
      FIRN_TRY(CheckAgreement(best, *member.found));
    } else if (Contests(member, best, wanted)) {
      return WithAlternative(member.found.error(), best);
    } else if (HasDamage(member.found)) {
      best.warnings.push_back("skipping a member: " + member.found.error().Describe());
    }
  }
  if (wanted.is_newest() || best.plan.proof != MomentProof::kLog) {
    FIRN_TRY(CheckStillMember(members, *chosen, wanted, best));
  }
  return best;
}

ClusterAnswer AskCluster(std::uint64_t id, std::span<const MemberAnswer> members,
                         const WantedMoment& wanted) {
  ClusterAnswer cluster{.id = id, .found = ChooseMember(members, wanted)};
  for (const MemberAnswer& member : members) {
    if (member.log_end && !member.is_abandoned &&
        (cluster.furthest == nullptr ||
         member.log_end->applied.index > cluster.furthest->log_end->applied.index)) {
      cluster.furthest = &member;
    }
  }
  return cluster;
}

std::string DescribeCluster(const ClusterAnswer& cluster) {
  if (!cluster.found) {
    return cluster.found.error().context;
  }
  ArchiveStore store(cluster.found->archive.store);
  Result<std::vector<RunChain>> chains = RunChain::ReadAll(store);
  const bool has_start = chains && chains->front().First();
  return (has_start ? DescribeTime(chains->front().First()->base->point.time) : "up") + " to " +
         DescribePoint(cluster.furthest != nullptr ? *cluster.furthest->log_end
                                                   : cluster.found->point);
}

// The newest is no safe guess: an empty machine may have founded it by mistake.
Error SeveralClusters(std::span<const ClusterAnswer> candidates) {
  std::string text = "the archive holds several clusters; choose one:";
  for (const ClusterAnswer& candidate : candidates) {
    text += "\n  --from " + FormatId(candidate.id) + "   " + DescribeCluster(candidate);
  }
  return {ErrorCode::kInvalidArgument, text};
}

// Whether the cluster may be the one that is meant, even if it cannot restore the moment.
bool IsCandidate(const ClusterAnswer& cluster, const WantedMoment& wanted) {
  if (cluster.found) {
    return cluster.found->plan.proof == MomentProof::kLog;
  }
  if (cluster.furthest == nullptr) {
    return HasDamage(cluster.found);
  }
  return wanted.is_newest() || cluster.furthest->evidence.is_ambiguous ||
         (HasDamage(cluster.found) && LogReaches(*cluster.furthest->log_end, wanted));
}

// No log holds the moment, so it is in a gap, between two clusters or after the last.
const ClusterAnswer& NearestCluster(std::span<const ClusterAnswer> clusters,
                                    const WantedMoment& wanted) {
  return *std::ranges::max_element(clusters, {}, [&wanted](const ClusterAnswer& it) {
    const bool reaches = it.furthest != nullptr && LogReaches(*it.furthest->log_end, wanted);
    return std::pair(reaches, reaches ? -it.end_time() : it.end_time());
  });
}

Result<FoundMoment> SearchClusters(std::span<const FoundArchive> archives,
                                   const WantedMoment& wanted) {
  std::map<std::uint64_t, std::vector<MemberAnswer>> members;
  std::vector<std::vector<StampTime>> abandoned_at(archives.size());
  if (wanted.time && archives.size() > 1) {
    FIRN_TRY_ASSIGN(abandoned_at, ReadPeersAbandonedEnds(archives));
  }
  for (std::size_t index = 0; index < archives.size(); ++index) {
    FIRN_TRY_ASSIGN(MemberAnswer answer, AskMember(archives[index], wanted, abandoned_at[index]));
    members[ClusterOf(archives[index])].push_back(std::move(answer));
  }
  std::vector<ClusterAnswer> candidates;
  std::vector<ClusterAnswer> others;
  for (auto& [id, answers] : members) {
    for (MemberAnswer& member : answers) {
      RefuseIfAbandoned(member, answers, wanted);
    }
    ClusterAnswer cluster = AskCluster(id, answers, wanted);
    std::vector<ClusterAnswer>& list = IsCandidate(cluster, wanted) ? candidates : others;
    list.push_back(std::move(cluster));
  }
  if (candidates.size() > 1) {
    return SeveralClusters(candidates);
  }
  return (candidates.empty() ? NearestCluster(others, wanted) : candidates.front()).found;
}

// Gives a healthy writer the time to upload the writes before a very recent moment. Returns whether
// the moment was that recent.
bool AwaitUploads(const WantedMoment& wanted) {
  constexpr StampTime kUploadDelay = std::chrono::seconds(3);
  const auto scheduler = wanted.scheduler != nullptr ? wanted.scheduler : MakeThreadScheduler();
  const StampTime age = scheduler->clock().ExactUnixNow() - wanted.time->last;
  if (age >= kUploadDelay) {
    return false;
  }
  scheduler->Pause(kUploadDelay - std::max(age, StampTime(0)));
  return true;
}

// The nearest state is not the wanted one, or nothing proves that it is.
Error NearestStateOnly(const char* cause, const StatePoint& nearest) {
  return {ErrorCode::kNotFound, std::string(cause) + "; --revision " +
                                    std::to_string(nearest.sequence.value) +
                                    " takes the state of " + DescribePoint(nearest) + " instead"};
}

}  // namespace

Result<bool> Reaches(std::span<const FoundArchive> archives, const WantedMoment& wanted) {
  bool is_unknown = true;
  std::vector<HistoryPoint> ends;
  for (const FoundArchive& archive : archives) {
    Result<HistoryPoint> end = ReadLogEnd(archive);
    FIRN_TRY(RequireAnswer(end));
    is_unknown &= HasDamage(end);
    if (end) {
      ends.push_back(*std::move(end));
    }
  }
  return is_unknown || std::ranges::any_of(ends, [&](const HistoryPoint& end) {
           return LogReaches(end, wanted) && std::ranges::none_of(ends, [&end](const auto& other) {
                    return IsAbandoned(end, other);
                  });
         });
}

Result<FoundMoment> FindMoment(std::span<const FoundArchive> archives, const WantedMoment& wanted) {
  Result<FoundMoment> found = SearchClusters(archives, wanted);
  if (!found && found.error().code == ErrorCode::kNotFound && wanted.time && AwaitUploads(wanted)) {
    found = SearchClusters(archives, wanted);
  }
  if (found && found->plan.proof == MomentProof::kNone) {
    return NearestStateOnly(
        "the archive has no write after that time, so earlier ones may be missing", found->point);
  }
  if (found && found->splits_entry) {
    return NearestStateOnly(
        "that revision shares its log entry with later writes, and an entry cannot be split",
        found->point);
  }
  return found;
}

}  // namespace firn
