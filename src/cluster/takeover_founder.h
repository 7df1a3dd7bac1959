// SPDX-License-Identifier: Apache-2.0
//
// The one node of a cluster that copies etcd's data. The others get the data from it, as any new
// member does, so they cannot differ.
#pragma once

#include "cluster/bootstrap.h"
#include "firn/result.h"
#include "replica/state/replica_state.h"
#include "replica/types/identity.h"

namespace firn::cluster {

// Like CreateNode, with the data of ClusterSettings::etcd_directory. The node is built beside its
// directory and renamed into place, so a crash leaves either a whole node or none.
Result<void> CreateNodeFromEtcd(const BootstrapOptions& setup, const Identity& identity,
                                const ReplicaState& initial);

}  // namespace firn::cluster
