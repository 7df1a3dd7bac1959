// SPDX-License-Identifier: Apache-2.0
#include "replica/membership_rules.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string_view>
#include <utility>

#include "limits/limit.h"
#include "replica/types/member_addresses.h"
#include "replica/types/requests.h"

namespace firn {
namespace {

using CheckedChange = std::variant<MembershipChange, MembershipReply>;

constexpr std::size_t kLearnersMax = 16;  // Stops a runaway script.

MembershipReply Refuse(NodeId node, std::string reason,
                       MembershipError error = MembershipError::kOther) {
  return {CommandStatus::kRefused, node, std::move(reason), error};
}

MembershipReply NotAMember(NodeId node) {
  return Refuse(node, NodeLabel(node) + " is not a member", MembershipError::kNotFound);
}

// A node that uses peer URLs leaves changing them to an administrator. Any other drops them when it
// moves.
Member WithAddresses(Member member, const Member& moved) {
  const bool keeps_urls = !member.peer_urls.empty() && !moved.peer_urls.empty();
  if (member.peer_address != moved.peer_address && !keeps_urls) {
    return {moved.directory, moved.peer_address, moved.client_address};
  }
  member.client_address = moved.client_address;
  return member;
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

// Right after a restore. The newcomer could never answer a leader that has no address.
std::optional<MembershipReply> DeferNewcomer(NodeId node, const ClusterView& view) {
  const auto self = view.state.members.find(view.self);
  if (self == view.state.members.end() || !self->second.peer_address.empty()) {
    return std::nullopt;
  }
  return MembershipReply{CommandStatus::kOverloaded, node,
                         "the leader has not published its addresses yet; retry"};
}

CheckedChange CheckAdd(const MembershipRequest& request, const ClusterView& view) {
  const ReplicaState& state = view.state;
  for (const auto& [id, member] : state.members) {
    if (!request.member.directory.empty() && member.directory == request.member.directory) {
      if (request.node != NodeId{} && request.node != id) {
        return Refuse(id, "this data directory has joined as " + NodeLabel(id) + ", not as " +
                              NodeLabel(request.node));
      }
      const Member moved = WithAddresses(member, request.member);
      if (!moved.peer_address.empty() && moved != member) {
        return Readdress(id, moved, state.membership);
      }
      return MembershipReply{.status = CommandStatus::kDone, .node = id};
    }
  }
  if (request.member.directory.empty() || request.member.peer_address.empty()) {
    return Refuse(request.node, "a joining node needs a directory id and a peer address");
  }
  const NodeId next{state.largest_node.value + 1};
  if (request.node != NodeId{} && request.node < next) {
    return Refuse(request.node, NodeLabel(request.node) +
                                    " was used before, and ids are never reused: " + "choose " +
                                    std::to_string(next.value) + " or above");
  }
  // The last refusal, because the caller may answer it by removing the occupant.
  if (const NodeId occupant = MemberAt(state.members, request.member); occupant != NodeId{}) {
    return Refuse(occupant,
                  NodeLabel(occupant) + " is the member at " + request.member.peer_address +
                      ": remove it first, or join at another address",
                  MembershipError::kUrlsInUse);
  }
  if (const auto deferral = DeferNewcomer(request.node, view)) {
    return *deferral;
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

// The voters with copies of their own, less those that borrow. They are a majority if it is
// positive.
std::ptrdiff_t SurplusOfCopies(const std::vector<NodeId>& voters,
                               const std::set<NodeId>& borrowers) {
  const auto borrows = [&](NodeId id) { return borrowers.contains(id); };
  return std::ssize(voters) - 2 * std::ranges::count_if(voters, borrows);
}

// Faults can leave too few copies. A change that makes it no worse is then still allowed.
std::optional<MembershipReply> RefuseLossOfCopies(NodeId added, NodeId removed,
                                                  const ClusterView& view) {
  const std::vector<NodeId>& before = view.state.membership.voters;
  std::vector<NodeId> after = before;
  std::erase(after, removed);
  if (added != NodeId{}) {
    after.push_back(added);
  }
  const std::ptrdiff_t surplus = SurplusOfCopies(after, view.borrowers);
  const auto borrower = std::ranges::find_first_of(after, view.borrowers);
  if (surplus > 0 || surplus >= SurplusOfCopies(before, view.borrowers) ||
      borrower == after.end()) {
    return std::nullopt;
  }
  return Refuse(added != NodeId{} ? added : removed,
                NodeLabel(*borrower) +
                    " still borrows tables from another member's archive, and a majority of the "
                    "voters must have copies of their own; retry once its archive's lag is 0",
                added != NodeId{} ? MembershipError::kNotCaughtUp : MembershipError::kUnhealthy);
}

// Both majorities decide until the change is complete, so the cluster tolerates as many failures
// throughout as before. The newcomer is up, so the new majority is up if the old one is.
CheckedChange CheckReplacement(NodeId node, NodeId old, const ClusterView& view) {
  const Membership& membership = view.state.membership;
  if (!membership.HasVoter(old)) {
    return Refuse(node,
                  NodeLabel(old) + " is not a voter, so " + NodeLabel(node) + " cannot replace it");
  }
  if (membership.IsSoleVoter(old)) {
    return Refuse(node, NodeLabel(old) + " is the only voter: promote " + NodeLabel(node) +
                            " and remove " + NodeLabel(old) + " separately");
  }
  if (old == view.self) {
    return MembershipReply{.status = CommandStatus::kNotLeader, .node = node};
  }
  return MembershipChange{
      .steps = {{MembershipChange::Kind::kAddVoter, node}, {MembershipChange::Kind::kRemove, old}},
      .transition = MembershipChange::Transition::kJoint};
}

// Returns "" if the learner has caught up.
std::string WhyNotCaughtUp(NodeId learner, const ClusterView& view) {
  const auto progress = std::ranges::find(view.peers, learner, &PeerProgress::id);
  if (progress == view.peers.end() || !progress->recently_active) {
    return NodeLabel(learner) + " is not responding; start it, then retry";
  }
  if (progress->state == ReplicationState::kSnapshot) {
    return NodeLabel(learner) + " is receiving a snapshot and must catch up first; retry later";
  }
  // Earlier releases do not report what they have applied.
  const LogIndex reached = progress->applied == LogIndex{}
                               ? progress->match
                               : std::min(progress->match, progress->applied);
  if (reached == LogIndex{} || reached < view.caught_up_at) {
    return NodeLabel(learner) + " has entries up to " + std::to_string(reached.value) + " of " +
           std::to_string(view.commit.value) + " and must catch up first; retry later";
  }
  return "";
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
    return NotAMember(node);
  }
  if (std::string reason = WhyNotCaughtUp(node, view); !reason.empty()) {
    // Clients retry a replacement, which may have just made this node the leader.
    const bool may_pass_soon = request.replaces != NodeId{} && view.is_term_new;
    return MembershipReply{may_pass_soon ? CommandStatus::kOverloaded : CommandStatus::kRefused,
                           node, std::move(reason), MembershipError::kNotCaughtUp};
  }
  if (const auto refusal = RefuseLossOfCopies(node, request.replaces, view)) {
    return *refusal;
  }
  if (request.replaces != NodeId{}) {
    return CheckReplacement(node, request.replaces, view);
  }
  // An announced place is taken only once, so lost disks cannot pile up voters through it.
  const auto record = view.state.members.find(node);
  const bool was_announced =
      record != view.state.members.end() && !record->second.peer_urls.empty();
  if (const NodeId silent = InactiveVoter(view); silent != NodeId{} && !was_announced) {
    return Refuse(node,
                  NodeLabel(silent) +
                      " is not responding, and another voter would increase the quorum: " +
                      "start it or remove it, then " + NodeLabel(node) + " can be promoted",
                  MembershipError::kUnhealthy);
  }
  return MembershipChange{.steps = {{MembershipChange::Kind::kAddVoter, node}}};
}

CheckedChange CheckRemoval(const MembershipRequest& request, const ClusterView& view) {
  const NodeId node = request.node;
  const Membership& membership = view.state.membership;
  const bool is_voter = membership.HasVoter(node);
  if (!membership.HasMember(node)) {
    return NotAMember(node);
  }
  if (is_voter && membership.voters.size() == 1) {
    return Refuse(node, NodeLabel(node) + " is the only voter and cannot be removed",
                  MembershipError::kLastVoter);
  }
  if (const auto refusal = RefuseLossOfCopies({}, node, view)) {
    return *refusal;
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
      return Refuse(node,
                    "without " + NodeLabel(node) + " only " + std::to_string(active) + " of " +
                        std::to_string(membership.voters.size() - 1) +
                        " voters would be up, which is not a quorum; start the others first",
                    MembershipError::kUnhealthy);
    }
  }
  return MembershipChange{.steps = {{MembershipChange::Kind::kRemove, node}}};
}

// Checks a change that gives `node` the record `member` at new peer URLs. If it already runs there,
// a started member with the same URL has yet to publish its own move.
CheckedChange CheckUrls(NodeId node, Member member, const std::string& urls,
                        const ClusterView& view, bool runs_there = false) {
  const std::vector<std::string> addresses = AddressesOfUrls(urls);
  if (addresses.empty()) {
    return Refuse(node, "peer URLs must be http(s)://host:port or unix(s)://path",
                  MembershipError::kBadUrls);
  }
  for (const auto& [id, other] : view.state.members) {
    if (id != node && IsAtAnyOf(other, urls) && (!runs_there || other.is_unstarted())) {
      return Refuse(id, NodeLabel(id) + " is the member at " + urls, MembershipError::kUrlsInUse);
    }
  }
  member.peer_urls = urls;
  member.peer_address = addresses.front();
  return Readdress(node, member, view.state.membership);
}

CheckedChange CheckAnnouncement(const Member& announced, const ClusterView& view) {
  if (const auto deferral = DeferNewcomer({}, view)) {
    return *deferral;
  }
  if (const NodeId silent = InactiveVoter(view); silent != NodeId{} && announced.wants_vote) {
    return Refuse(silent, NodeLabel(silent) + " is not responding: start it or remove it",
                  MembershipError::kUnhealthy);
  }
  if (view.state.membership.learners.size() >= kLearnersMax) {
    NoteLimitReached(Limit::kLearners);
    return Refuse({}, "too many learners: promote or remove one",
                  MembershipError::kTooManyLearners);
  }
  Member member;
  member.wants_vote = announced.wants_vote;
  return CheckUrls({view.state.largest_node.value + 1}, member, announced.peer_urls, view);
}

// The leader adds the directory if it sees the member at its new URLs.
CheckedChange CheckUpdate(const MembershipRequest& request, const ClusterView& view) {
  const auto known = view.state.members.find(request.node);
  if (known == view.state.members.end()) {
    return NotAMember(request.node);
  }
  return CheckUrls(request.node, known->second, request.member.peer_urls, view,
                   !request.member.directory.empty());
}

// A second directory under the same id could vote twice in a term (I-R8).
CheckedChange CheckStart(const MembershipRequest& request, const ClusterView& view) {
  const NodeId node = request.node;
  const std::string& directory = request.member.directory;
  const auto known = view.state.members.find(node);
  if (known == view.state.members.end() || directory.empty()) {
    return NotAMember(node);
  }
  for (const auto& [id, other] : view.state.members) {
    if (other.directory == directory) {
      return id == node ? MembershipReply{CommandStatus::kDone, node}
                        : Refuse(id, "this data directory has joined as " + NodeLabel(id));
    }
  }
  Member member = known->second;
  if (!member.is_unstarted()) {
    return Refuse(node, "the member at " + member.peer_address +
                            " has already been bootstrapped with another data directory: mount its "
                            "disk, or if the data is lost, remove the member and add it again");
  }
  member.directory = directory;
  member.client_address = request.member.client_address;
  return Readdress(node, member, view.state.membership);
}

}  // namespace

bool IsNeededForQuorum(NodeId member, const VoterCopies& copies) {
  const auto helpers = std::ranges::count_if(
      copies.voters, [&](NodeId id) { return id != member && copies.helps_to_commit(id); });
  return std::ranges::count(copies.voters, member) > 0 && 2 * helpers <= std::ssize(copies.voters);
}

bool MustWaitToBorrow(NodeId member, const VoterCopies& copies) {
  std::set<NodeId> borrowers = copies.borrowers;
  const bool gives_up_copy =
      borrowers.insert(member).second && std::ranges::count(copies.voters, member) > 0;
  return gives_up_copy && SurplusOfCopies(copies.voters, borrowers) <= 0 &&
         !IsNeededForQuorum(member, copies);
}

CheckedChange CheckMembershipChange(const MembershipRequest& request, const ClusterView& view) {
  switch (request.kind) {
    case MembershipRequest::Kind::kAdd: return CheckAdd(request, view);
    case MembershipRequest::Kind::kPromote: return CheckPromotion(request, view);
    case MembershipRequest::Kind::kRemove: return CheckRemoval(request, view);
    case MembershipRequest::Kind::kAnnounce: return CheckAnnouncement(request.member, view);
    case MembershipRequest::Kind::kStart: return CheckStart(request, view);
    case MembershipRequest::Kind::kUpdate: return CheckUpdate(request, view);
  }
  return Refuse(request.node, "unknown membership change");
}

}  // namespace firn
