// SPDX-License-Identifier: Apache-2.0
//
// What a node needs in order to call other nodes.
#pragma once

#include <chrono>
#include <functional>

#include "cluster/cluster_settings.h"
#include "cluster/member/node_proof.h"
#include "env/scheduler.h"
#include "peer/peer_transport.h"
#include "replica/replica.h"

namespace firn::cluster {

// How often a waiting node checks whether it is stopping.
inline constexpr std::chrono::milliseconds kStopPollInterval{10};

// The referenced objects must outlive every user.
struct LocalNode {
  const ClusterSettings& config;
  Scheduler& scheduler;
  std::function<bool()> is_stopping;  // Polled while waiting.
  // These are null until the node is a member.
  Replica* replica = nullptr;
  const NodeProofs* proofs = nullptr;
  const PeerTransport* peers = nullptr;

  // Whether the node reaches the others through their peer ports alone (peer_calls.h).
  bool uses_peer_urls() const {
    return !(config.initial_cluster.empty() && config.discovery_srv.empty()) && config.join.empty();
  }
};

}  // namespace firn::cluster
