// SPDX-License-Identifier: Apache-2.0
//
// Serves the client port until the node is in a cluster. GetStatus reports cluster 0, so waiting
// nodes can discover each other. All other calls fail with advice to try another node.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "firn/result.h"
#include "net/client_listener.h"
#include "rpc/rpc_server.h"
#include "server/config.h"
#include "server/service/client_port.h"

namespace firn::server {

struct WaitingNode {
  std::unique_ptr<ClientListener> listener;  // Bound but not started.
  std::uint64_t directory = 0;
  std::string peer_address;
  std::vector<std::string> awaited_addresses;  // The --join list.
  std::string why;                             // What the node is waiting for.
};

// Serves until the port is destroyed. `clock` and `budget` must outlive it.
Result<std::unique_ptr<ClientPort>> ServePreJoin(const Config& config, Scheduler& scheduler,
                                                 RequestBudget& budget, WaitingNode node);

}  // namespace firn::server
