// SPDX-License-Identifier: Apache-2.0

#include "server/firn/address_conflict.h"

#include <map>

#include "replica/types/member_addresses.h"

namespace firn::server {
namespace {

constexpr std::uint64_t kConflictRetryMs = 1'000;

}  // namespace

AddressConflict FindAddressConflict(const Member& newcomer,
                                    const std::vector<MemberStatus>& members,
                                    const std::function<PeerReach(NodeId)>& reach_of) {
  std::map<NodeId, Member> known;
  for (const MemberStatus& member : members) {
    known[member.id] = member.member;
    const PeerReach reach = reach_of(member.id);
    if (member.member.directory == newcomer.directory && reach.has_incoming &&
        reach.advertised != newcomer.peer_address) {
      return {.refusal = Overloaded(NodeLabel(member.id) + " is at " + reach.advertised +
                                        ", not at " + newcomer.peer_address +
                                        ": two nodes have a copy of the same directory, stop one",
                                    kConflictRetryMs),
              .lost = {}};
    }
  }
  const NodeId occupant = MemberAt(known, newcomer);
  if (occupant == NodeId{}) {
    return {};
  }
  if (reach_of(occupant).is_connected()) {
    return {
        .refusal = Overloaded(NodeLabel(occupant) + " is at " + newcomer.peer_address +
                                  " and is still running: give the new node a different address",
                              kConflictRetryMs),
        .lost = {}};
  }
  return {.refusal = {}, .lost = occupant};
}

}  // namespace firn::server
