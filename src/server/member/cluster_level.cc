// SPDX-License-Identifier: Apache-2.0
#include "server/member/cluster_level.h"

#include <string>
#include <utility>

#include "base/coding.h"
#include "net/log.h"
#include "server/member/blocking_replica.h"

namespace firn::server {

namespace {

constexpr std::chrono::seconds kRetryDelay{5};
// Timeout for the leader's reply: about two elections.
constexpr std::chrono::seconds kReplyTimeout{3};
constexpr const char* kNoLeader = "timed out waiting for a leader";

void LogNewFeatures(std::uint64_t level_before, std::uint64_t level) {
  if (level_before < kLevelOfAuthors) {
    Log(LogLevel::kInfo, "every member supports writes that carry their users, and large deletes");
  }
  if (level >= kLevelOfBlobFiles) {
    Log(LogLevel::kInfo, "every member supports blob files for large values");
  }
}

}  // namespace

bool ClusterLevel::RaiseFor(Trigger trigger) {
  const std::uint64_t wanted = trigger == Trigger::kRequest ? kLevelOfAuthors : kClusterLevel;
  if (setup_.replica.cluster_level() >= wanted) {
    return true;
  }
  const Clock& clock = setup_.clock;
  {
    MutexLock lock(mutex_);
    if (is_busy_ || clock.Now() < retry_at_[trigger]) {
      return false;
    }
    is_busy_ = true;
  }
  const std::string obstacle = TryToRaise(wanted);
  bool has_changed = false;
  {
    MutexLock lock(mutex_);
    is_busy_ = false;
    retry_at_[trigger] = obstacle.empty() ? clock.Now() : clock.Now() + kRetryDelay;
    has_changed = std::exchange(obstacle_, obstacle) != obstacle;
  }
  if (!obstacle.empty() && has_changed) {
    Log(LogLevel::kInfo,
        is_raised() ? "cannot raise the cluster level: large values are not stored in blob files"
                    : "cannot raise the cluster level: writes do not record their user, and large "
                      "deletes are rejected",
        {{"why", obstacle},
         {"advice", "upgrade every member, and start or remove those that are down"}});
  }
  return obstacle.empty();
}

void ClusterLevel::MaybeRaiseInBackground() {
  if (setup_.replica.cluster_level() >= kClusterLevel) {
    return;
  }
  const EtcdNow now = setup_.replica.etcd();
  if ((setup_.serves_etcd || now.state != etcd::StoreState{} ||
       setup_.replica.engine()->has_met_large_values()) &&
      now.leader == setup_.replica.identity().node) {
    setup_.workers.Post([this] { RaiseFor(Trigger::kTimer); });
  }
}

std::string ClusterLevel::TryToRaise(std::uint64_t wanted) {
  const BlockingReplica replica{setup_.replica, setup_.scheduler, kReplyTimeout,
                                setup_.is_stopping};
  if (replica.CatchUp() != CommandStatus::kDone) {
    return kNoLeader;
  }
  const std::uint64_t before = setup_.replica.cluster_level();
  if (before >= wanted) {
    return "";
  }
  const Support support = AskMembers(wanted);
  if (support.level > before) {
    std::string row;
    PutVarint(row, before);
    const CommandReply reply = replica.Write(
        {.condition = {.kind = before == 0 ? Condition::Kind::kAbsent : Condition::Kind::kValue,
                       .key = kClusterLevelKey,
                       .value = before == 0 ? std::string_view() : row},
         .operations = EncodeClusterLevel(support.level)});
    if (reply.status != CommandStatus::kDone || setup_.replica.cluster_level() == before) {
      return kNoLeader;
    }
    LogNewFeatures(before, setup_.replica.cluster_level());
  }
  return setup_.replica.cluster_level() >= wanted ? ""
         : support.obstacle.empty()               ? kNoLeader
                                                  : support.obstacle;
}

ClusterLevel::Support ClusterLevel::AskMembers(std::uint64_t wanted) const {
  Support support;
  for (const MemberStatus& member : setup_.replica.Status().members) {
    if (member.id == setup_.replica.identity().node) {
      continue;
    }
    // Only a release with this level takes an announced place, which may still be empty.
    const std::uint64_t known = member.member.peer_urls.empty() ? 0 : kLevelOfPeerUrls;
    const Result<std::uint64_t> reported =
        known >= wanted ? Result<std::uint64_t>(known) : setup_.ask(member);
    if (const std::uint64_t level = reported ? *reported : known; level < support.level) {
      support = {.level = level,
                 .obstacle = "member " + std::to_string(member.id.value) +
                             (reported ? " runs an older release"
                                       : " is unreachable: " + reported.error().context)};
    }
    if (support.level <= setup_.replica.cluster_level()) {
      break;
    }
  }
  return support;
}

}  // namespace firn::server
