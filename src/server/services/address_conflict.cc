// SPDX-License-Identifier: Apache-2.0
#include "server/services/address_conflict.h"

#include <map>

#include "replica/membership_rules.h"
#include "replica/requests.h"

namespace firn::server {
namespace {

constexpr std::uint64_t kRetryMs = 1'000;

}  // namespace

AddressConflict FindAddressConflict(const Member& newcomer,
                                    const std::vector<MemberStatus>& members,
                                    const std::function<PeerReach(NodeId)>& reach_of) {
  std::map<NodeId, Member> known;
  for (const MemberStatus& member : members) {
    known[member.id] = member.member;
    const PeerReach reach = reach_of(member.id);
    if (member.member.directory == newcomer.directory && reach.is_heard &&
        reach.advertised != newcomer.peer_address) {
      return {.refusal = Overloaded(NodeLabel(member.id) + " is at " + reach.advertised +
                                        ", not at " + newcomer.peer_address +
                                        ": two nodes have a copy of the same directory, stop one",
                                    kRetryMs),
              .lost = {}};
    }
  }
  const NodeId occupant = MemberAt(known, newcomer);
  if (occupant == NodeId{}) {
    return {};
  }
  if (reach_of(occupant).is_there()) {
    return {.refusal = Overloaded(NodeLabel(occupant) + " is at " + newcomer.peer_address +
                                      " and answers: give the newcomer an address of its own",
                                  kRetryMs),
            .lost = {}};
  }
  return {.refusal = {}, .lost = occupant};
}

AddressConflict FindAddressConflict(const MembershipRequest& request, const ServiceContext& node) {
  const ReplicaStatus status = node.replica.Status();
  if (request.kind != MembershipRequest::Kind::kAdd || status.raft.role != RaftRole::kLeader) {
    return {};
  }
  return FindAddressConflict(request.member, status.members, [&node](NodeId id) {
    return id == node.id()
               ? PeerReach{.is_heard = true, .advertised = node.peer_address, .address = {}}
               : node.peers.ReachOf(id);
  });
}

}  // namespace firn::server
