// SPDX-License-Identifier: Apache-2.0
//
// Clients by which a node asks the cluster for changes of members, and how it proves there that it
// may: by its certificate or a token of root while it is a newcomer, by its own key once it is a
// member (server/services/node_key.h).
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "replica/replica.h"
#include "server/cluster_client.h"
#include "server/config.h"
#include "server/services/node_key.h"

namespace firn::server {

struct ClientRequest {
  std::vector<std::string> endpoints;
  std::function<bool()> is_stopping{};  // As in ClusterClient::Setup.
};

// A token goes to these endpoints alone.
Result<std::unique_ptr<ClusterClient>> MakeNewcomerClient(
    const Config& config, const std::shared_ptr<Scheduler>& scheduler, ClientRequest request);

// All of it outlives the clients.
struct MemberContext {
  const Config& config;
  std::shared_ptr<Scheduler> scheduler;
  const Replica& replica;
  const NodeProofs& proofs;
};
Result<std::unique_ptr<ClusterClient>> MakeMemberClient(const MemberContext& member,
                                                        ClientRequest request,
                                                        ProofFor purpose = ProofFor::kItself);

// Has the leader carry out what an administrator has asked of this member. Blocks for some seconds
// at most. kClosed: no leader has answered in time.
Result<void> ChangeAtLeader(const MemberContext& member, const MembershipRequest& request,
                            std::function<bool()> is_stopping);

}  // namespace firn::server
