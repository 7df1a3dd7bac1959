// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/place_registrar.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "cluster/membership/initial_cluster.h"
#include "cluster/membership/member_finder.h"

namespace firn::cluster {

void PlaceRegistrar::Register() {
  const MemberStatus* own = context_.own();
  if (!context_.stored.has_origin || is_settled_ || context_.has_ended() ||
      (own != nullptr && !own->member.is_unstarted())) {
    return;
  }
  const std::vector<Call> probes = Probes();
  const auto note = [this, probes](std::size_t probe, const Result<PeerReply>& reply) {
    if (reply && reply->cluster == context_.self().cluster) {
      NoteView(probes[probe], *reply);
    }
    return !is_settled_ && !leader_;
  };
  context_.CallInTurn({probes, note, [this] { AskLeader(); }});
}

// JOIN has the members of etcd's files, which the settings may lack.
std::vector<Call> PlaceRegistrar::Probes() const {
  std::vector<Call> probes = ProbesOfListedNodes(context_);
  auto members =
      ParseInitialCluster(context_.stored.join->join_list).value_or(std::vector<Member>());
  for (const MemberStatus& each : context_.seen.status.members) {
    members.push_back(each.member);
  }
  for (const Member& member : members) {
    if (std::ranges::count(probes, PeerAddressesOf(member), &Call::addresses) == 0) {
      probes.push_back({Port::kPeer, PeerAddressesOf(member)});
    }
  }
  return probes;
}

void PlaceRegistrar::NoteView(const Call& probe, const PeerReply& view) {
  const Identity& self = context_.self();
  const auto place = view.members.find(self.node);
  if (place != view.members.end() && place->second.directory == FormatId(self.directory)) {
    is_settled_ = true;
  } else if (view.leader == view.node) {
    leader_ = probe;
  } else if (view.leader == self.node) {
    leader_ = Call{Port::kPeer, {context_.settings.advertised.peer}};
  } else if (view.members.contains(view.leader)) {
    leader_ = Call{Port::kPeer, PeerAddressesOf(view.members.at(view.leader)), view.leader};
  }
}

void PlaceRegistrar::AskLeader() {
  const NextStep again = [this] { Register(); };
  std::optional<Call> call = std::exchange(leader_, std::nullopt);
  if (!call) {
    return context_.After(kRetryInterval, again);
  }
  const Identity& self = context_.self();
  call->request = {self, MembershipRequest{MembershipRequest::Kind::kStart, self.node,
                                           context_.stored.join->member()}};
  context_.Await<Result<PeerReply>>(*call, [this, again](const Result<PeerReply>& reply) {
    // RemovalDetector handles a node that is no longer a member.
    if (reply && reply->change.status == CommandStatus::kRefused &&
        reply->change.error != MembershipError::kNotFound) {
      return context_.Fail({ErrorCode::kInvalidArgument, reply->change.reason});
    }
    context_.LogRetry(net::LogLevel::kInfo, reply ? reply->change.reason : reply.error().context);
    context_.After(kRetryInterval, again);
  });
}

}  // namespace firn::cluster
