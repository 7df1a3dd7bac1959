// SPDX-License-Identifier: Apache-2.0
//
// Turns a server's settings into its archive.
#pragma once

#include <functional>

#include "firn/result.h"
#include "replica/node/node_directory.h"
#include "server/config/config.h"

namespace firn::server {

// Rejects a bad URL and missing credentials, without a request.
Result<void> CheckArchiveUrl(const Config& config);

// Adds the archive, if there is one, to the setup of an existing node, and has its events logged.
// Fails only if the URL is new to the node, and the store refuses what archiving needs.
Result<void> AddArchive(const Config& config, const Identity& identity,
                        const std::function<bool()>& is_stopping, NodeSetup& setup);

// For a node that has just founded a cluster. Its operator may have expected a restore.
void WarnOfFormerCluster(const Config& config, const Identity& identity);

}  // namespace firn::server
