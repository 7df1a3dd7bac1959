// SPDX-License-Identifier: Apache-2.0
#include "server/member/cluster_level.h"

#include <utility>

#include "net/log.h"
#include "server/member/blocking_replica.h"

namespace firn::server {

namespace {

constexpr std::chrono::seconds kRetryDelay{5};
// Timeout for the leader's reply: about two elections.
constexpr std::chrono::seconds kReplyTimeout{3};
constexpr const char* kNoLeader = "timed out waiting for a leader";

}  // namespace

bool ClusterLevel::RaiseFor(Trigger trigger) {
  if (is_raised()) {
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
  const std::string obstacle = TryToRaise();
  bool has_changed = false;
  {
    MutexLock lock(mutex_);
    is_busy_ = false;
    retry_at_[trigger] = obstacle.empty() ? clock.Now() : clock.Now() + kRetryDelay;
    has_changed = std::exchange(obstacle_, obstacle) != obstacle;
  }
  if (obstacle.empty()) {
    Log(LogLevel::kInfo, "every member supports writes that carry their users, and large deletes");
  } else if (has_changed) {
    Log(LogLevel::kInfo,
        "cannot raise the cluster level: writes do not record their user, and large deletes are "
        "rejected",
        {{"why", obstacle},
         {"advice", "upgrade every member, and start or remove those that are down"}});
  }
  return obstacle.empty();
}

void ClusterLevel::MaybeRaiseInBackground() {
  if (is_raised()) {
    return;
  }
  const EtcdNow now = setup_.replica.etcd();
  if ((setup_.serves_etcd || now.state != etcd::StoreState{}) &&
      now.leader == setup_.replica.identity().node) {
    setup_.workers.Post([this] { RaiseFor(Trigger::kTimer); });
  }
}

std::string ClusterLevel::TryToRaise() {
  const BlockingReplica replica{setup_.replica, setup_.scheduler, kReplyTimeout,
                                setup_.is_stopping};
  if (replica.CatchUp() != CommandStatus::kDone) {
    return kNoLeader;
  }
  if (is_raised()) {
    return "";
  }
  if (std::string member = FindBlockingMember(); !member.empty()) {
    return member;
  }
  const CommandReply reply =
      replica.Write({.condition = {.kind = Condition::Kind::kAbsent, .key = kClusterLevelKey},
                     .operations = EncodeClusterLevel(kClusterLevel)});
  return reply.status == CommandStatus::kDone && is_raised() ? "" : kNoLeader;
}

std::string ClusterLevel::FindBlockingMember() const {
  for (const MemberStatus& member : setup_.replica.Status().members) {
    // Only a release with this level takes an announced place.
    static_assert(kClusterLevel == kLevelOfPeerUrls);
    if (member.id == setup_.replica.identity().node || !member.member.peer_urls.empty()) {
      continue;
    }
    const Result<std::uint64_t> supported = setup_.ask(member);
    if (!supported || *supported < kClusterLevel) {
      return "member " + std::to_string(member.id.value) +
             (supported ? " runs an older release"
                        : " is unreachable: " + supported.error().context);
    }
  }
  return "";
}

}  // namespace firn::server
