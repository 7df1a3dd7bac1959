// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/change_decider.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "cluster/member/status_queries.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

constexpr std::chrono::seconds kHandOverMax{3};  // Less than a caller waits.

// A node outside the cluster may only take the place that its certificate names. Members check
// their clients' permissions themselves, as they do for forwarded writes.
std::optional<MembershipReply> CheckCaller(const PeerCaller& caller,
                                           const MembershipRequest& change,
                                           const ReplicaStatus& status) {
  using enum MembershipRequest::Kind;
  const MemberStatus* known = FindMember(status, caller.identity.node);
  const std::string label = NodeLabel(caller.identity.node);
  if (known == nullptr) {
    return MembershipReply{
        CommandStatus::kRefused, {}, label + " is not a member", MembershipError::kNotFound};
  }
  if (!caller.is_certified.has_value()) {
    return MembershipReply{CommandStatus::kOverloaded, {}, label + " has just been added; retry"};
  }
  const std::string directory = FormatId(caller.identity.directory);
  const bool is_itself = change.node == known->id && change.member.directory == directory;
  const bool is_allowed = change.kind == kStart ? is_itself
                                                : known->member.directory == directory &&
                                                      (change.kind != kAdd || is_itself);
  if (is_allowed && *caller.is_certified) {
    return std::nullopt;
  }
  return MembershipReply{
      CommandStatus::kRefused,
      {},
      "permission denied: this requires the peer certificate and the data directory of " + label +
          " at " + known->member.peer_address};
}

// A removed node may be switched off after this answer. The replica never accepts a start without a
// directory, but it says "not a member" only once the change in progress is complete.
void ConfirmAbsence(MachineContext& context, NodeId node, const OnChange& done) {
  const MembershipRequest start{MembershipRequest::Kind::kStart, node, {}};
  context.Await<MembershipReply>(action::Propose{start}, done);
}

// The reply then redirects the caller to the successor.
void AwaitSuccessor(MachineContext& context, std::chrono::nanoseconds limit, const OnChange& done) {
  if (context.seen.now >= limit ||
      (context.knows_leader() && context.seen.status.raft.leader != context.self().node)) {
    return done({CommandStatus::kNotLeader});
  }
  context.After(kStatusInterval, [&context, limit, done] { AwaitSuccessor(context, limit, done); });
}

// The replica hands over by itself if it is asked to remove this node.
void ProposeChange(MachineContext& context, const MembershipRequest& change, const OnChange& done) {
  const NodeId removed =
      change.kind == MembershipRequest::Kind::kRemove ? change.node : change.replaces;
  context.Await<MembershipReply>(
      action::Propose{change}, [&context, removed, done](const MembershipReply& reply) {
        const bool hands_over =
            reply.status == CommandStatus::kNotLeader && removed == context.self().node;
        hands_over ? AwaitSuccessor(context, context.seen.now + kHandOverMax, done) : done(reply);
      });
}

MembershipReply Conflict(const std::string& reason) {
  return {CommandStatus::kOverloaded, {}, reason, MembershipError::kUrlsInUse};
}

PeerReach ReachOf(MachineContext& context, NodeId member) {
  return member == context.self().node ? PeerReach{true, context.settings.advertised.peer, ""}
                                       : context.seen.reach[member];
}

bool IsSeenAt(const PeerReach& reach, const std::string& address) {
  return reach.address == address || (reach.has_incoming && reach.advertised == address);
}

void ReplaceOccupant(MachineContext& context, NodeId occupant, const MembershipRequest& change,
                     const OnChange& done) {
  context.Log(net::LogLevel::kWarning, "replacing a member that lost its disk",
              {{"member", std::to_string(occupant.value)}, {"peers", change.member.peer_address}});
  const auto add = [&context, change, done](const MembershipReply& removal) {
    if (removal.status == CommandStatus::kDone) {
      return ProposeChange(context, change, done);
    }
    // A refused removal may succeed later.
    done(removal.status == CommandStatus::kRefused ? Conflict(removal.reason) : removal);
  };
  ProposeChange(context, {MembershipRequest::Kind::kRemove, occupant, {}}, add);
}

