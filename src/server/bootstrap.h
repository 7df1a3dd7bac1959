// SPDX-License-Identifier: Apache-2.0
//
// How a data directory becomes a node's: it is one already, or the first of a new cluster, or one
// that a cluster has agreed to add. Ends with IDENTITY in place, after which the directory is the
// same node for ever. What tells a new beginning from a lost disk stands in founding_rules.h, and
// for a node that is told of no others, in foreign_cluster_guard.h.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "firn/result.h"
#include "replica/identity.h"
#include "replica/node_directory.h"
#include "replica/peer/peer_transport.h"
#include "rpc/listener.h"
#include "server/cluster_client.h"
#include "server/config.h"

namespace firn::server {

// What others are told of a node.
struct AdvertisedAddresses {
  std::string client;
  std::string peer;
};

enum class Arrival : std::uint8_t { kReturned, kFounded, kJoined };

struct AdmittedNode {
  Identity identity;
  Arrival arrival = Arrival::kReturned;
};

struct AdmissionSetup {
  const Config& config;
  const NodeSetup& node;
  std::shared_ptr<Scheduler> scheduler;
  AdvertisedAddresses advertised;
  // Where the node listens for its peers: a wire of that address, without an identity yet.
  PeerTransportConfig wire;
  // For clients: bound, not started. Nothing is left of it if the node had to wait.
  std::unique_ptr<ClientListener>& listener;
  std::function<Result<std::unique_ptr<ClusterClient>>(std::vector<std::string> endpoints)> ask;
  std::function<bool()> is_stopping;  // Asked now and then. May be null.
  // Told why the node is not let in yet. May be null.
  std::function<void(const std::string& why)> on_wait;
};

// Blocks until the directory is a node's. kClosed when told to stop before; kInvalidArgument when
// the cluster refuses it; else as CreateNode.
Result<AdmittedNode> Admit(const AdmissionSetup& setup);

}  // namespace firn::server
