// SPDX-License-Identifier: Apache-2.0
//
// Creates the one node of a cluster that copies etcd's data. The others get the data from it, as
// any new member does, so they cannot differ.
#pragma once

#include <functional>

#include "cluster/takeover/etcd_directory.h"
#include "firn/result.h"
#include "replica/node/node_setup.h"
#include "replica/state/replica_state.h"
#include "replica/types/identity.h"

namespace firn::cluster {

struct EtcdConversion {
  const EtcdDirectory& etcd;
  const Identity& identity;
  const ReplicaState& initial;
  std::function<bool()> is_stopping;
};

// Like CreateNode. The node is built beside its directory and renamed into place, so a crash leaves
// either a whole node or none. Damaged data leaves no directory, and kConflict says what to do.
Result<void> CreateNodeFromEtcd(const NodeSetup& node, const EtcdConversion& conversion);

}  // namespace firn::cluster