// Two nodes must never be mistaken for one, or one for two.
void AddAtAddress(MachineContext& context, const MembershipRequest& change, const OnChange& done) {
  const Member& newcomer = change.member;
  std::map<NodeId, Member> members;
  bool is_move = false;
  for (const MemberStatus& each : context.seen.status.members) {
    members[each.id] = each.member;
    is_move = is_move || each.member.directory == newcomer.directory;
    const PeerReach reach = ReachOf(context, each.id);
    if (each.member.directory == newcomer.directory && reach.has_incoming &&
        reach.advertised != newcomer.peer_address) {
      return done(Conflict(NodeLabel(each.id) + " is at " + reach.advertised + ", not at " +
                           newcomer.peer_address +
                           ": two nodes have a copy of the same directory, stop one"));
    }
  }
  const NodeId occupant = MemberAt(members, newcomer);
  if (occupant == NodeId{}) {
    return ProposeChange(context, change, done);
  }
  // Restarted containers may get each other's addresses. That is no sign of a lost disk.
  const PeerReach other = ReachOf(context, occupant);
  if (is_move && !IsSeenAt(other, newcomer.peer_address)) {
    return ProposeChange(context, change, done);
  }
  if (other.is_connected()) {
    return done(Conflict(NodeLabel(occupant) + " is at " + newcomer.peer_address +
                         " and is still running: give the new node a different address"));
  }
  // No member makes way for a node that is refused anyway, such as one that was removed.
  ProposeChange(context, change, [&context, change, occupant, done](const MembershipReply& reply) {
    const bool is_in_the_way = reply.error == MembershipError::kUrlsInUse && reply.node == occupant;
    is_in_the_way ? ReplaceOccupant(context, occupant, change, done) : done(reply);
  });
}

// Two members that have swapped their URLs would each wait for the other to give one up.
void UpdateUrls(MachineContext& context, MembershipRequest change, const OnChange& done) {
  const std::vector<std::string> addresses = AddressesOfUrls(change.member.peer_urls);
  const auto is_there = [&](const MemberStatus& each) {
    const PeerReach reach = ReachOf(context, each.id);
    return std::ranges::any_of(addresses, [&](const auto& at) { return IsSeenAt(reach, at); });
  };
  const MemberStatus* moved = FindMember(context.seen.status, change.node);
  const auto may_be_there = [&](const MemberStatus& each) {
    return is_there(each) || (IsAtAnyOf(each.member, change.member.peer_urls) &&
                              !ReachOf(context, each.id).is_connected());
  };
  const bool is_alone_there = moved != nullptr && is_there(*moved) &&
                              std::ranges::count_if(context.seen.status.members, may_be_there) == 1;
  change.member.directory = is_alone_there ? moved->member.directory : "";
  ProposeChange(context, change, done);
}

}  // namespace

// The read keeps a new or deposed leader from deciding by an outdated member list.
void DecideChange(MachineContext& context, const MembershipRequest& change,
                  const std::optional<PeerCaller>& caller, const OnChange& done) {
  if (context.seen.status.raft.role != RaftRole::kLeader ||
      (caller && caller->identity.cluster != context.self().cluster)) {
    return done({CommandStatus::kNotLeader});
  }
  const auto decide = [&context, change, caller, done](CommandStatus read) {
    if (read != CommandStatus::kDone) {
      return done({CommandStatus::kNotLeader});
    }
    if (const auto refusal =
            caller ? CheckCaller(*caller, change, context.seen.status) : std::nullopt) {
      return refusal->error == MembershipError::kNotFound
                 ? ConfirmAbsence(context, caller->identity.node, done)
                 : done(*refusal);
    }
    if (change.kind == MembershipRequest::Kind::kUpdate) {
      return UpdateUrls(context, change, done);
    }
    // Only an administrator replaces members for a node that uses peer URLs.
    const bool takes_address =
        change.kind == MembershipRequest::Kind::kAdd && change.member.peer_urls.empty() && !caller;
    takes_address ? AddAtAddress(context, change, done) : ProposeChange(context, change, done);
  };
  context.Await<CommandStatus>(action::ReadBarrier{}, decide);
}

}  // namespace firn::cluster
