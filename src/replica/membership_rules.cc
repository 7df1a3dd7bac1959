// SPDX-License-Identifier: Apache-2.0
#include "replica/membership_rules.h"

#include <algorithm>

#include "replica/requests.h"

namespace firn {
namespace {

using CheckedChange = std::variant<MembershipChange, MembershipReply>;

MembershipReply Refuse(NodeId node, std::string reason) {
  return {.status = CommandStatus::kRefused, .node = node, .reason = std::move(reason)};
}

// Adding an existing member is a no-op for Raft, and the context carries its new addresses to every
// node.
MembershipChange Readdress(NodeId node, const Member& member, const Membership& membership) {
  const bool is_voter = membership.HasVoter(node);
  return {
      .steps = {{is_voter ? MembershipChange::Kind::kAddVoter : MembershipChange::Kind::kAddLearner,
                 node}},
      .context = Encode(member)};
}

CheckedChange CheckAdd(const MembershipRequest& request, const ClusterView& view) {
  const ReplicaState& state = view.state;
  for (const auto& [id, member] : state.members) {
    if (!request.member.directory.empty() && member.directory == request.member.directory) {
      if (request.node != NodeId{} && request.node != id) {
        return Refuse(id, "this data directory has joined as " + NodeLabel(id) + ", not as " +
                              NodeLabel(request.node));
      }
      if (!request.member.peer_address.empty() && request.member != member) {
        return Readdress(id, request.member, state.membership);
      }
      return MembershipReply{.status = CommandStatus::kDone, .node = id};
    }
  }
  if (request.member.directory.empty() || request.member.peer_address.empty()) {
    return Refuse(request.node, "a joining node needs a directory id and a peer address");
  }
  if (const NodeId occupant = MemberAt(state.members, request.member); occupant != NodeId{}) {
    return Refuse(occupant, NodeLabel(occupant) + " is the member at " +
                                request.member.peer_address +
                                ": remove it first, or join at another address");
  }
  const NodeId next{state.largest_node.value + 1};
  if (request.node != NodeId{} && request.node < next) {
    return Refuse(request.node, NodeLabel(request.node) +
                                    " was used before, and ids are never reused: " + "choose " +
                                    std::to_string(next.value) + " or above");
  }
  return MembershipChange{.steps = {{MembershipChange::Kind::kAddLearner,
                                     request.node == NodeId{} ? next : request.node}},
                          .context = Encode(request.member)};
}

// Returns 0 if all voters are up.
NodeId InactiveVoter(const ClusterView& view) {
  const auto silent = std::ranges::find_if(view.peers, [&](const PeerProgress& peer) {
    return !peer.is_learner && !peer.recently_active && peer.id != view.self;
  });
  return silent == view.peers.end() ? NodeId{} : silent->id;
}

// Both majorities decide until the change is complete, so the cluster tolerates as many failures
// throughout as before. The newcomer is up, so the new majority is up if the old one is.
CheckedChange CheckReplacement(NodeId node, NodeId old, const ClusterView& view) {
  const Membership& membership = view.state.membership;
  if (!membership.HasVoter(old)) {
    return Refuse(node,
                  NodeLabel(old) + " is not a voter, so " + NodeLabel(node) + " cannot replace it");
  }
  const std::string two_steps =
      "promote " + NodeLabel(node) + " and remove " + NodeLabel(old) + " separately";
  if (membership.IsSoleVoter(old)) {
    return Refuse(node, NodeLabel(old) + " is the only voter: " + two_steps);
  }
  if (view.cluster_level < kLevelOfJointChanges) {
    return Refuse(node,
                  "a member that is down or runs an older release may not support replacing a "
                  "voter in one step: start or upgrade it, or " +
                      two_steps);
  }
  if (old == view.self) {
    return MembershipReply{.status = CommandStatus::kNotLeader, .node = node};
  }
  return MembershipChange{
      .steps = {{MembershipChange::Kind::kAddVoter, node}, {MembershipChange::Kind::kRemove, old}},
      .transition = MembershipChange::Transition::kJoint};
}

CheckedChange CheckPromotion(const MembershipRequest& request, const ClusterView& view) {
  const NodeId node = request.node;
  if (view.state.membership.HasVoter(node)) {
    if (view.state.membership.HasMember(request.replaces)) {
      return Refuse(node, NodeLabel(node) + " is already a voter: remove " +
                              NodeLabel(request.replaces) + " instead");
    }
    return MembershipReply{.status = CommandStatus::kDone, .node = node};
  }
  if (!view.state.membership.HasMember(node)) {
    return Refuse(node, NodeLabel(node) + " is not a member");
  }
  // Raft counts a node as active as soon as it is added.
  const auto progress = std::ranges::find(view.peers, node, &PeerProgress::id);
  if (progress == view.peers.end() || !progress->recently_active || progress->match == LogIndex{}) {
    // Clients retry a replacement, which may have just made this node the leader.
    return MembershipReply{.status = request.replaces == NodeId{} ? CommandStatus::kRefused
                                                                  : CommandStatus::kOverloaded,
                           .node = node,
                           .reason = NodeLabel(node) + " is not responding; start it, then retry"};
  }
  if (progress->match.value + view.lag_max < view.commit.value) {
    return Refuse(node, NodeLabel(node) + " has entries up to " +
                            std::to_string(progress->match.value) + " of " +
                            std::to_string(view.commit.value) +
                            " and must catch up first; retry later");
  }
  if (request.replaces != NodeId{}) {
    return CheckReplacement(node, request.replaces, view);
  }
  if (const NodeId silent = InactiveVoter(view); silent != NodeId{}) {
    return Refuse(node, NodeLabel(silent) +
                            " is not responding, and another voter would increase the quorum: " +
                            "start it or remove it, then " + NodeLabel(node) + " can be promoted");
  }
  return MembershipChange{.steps = {{MembershipChange::Kind::kAddVoter, node}}};
}

CheckedChange CheckRemoval(const MembershipRequest& request, const ClusterView& view) {
  const NodeId node = request.node;
  const Membership& membership = view.state.membership;
  const bool is_voter = membership.HasVoter(node);
  if (!membership.HasMember(node)) {
    return Refuse(node, NodeLabel(node) + " is not a member");
  }
  if (is_voter && membership.voters.size() == 1) {
    return Refuse(node, NodeLabel(node) + " is the only voter and cannot be removed");
  }
  if (node == view.self) {
    return MembershipReply{.status = CommandStatus::kNotLeader, .node = node};
  }
  if (is_voter) {
    const auto is_left_and_active = [&](const PeerProgress& peer) {
      return peer.id != node && !peer.is_learner && (peer.recently_active || peer.id == view.self);
    };
    const auto active = std::ranges::count_if(view.peers, is_left_and_active);
    if (static_cast<std::size_t>(active) < (membership.voters.size() - 1) / 2 + 1) {
      return Refuse(node, "without " + NodeLabel(node) + " only " + std::to_string(active) +
                              " of " + std::to_string(membership.voters.size() - 1) +
                              " voters would be up, which is not a quorum; start the others first");
    }
  }
  return MembershipChange{.steps = {{MembershipChange::Kind::kRemove, node}}};
}

}  // namespace

NodeId MemberAt(const std::map<NodeId, Member>& members, const Member& newcomer) {
  const auto occupant = std::ranges::find_if(members, [&](const auto& entry) {
    return entry.second.peer_address == newcomer.peer_address &&
           entry.second.directory != newcomer.directory;
  });
  return occupant == members.end() ? NodeId{} : occupant->first;
}

CheckedChange CheckMembershipChange(const MembershipRequest& request, const ClusterView& view) {
  switch (request.kind) {
    case MembershipRequest::Kind::kAdd: return CheckAdd(request, view);
    case MembershipRequest::Kind::kPromote: return CheckPromotion(request, view);
    case MembershipRequest::Kind::kRemove: return CheckRemoval(request, view);
  }
  return Refuse(request.node, "unknown membership change");
}

}  // namespace firn
