// SPDX-License-Identifier: Apache-2.0
#include "server/member/cluster_level.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/coding.h"
#include "cluster/member/blocking_replica.h"
#include "db/engine.h"
#include "net/log.h"
#include "replica/types/origin.h"
#include "wal/operations.h"

namespace firn::server {

namespace {

constexpr std::chrono::seconds kRetryDelay{5};
// Timeout for the leader's reply: about two elections.
constexpr std::chrono::seconds kReplyTimeout{3};
// Members that are started together get this long to take their places and report their levels.
constexpr std::chrono::seconds kFirstStartTimeout{10};

void LogNewFeatures(std::uint64_t level_before, std::uint64_t level) {
  const auto is_new = [&](std::uint64_t needed) {
    return level_before < needed && needed <= level;
  };
  if (is_new(kLevelOfAuthors)) {
    net::Log(net::LogLevel::kInfo,
             "every member supports writes that carry their users, and large deletes");
  }
  if (is_new(kLevelOfBlobFiles)) {
    net::Log(net::LogLevel::kInfo, "every member supports blob files for large values");
  }
  if (is_new(kLevelOfRangeDeletes)) {
    net::Log(net::LogLevel::kInfo, "every member supports DeleteRange");
  }
  if (is_new(kLevelOfLeaseAges)) {
    net::Log(net::LogLevel::kInfo, "every member supports leases that age across leaders");
  }
  if (is_new(kLevelOfStamps)) {
    net::Log(net::LogLevel::kInfo, "every member supports entries with the leader's time");
  }
  if (is_new(kLevelOfDenseTables)) {
    net::Log(net::LogLevel::kInfo, "every member supports dense tables");
  }
  if (is_new(kLevelOfTransactions)) {
    net::Log(net::LogLevel::kInfo, "every member supports transactions, keyspaces and expiry");
  }
  if (is_new(kLevelOfSessionOffsets)) {
    net::Log(net::LogLevel::kInfo,
             "every member supports session IDs that differ between clusters");
  }
  if (is_new(kLevelOfWideCommits)) {
    net::Log(net::LogLevel::kInfo,
             "every member supports large batches, and several commits in one call");
  }
  if (is_new(kLevelOfTokenUses)) {
    net::Log(net::LogLevel::kInfo, "every member supports tokens that expire after their last use");
  }
}

// What the cluster lacks first at this level.
const char* ConsequenceOf(std::uint64_t level) {
  constexpr std::pair<std::uint64_t, const char*> kLackedBelow[] = {
      {kLevelOfAuthors, "writes do not record their user, and large deletes are rejected"},
      {kLevelOfBlobFiles, "large values are not stored in blob files"},
      {kLevelOfRangeDeletes, "DeleteRange is refused"},
      {kLevelOfLeaseAges, "each new leader restarts all leases"},
      {kLevelOfStamps, "archives lack the times at which their member was away"},
      {kLevelOfDenseTables, "tables are not dense, and take more space"},
      {kLevelOfTransactions, "transactions, keyspaces and expiry are refused"},
      {kLevelOfSessionOffsets, "another cluster may issue the same session IDs"},
      {kLevelOfWideCommits, "large batches, and several commits in one call, are refused"}};
  for (const auto& [needed, consequence] : kLackedBelow) {
    if (level < needed) {
      return consequence;
    }
  }
  return "the tokens of older releases do not expire";
}

void LogObstacle(std::uint64_t level, const ClusterLevel::Obstacle& obstacle) {
  const std::string consequence = ConsequenceOf(level);
  net::Log(net::LogLevel::kInfo, "cannot raise the cluster level: " + consequence,
           {{"why", obstacle.member.empty() ? "timed out waiting for a leader" : obstacle.member},
            {"advice", obstacle.needs_upgrade ? "upgrade every member"
                                              : "start or remove the members that are down"}});
}

}  // namespace

ClusterLevel::ClusterLevel(Setup setup)
    : setup_(std::move(setup)),
      blocking_{setup_.replica, setup_.scheduler, kReplyTimeout, setup_.is_stopping},
      member_levels_({blocking_, setup_.clock, setup_.workers, setup_.ask, setup_.connections}) {}

std::optional<ClusterLevel::Obstacle> ClusterLevel::RaiseFor(Trigger trigger,
                                                             std::uint64_t wanted) {
  if (setup_.replica.cluster_level() >= wanted) {
    return std::nullopt;
  }
  const Clock& clock = setup_.clock;
  const MemberLevels::Connections connections = setup_.connections();
  {
    MutexLock lock(mutex_);
    const Failure& last = failures_[{trigger, wanted}];
    // A member that has reconnected may run another release. Nobody waits for the timer.
    const bool is_outdated =
        trigger == Trigger::kRequest && !std::ranges::includes(last.connections, connections);
    if (clock.Now() < last.retry_at && !is_outdated) {
      return last.obstacle;
    }
    if (std::exchange(is_busy_, true)) {
      return Obstacle{};
    }
  }
  std::optional<Obstacle> obstacle = TryToRaise(trigger, wanted);
  bool has_changed = false;
  {
    MutexLock lock(mutex_);
    is_busy_ = false;
    // A member that is joining or restarting is briefly unreachable.
    const bool may_pass = obstacle && trigger == Trigger::kTimer && !obstacle->needs_upgrade &&
                          !failures_[{trigger, wanted}].Repeats(*obstacle);
    if (obstacle) {
      failures_[{trigger, wanted}] = {
          .obstacle = *obstacle, .retry_at = clock.Now() + kRetryDelay, .connections = connections};
    }
    has_changed = !may_pass && std::exchange(logged_, obstacle) != obstacle;
  }
  if (obstacle && has_changed) {
    LogObstacle(setup_.replica.cluster_level(), *obstacle);
  }
  return obstacle;
}

bool ClusterLevel::DeferIfObstructed(std::uint64_t wanted) {
  const MemberLevels::Connections connections = setup_.connections();
  bool is_due = false;
  {
    const MutexLock lock(mutex_);
    const Failure& last = failures_[{Trigger::kRequest, wanted}];
    if (last.obstacle.member.empty() || !std::ranges::includes(last.connections, connections)) {
      return false;
    }
    is_due = !is_busy_ && setup_.clock.Now() >= last.retry_at;
  }
  if (is_due) {
    setup_.workers.Submit([this, wanted] { RaiseTo(wanted); });
  }
  return true;
}

void ClusterLevel::MaybeRaiseInBackground() {
  if (setup_.replica.cluster_level() >= kClusterLevel) {
    return;
  }
  member_levels_.MaybeRecordInBackground();
  const EtcdNow now = setup_.replica.etcd();
  const FormatLevel format = setup_.replica.engine()->for_replica().format().requested();
  const bool is_wanted = setup_.serves_etcd || now.state != etcd::StoreState{} ||
                         ClusterLevelOf(format) > setup_.replica.cluster_level();
  if ((is_wanted && now.leader == setup_.replica.identity().node) ||
      (setup_.has_archive && now.leader != NodeId{})) {
    setup_.workers.Submit([this] { RaiseFor(Trigger::kTimer, kClusterLevel); });
  }
}

std::optional<ClusterLevel::Obstacle> ClusterLevel::TryToRaise(Trigger trigger,
                                                               std::uint64_t wanted) {
  if (blocking_.CatchUp() != CommandStatus::kDone) {
    return Obstacle{};
  }
  const std::uint64_t before = setup_.replica.cluster_level();
  if (before >= wanted) {
    return std::nullopt;
  }
  const Support support = AskMembers(trigger, wanted);
  if (support.level > before) {
    std::string row;
    PutVarint(row, before);
    std::string operations = EncodeClusterLevel(support.level);
    if (const std::uint64_t origin = setup_.replica.origin();
        origin != 0 && support.level >= kLevelOfOrigins) {
      operations += EncodeOrigin(origin);
    }
    if (before < kLevelOfTokenUses && support.level >= kLevelOfTokenUses) {
      const auto now = std::chrono::floor<std::chrono::seconds>(setup_.clock.UnixNow());
      std::string since;
      PutVarint(since, static_cast<std::uint64_t>(now.count()));
      EncodePut(operations, kTokensSinceKey, since);
    }
    const CommandReply reply = blocking_.Write(
        operations, {.kind = before == 0 ? Condition::Kind::kAbsent : Condition::Kind::kValue,
                     .key = kClusterLevelKey,
                     .value = before == 0 ? std::string_view() : row});
    if (reply.status != CommandStatus::kDone || setup_.replica.cluster_level() == before) {
      return Obstacle{};
    }
    LogNewFeatures(before, setup_.replica.cluster_level());
  }
  if (setup_.replica.cluster_level() >= wanted) {
    return std::nullopt;
  }
  return support.obstacle;
}

ClusterLevel::Support ClusterLevel::AskMembers(Trigger trigger, std::uint64_t wanted) {
  Support support;
  for (const MemberStatus& member : setup_.replica.Status().members) {
    if (member.id == setup_.replica.identity().node) {
      continue;
    }
    if (Support own = AskMember(member, trigger, wanted); own.level < support.level) {
      support = std::move(own);
    }
    if (support.level <= setup_.replica.cluster_level()) {
      break;
    }
  }
  return support;
}

ClusterLevel::Support ClusterLevel::AskMember(const MemberStatus& member, Trigger trigger,
                                              std::uint64_t wanted) {
  const std::string label = "member " + std::to_string(member.id.value);
  // Only a release with this level takes an announced place, which may still be empty.
  const std::uint64_t known = member.member.peer_urls.empty() ? 0 : kLevelOfPeerUrls;
  if (known >= wanted) {
    return {.level = known};
  }
  // It has no release yet. Like any node that joins later, it must support the level that it finds.
  if (member.member.is_unstarted()) {
    return {.level = trigger == Trigger::kRequest || IsStartOverdue() ? wanted : known,
            .obstacle = {.member = label + " has not started"}};
  }
  const Result<std::uint64_t> reported = setup_.ask(member);
  if (reported) {
    return {.level = *reported,
            .obstacle = {.member = label + " runs an older release", .needs_upgrade = true}};
  }
  return {.level = std::max(known, member_levels_.RecordedLevelOf(member.id)),
          .obstacle = {.member = label + " is unreachable: " + reported.error().context}};
}

bool ClusterLevel::IsStartOverdue() {
  const std::chrono::nanoseconds now = setup_.clock.Now();
  const MutexLock lock(mutex_);
  starts_due_ = starts_due_.value_or(now + kFirstStartTimeout);
  return now >= *starts_due_;
}

}  // namespace firn::server
