// SPDX-License-Identifier: Apache-2.0
//
// Whether a node may come to the addresses that it names: two nodes are never taken for one, nor
// one for two. What the leader sees of its peers decides; what only the membership can tell stands
// in replica/membership_rules.h.
#pragma once

#include <optional>

#include "server/services/refusal.h"
#include "server/services/service_context.h"

namespace firn::server {

struct AddressConflict {
  std::optional<RpcError> refusal;  // May pass, so that the node asks again.
  NodeId lost;  // The member that was at the address and is silent, to be removed first; 0: none.
};

// Of anything but an addition, and on a node that does not lead: nothing stands in the way.
AddressConflict FindAddressConflict(const MembershipRequest& request, const ServiceContext& node);

// The same, of what is known of the members.
AddressConflict FindAddressConflict(const Member& newcomer,
                                    const std::vector<MemberStatus>& members,
                                    const std::function<PeerReach(NodeId)>& reach_of);

}  // namespace firn::server
