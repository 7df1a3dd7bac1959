// SPDX-License-Identifier: Apache-2.0
//
// Bootstraps a data directory: reuses its identity, founds a new cluster, or joins an existing one.
// Afterwards IDENTITY binds the directory to one node permanently. To tell a new cluster from a
// lost disk, it probes --join or --initial-cluster and listens for former peers.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cluster/local_node.h"
#include "cluster/server_addresses.h"
#include "cluster/start_kind.h"
#include "cluster/takeover/takeover_rules.h"
#include "firn/result.h"
#include "peer/peer_transport.h"
#include "replica/node/node_directory.h"
#include "replica/types/identity.h"

namespace firn::cluster {

struct BootstrapResult {
  Identity identity;
  StartKind start_kind = StartKind::kRestarted;
  std::optional<EtcdPosition> origin{};  // Set if the cluster began with etcd's data.
};

// What a node tells the others until it is in a cluster.
struct WaitingNode {
  std::uint64_t directory = 0;
  std::string peer_address;
  std::vector<std::string> awaited_addresses;  // The --join list.
  std::string why;                             // What the node is waiting for.
};

struct BootstrapOptions {
  LocalNode local;
  const NodeSetup& node;
  AdvertisedAddresses advertised;
  // Transport settings for the peer address, with no identity yet.
  PeerTransportConfig peer_config;
  // Makes the client port answer probes until Bootstrap returns. Called at most once.
  std::function<Result<void>(const WaitingNode&)> serve_probes;
  // Called with the reason the node is still waiting.
  std::function<void(const std::string& why)> on_wait;
};

// Blocks until the directory has an identity. Returns kClosed if stopped first, kInvalidArgument if
// the cluster rejects the node, or an error from CreateNode.
Result<BootstrapResult> Bootstrap(const BootstrapOptions& setup);

}  // namespace firn::cluster
