// SPDX-License-Identifier: Apache-2.0
//
// Derives the options of a node's components from its Config.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "env/scheduler.h"
#include "replica/node_directory.h"
#include "rpc/rpc_server.h"
#include "server/config.h"

namespace firn::server {

NodeSetup NodeSetupOf(const Config& config, const std::shared_ptr<Scheduler>& scheduler);

// Returns the CA files for other servers' client ports. Defaults to the peer and client CAs.
std::vector<std::string> AuthoritiesOfServers(const Config& config);

// `clock` and `budget` outlive the server.
RpcServer::Options RpcOptionsOf(const Config& config, const Clock& clock, RequestBudget& budget,
                                MethodMap methods);

}  // namespace firn::server
