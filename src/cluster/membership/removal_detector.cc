// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/removal_detector.h"

#include <string>
#include <utility>

#include "cluster/member/status_queries.h"
#include "cluster/membership/initial_cluster.h"
#include "cluster/membership/member_finder.h"
#include "cluster/takeover/member_folder.h"

namespace firn::cluster {

namespace {

constexpr std::chrono::seconds kQuietMax{3};  // Longer than an election.

}  // namespace

void RemovalDetector::Start() {
  quiet_since_ = context_.seen.now;
  context_.After(kRetryInterval, [this] { Check(); });
}

void RemovalDetector::Check() {
  const ReplicaStatus& status = context_.seen.status;
  if (is_finished()) {
    return;
  }
  if (is_removed_ || (context_.own() == nullptr && !status.members.empty())) {
    NoteRemoval();
  } else if (std::exchange(applied_, status.applied) != status.applied ||
             (context_.knows_leader() && IsVoter(status, context_.self().node))) {
    return Start();
  } else if (context_.seen.now < quiet_since_ + kQuietMax) {
    return context_.After(kRetryInterval, [this] { Check(); });
  }
  const auto note = [this](std::size_t, const Result<PeerReply>& view) {
    return !view || view->cluster != context_.self().cluster || view->members.empty() ||
           NoteView(*view);
  };
  context_.CallInTurn({Probes(), note, [this] { Start(); }});
}

std::vector<Call> RemovalDetector::Probes() const {
  const ReplicaStatus& status = context_.seen.status;
  std::vector<Call> probes = ProbesOfListedNodes(context_);
  for (const MemberStatus& each : status.members) {
    if (each.id != context_.self().node) {
      probes.insert(each.id == status.raft.leader ? probes.begin() : probes.end(),
                    ProbeOf(each, context_.settings.uses_peer_urls));
    }
  }
  // The members may have come from DNS or from etcd's files.
  if (const auto& join = context_.stored.join; join && status.members.empty()) {
    for (const Member& each :
         ParseInitialCluster(join->join_list).value_or(std::vector<Member>())) {
      probes.push_back({Port::kPeer, PeerAddressesOf(each)});
    }
  }
  return probes;
}

// A member that has applied at least as much as this node, and does not list it, has applied its
// removal. A node without data cannot tell that from a member that has not applied its addition.
bool RemovalDetector::NoteView(const PeerReply& view) {
  if (view.members.contains(context_.self().node)) {
    return is_removed_ || view.leader != view.node;
  }
  if (context_.own() != nullptr && view.applied >= context_.seen.status.applied) {
    NoteRemoval();
  }
  if ((is_removed_ || context_.own() == nullptr) && view.members.contains(view.leader)) {
    AskLeader(view.leader, view.members.at(view.leader));
  }
  return !is_finished();
}

// A member that takes its own place again changes nothing.
void RemovalDetector::AskLeader(NodeId id, const Member& leader) {
  if (!asked_leaders_.insert(id).second) {
    return;
  }
  const Identity& self = context_.self();
  const MembershipRequest start{
      MembershipRequest::Kind::kStart, self.node, {FormatId(self.directory), "", ""}};
  const auto note = [this, id](const Result<PeerReply>& reply) {
    asked_leaders_.erase(id);
    if (reply && reply->change.error == MembershipError::kNotFound && !is_finished()) {
      Release();
    }
  };
  context_.Await<Result<PeerReply>>(Call{Port::kPeer, PeerAddressesOf(leader), id, {self, start}},
                                    note);
}

// A node that has not finished joining has no clients to turn away.
void RemovalDetector::NoteRemoval() {
  is_removed_ = true;
  if (context_.progress.phase != Phase::kCatchingUp && !context_.has_ended()) {
    context_.Enter(Phase::kRemoved);
    context_.Log(net::LogLevel::kError, "this node was removed from its cluster",
                 {{"advice",
                   "keep it running until the command that removed it has succeeded, or it logs "
                   "that it is no longer needed"}});
  }
}

void RemovalDetector::Release() {
  const std::string advice =
      "delete " + FolderToDiscard(context_.settings.data) +
      (context_.settings.uses_peer_urls ? " and add the member again"
                                        : " and restart with --join and --bootstrap majority");
  if (context_.progress.phase == Phase::kCatchingUp) {
    return context_.Fail(
        {ErrorCode::kInvalidArgument, "this member was removed from its cluster: " + advice});
  }
  NoteRemoval();
  context_.Log(net::LogLevel::kWarning, "this node is no longer needed",
               {{"advice", advice + " to rejoin"}});
  context_.progress.is_released = true;
  context_.Emit(context_.progress);
}

bool RemovalDetector::is_finished() const {
  return context_.progress.is_released || context_.progress.phase == Phase::kFailed;
}

}  // namespace firn::cluster
