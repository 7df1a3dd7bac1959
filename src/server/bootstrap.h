// SPDX-License-Identifier: Apache-2.0
//
// Bootstraps a data directory: reuses its identity, founds a new cluster, or joins an existing one.
// Afterwards IDENTITY binds the directory to one node permanently. For how a new cluster is
// distinguished from a lost disk, see founding_rules.h (with --join) and foreign_cluster_guard.h
// (without).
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
  // Transport settings for the peer address, with no identity yet.
  PeerTransportConfig wire;
  // Bound but not started. Consumed if the node has to wait.
  std::unique_ptr<ClientListener>& listener;
  std::function<Result<std::unique_ptr<ClusterClient>>(std::vector<std::string> endpoints)> ask;
  std::function<bool()> is_stopping;  // Polled periodically. May be null.
  // Called with the reason the node is still waiting. May be null.
  std::function<void(const std::string& why)> on_wait;
};

// Blocks until the directory has an identity. Returns kClosed if stopped first, kInvalidArgument if
// the cluster rejects the node, or an error from CreateNode.
Result<AdmittedNode> Admit(const AdmissionSetup& setup);

}  // namespace firn::server
