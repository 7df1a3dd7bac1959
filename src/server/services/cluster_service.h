// SPDX-License-Identifier: Apache-2.0
//
// ClusterService (proto/firn/v1/cluster.proto): who takes part, who leads, and changing both.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "firn/v1/cluster.pb.h"
#include "replica/replica.h"
#include "rpc/server_call.h"
#include "server/services/node_key.h"
#include "server/services/rpc_error.h"
#include "server/services/service_context.h"

namespace firn::server {

// --- Cluster service.

// What a status tells that the replica does not know.
struct NodeFacts {
  std::string version{};
  std::string durability{};
  const Clock& clock;
  std::chrono::nanoseconds started{0};  // On the clock.
};

// `node` outlives the service.
void AddClusterService(MethodMap& methods, const ServiceContext& node, const NodeFacts& facts);

void Describe(const ReplicaStatus& status, const Identity& identity,
              v1::GetStatusResponse& response);

// --- Member authority.
//
// What a node may change of the membership by its own proof, without an administrator: itself. It
// joins, moves, asks for its vote, and takes the place of a member whose disk was its own.

// Nothing: it may. `members` as the leader knows them.
std::optional<RpcError> CheckAuthority(const MembershipRequest& request, const NodeProof& proof,
                                       const std::vector<MemberStatus>& members);

// --- Address conflict.
//
// Whether a node may come to the addresses that it names: two nodes are never taken for one, nor
// one for two. What the leader sees of its peers decides; what only the membership can tell stands
// in replica/membership_rules.h.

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
