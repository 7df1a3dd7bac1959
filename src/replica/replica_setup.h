// SPDX-License-Identifier: Apache-2.0
//
// What a Replica is started with.
#pragma once

#include <chrono>
#include <functional>

#include "firn/result.h"
#include "replica/node/node_setup.h"
#include "replica/types/driver_config.h"
#include "replica/types/peer_message.h"

namespace firn {

struct ReplicaSetup {
  NodeSetup node;
  PeerSender* peers = nullptr;  // Called in turns. Outlives the replica.
  std::chrono::milliseconds tick{50};
  DriverConfig driver;  // Start fills in `id` and `boot`.
  // Called once on the node's task after a fatal error. All requests then get kStopped.
  std::function<void(const Error&)> on_failure;
};

// Makes the store and the log keep space for a full disk, as a server's do. Each of the log's files
// is good for one start, or for about 10,000 deletes.
inline void EnableReserves(NodeSetup& node) {
  node.environment.holds_reserve = true;
  node.log_reserve_files = 4;
}

}  // namespace firn
