// SPDX-License-Identifier: Apache-2.0
//
// Renders the metrics that have etcd's names (docs/reference/metrics.md).
#pragma once

#include <string>

#include "etcd/watch_hub.h"
#include "peer/peer_transport.h"
#include "replica/replica.h"
#include "replica/types/timings.h"
#include "server/config/limits.h"
#include "server/etcd/etcd_node.h"
#include "server/service/method_table.h"

namespace firn::server {

struct EtcdMetricsSources {
  const EtcdNode& node;
  const Replica& replica;
  const PeerTransport& peers;
  const Limits& limits;
  const EtcdMeasurements& measurements;
  const etcd::WatchHub& hub;
  const MethodTable& methods;
  std::string directory;  // The data directory.
};

// Reads the store and /proc, so it may block.
std::string RenderEtcdMetrics(const EtcdMetricsSources& from);

}  // namespace firn::server
