// SPDX-License-Identifier: Apache-2.0
//
// Bootstraps a data directory: reuses its identity, founds a new cluster, or joins an existing one.
// Afterwards IDENTITY binds the directory to one node permanently. To tell a new cluster from a
// lost disk, it probes --join or --initial-cluster (founding_rules.h) and listens for former peers.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "firn/result.h"
#include "replica/identity.h"
#include "replica/node_directory.h"
#include "replica/peer/peer_transport.h"
#include "rpc/listener.h"
#include "rpc/rpc_server.h"
#include "server/cluster_client.h"
#include "server/config.h"
#include "server/services/service_context.h"

namespace firn::server {

struct AdvertisedAddresses {
  std::string client;
  std::string peer;
};

enum class Arrival : std::uint8_t { kReturned, kFounded, kJoined };

struct BootstrapResult {
  Identity identity;
  Arrival arrival = Arrival::kReturned;
};

struct BootstrapOptions {
  LocalNode local;
  const NodeSetup& node;
  AdvertisedAddresses advertised;
  // Transport settings for the peer address, with no identity yet.
  PeerTransportConfig peer_config;
  // Bound but not started. Consumed if the node has to wait.
  std::unique_ptr<ClientListener>& listener;
  // Called with the reason the node is still waiting.
  std::function<void(const std::string& why)> on_wait;
};

// Blocks until the directory has an identity. Returns kClosed if stopped first, kInvalidArgument if
// the cluster rejects the node, or an error from CreateNode.
Result<BootstrapResult> Bootstrap(const BootstrapOptions& setup);

// Options for a client port, before or after joining. `clock` and `budget` outlive the server.
RpcServer::Options RpcOptionsOf(const Config& config, const Clock& clock, RequestBudget& budget,
                                MethodMap methods);

// --- Claims by another cluster.
//
// A single node that another cluster considers a member most likely lost its disk and founded a new
// cluster while its peers were down, so it stops serving. The CLAIMED file makes the next startup
// recheck the claim. A node deliberately recovered from that cluster (replica/recovery.h) keeps
// serving.

void RecordClaim(const std::string& data, const std::string& by, Availability& availability);
// Call before opening the peer port.
Result<void> RecheckClaim(const LocalNode& node, PeerTransportConfig peer_config,
                          Availability& availability);

}  // namespace firn::server
