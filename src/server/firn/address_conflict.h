// SPDX-License-Identifier: Apache-2.0
//
// Checks whether a node may use the addresses it requests, so two nodes are never mistaken for one,
// or one for two. Relies on the leader's peer connections; checks that only need the membership are
// in replica/membership_rules.h.
#pragma once

#include <optional>
#include <vector>

#include "peer/peer_transport.h"
#include "replica/replica.h"
#include "server/member/rpc_error.h"

namespace firn::server {

struct AddressConflict {
  std::optional<RpcError> refusal;  // May be transient, so the node retries.
  NodeId lost;  // An unreachable member at that address, to remove first; 0 if none.
};

AddressConflict FindAddressConflict(const Member& newcomer,
                                    const std::vector<MemberStatus>& members,
                                    const std::function<PeerReach(NodeId)>& reach_of);

}  // namespace firn::server
