// SPDX-License-Identifier: Apache-2.0
//
// Bootstraps a data directory: reuses its identity, founds a new cluster, or joins an existing one.
// Afterwards IDENTITY binds the directory to one node permanently. To tell a new cluster from a
// lost disk, it probes --join or --initial-cluster and listens for former peers.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "firn/result.h"
#include "net/client_listener.h"
#include "replica/identity.h"
#include "replica/node_directory.h"
#include "replica/peer/peer_transport.h"
#include "server/local_node.h"
#include "server/server_addresses.h"
#include "server/takeover/takeover_rules.h"

namespace firn::server {

enum class StartKind : std::uint8_t { kRestarted, kFounded, kJoined };

struct BootstrapResult {
  Identity identity;
  StartKind start_kind = StartKind::kRestarted;
  std::optional<EtcdPosition> origin{};  // Set if the cluster began with etcd's data.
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

}  // namespace firn::server
