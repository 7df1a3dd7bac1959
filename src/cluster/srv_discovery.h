// SPDX-License-Identifier: Apache-2.0
//
// Reads the initial cluster from DNS SRV records, as etcd's --discovery-srv does.
#pragma once

#include <string>

#include "cluster/cluster_settings.h"
#include "firn/result.h"

namespace firn::cluster {

// Returns the configuration to bootstrap with. Its `initial_cluster` names each member by its
// address, so that all members arrive at the same list, and its `name` is that of the record that
// leads to `advertised`. Blocks on the name server.
Result<ClusterSettings> DiscoverInitialCluster(ClusterSettings config,
                                               const std::string& advertised);

}  // namespace firn::cluster
