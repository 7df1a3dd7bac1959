// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/member_finder.h"

#include <algorithm>
#include <chrono>

#include "cluster/member/status_queries.h"
#include "cluster/membership/initial_cluster.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

// --initial-cluster is often outdated, and then lists addresses at which no node ever responds.
constexpr int kQuickSearchRounds = 25;
constexpr std::chrono::milliseconds kSlowSearchInterval{1'000};

}  // namespace

std::vector<Call> ProbesOfListedNodes(const MachineContext& context) {
  const MembershipSettings& settings = context.settings;
  std::vector<Call> probes;
  for (const std::string& address : context.JoinList()) {
    if (address != settings.advertised.client) {
      probes.push_back({Port::kClient, {address}});
    }
  }
  const std::string initial = settings.uses_peer_urls ? settings.initial_cluster : "";
  for (const Member& listed : ParseInitialCluster(initial).value_or(std::vector<Member>())) {
    const auto is_there = [&listed](const MemberStatus& each) {
      return each.member.name == listed.name && IsAtAnyOf(each.member, listed.peer_urls);
    };
    if (listed.name != settings.name &&
        std::ranges::none_of(context.seen.status.members, is_there)) {
      probes.push_back({Port::kPeer, {listed.peer_address}});
    }
  }
  return probes;
}

void MemberFinder::Search() {
  std::vector<Call> probes = ProbesOfListedNodes(context_);
  const bool is_settled = context_.knows_leader() && context_.own() != nullptr;
  if (probes.empty() || context_.has_ended() || (rounds_ > 0 && is_settled)) {
    return;
  }
  for (const auto& [leader, call] : unlisted_leaders_) {
    if (std::ranges::count(probes, call.addresses, &Call::addresses) == 0) {
      probes.push_back(call);
    }
  }
  unlisted_leaders_.clear();
  const auto note = [this, probes](std::size_t probe, const Result<PeerReply>& reply) {
    if (reply && reply->cluster != 0) {
      NoteReply(probes[probe], *reply);
    }
    return true;
  };
  const auto repeat = [this] {
    rounds_ = std::min(rounds_ + 1, kQuickSearchRounds);
    context_.After(rounds_ < kQuickSearchRounds ? kRetryInterval : kSlowSearchInterval,
                   [this] { Search(); });
  };
  context_.CallInTurn({probes, note, repeat});
}

// A node with data stays in its cluster regardless of --join.
void MemberFinder::NoteReply(const Call& probe, const PeerReply& reply) {
  const std::string& address = probe.addresses.front();
  if (reply.cluster == context_.self().cluster) {
    NoteMember(probe, reply);
  } else if (probe.port == Port::kClient && in_other_clusters_.insert(address).second) {
    context_.Log(
        net::LogLevel::kWarning, "--join lists a node in another cluster",
        {{"address", address},
         {"advice",
          "find out which cluster has the right data; if it is that one, stop this node, empty " +
              context_.settings.data + " and start it again"}});
  }
}

// A node that this one does not list may have been removed, unless it leads. A cluster's only
// member has no peer to find: it is an old copy if others answer.
void MemberFinder::NoteMember(const Call& probe, const PeerReply& view) {
  const ReplicaStatus& status = context_.seen.status;
  if (status.members.size() == 1 && context_.is_sole_voter()) {
    return;
  }
  const bool is_peer_port = probe.port == Port::kPeer;
  const std::string& address = is_peer_port ? probe.addresses.front() : view.peer_address;
  const bool is_needed = status.members.empty() || view.leader == view.node ||
                         FindMember(status, view.node) != nullptr;
  if (is_needed && view.node != context_.self().node && !address.empty()) {
    context_.Emit(action::Suggest{view.node, address});
  }
  if (view.leader != view.node && view.members.contains(view.leader) &&
      FindMember(status, view.leader) == nullptr) {
    const Member& leader = view.members.at(view.leader);
    unlisted_leaders_[view.leader] =
        Call{probe.port, {is_peer_port ? leader.peer_address : leader.client_address}};
  }
}

}  // namespace firn::cluster
