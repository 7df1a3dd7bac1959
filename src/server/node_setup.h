// SPDX-License-Identifier: Apache-2.0
//
// What a node makes of its settings for those that it is made of.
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

// Who may sign what other servers show to clients. Unless it is said, whom the node knows anyway.
std::vector<std::string> AuthoritiesOfServers(const Config& config);

// `clock` and `budget` outlive the server.
RpcServer::Options RpcOptionsOf(const Config& config, const Clock& clock, RequestBudget& budget,
                                MethodMap methods);

}  // namespace firn::server
