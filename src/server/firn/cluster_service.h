// SPDX-License-Identifier: Apache-2.0
//
// ClusterService (proto/firn/v1/cluster.proto) reports and changes membership and leadership. Also
// declares the authority and address checks for membership changes.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "firn/v1/cluster.pb.h"
#include "replica/replica.h"
#include "rpc/server_call.h"
#include "server/access/node_keys.h"
#include "server/member/rpc_error.h"
#include "server/service/service_context.h"

namespace firn::server {

// --- Cluster service.

// Status fields that the replica does not know.
struct NodeFacts {
  std::string version{};
  std::string durability{};
  std::chrono::nanoseconds started{0};  // As read from the node's clock.
};

// `node` outlives the service.
void AddClusterService(MethodMap& methods, const ServiceContext& node, const NodeFacts& facts);

// --- Member authority.
//
// Without an administrator, a node may only change its own membership: join, move, request
// promotion, or replace its former self after losing its disk.

// Returns nullopt if the change is allowed. `members` is the leader's view.
std::optional<RpcError> CheckAuthority(const MembershipRequest& request, const NodeProof& proof,
                                       const std::vector<MemberStatus>& members);

// --- Address conflict.
//
// Checks whether a node may use the addresses it requests, so two nodes are never mistaken for one,
// or one for two. Relies on the leader's peer connections; checks that only need the membership are
// in replica/membership_rules.h.

struct AddressConflict {
  std::optional<RpcError> refusal;  // May be transient, so the node retries.
  NodeId lost;  // An unreachable member at that address, to remove first; 0 if none.
};

AddressConflict FindAddressConflict(const Member& newcomer,
                                    const std::vector<MemberStatus>& members,
                                    const std::function<PeerReach(NodeId)>& reach_of);

}  // namespace firn::server
