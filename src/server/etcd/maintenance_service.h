// SPDX-License-Identifier: Apache-2.0
//
// etcd's Maintenance service: status, alarms, hashes, snapshots and leadership.
#pragma once

#include <span>

#include "env/owned_lane.h"
#include "replica/replica.h"
#include "server/config/limits.h"
#include "server/etcd/etcd_node.h"
#include "server/member/cluster_level.h"
#include "server/member/status_watch.h"
#include "server/service/method.h"
#include "server/service/stream_watch.h"

namespace firn::server {

struct EtcdMaintenanceService {
  static std::span<const Method> Methods();

  EtcdNode& node;
  Replica& replica;
  const Limits& limits;
  OwnedLane& workers;
  OwnedLane& copying;  // Backups and snapshots, part by part.
  StatusWatch& status_watch;
  ClusterLevel& level;
  StreamWatch& streams;
};

}  // namespace firn::server
