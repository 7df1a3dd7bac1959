// SPDX-License-Identifier: Apache-2.0
//
// etcd's Lock and Election services: server-side versions of the key and lease recipes, for clients
// that lack them.
#pragma once

#include <span>

#include "env/owned_lane.h"
#include "etcd/watch_hub.h"
#include "replica/replica.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/lease_ids.h"
#include "server/member/availability.h"
#include "server/member/status_watch.h"
#include "server/service/method.h"

namespace firn::server {

struct EtcdLockService {
  static std::span<const Method> Methods();

  EtcdNode& node;
  Replica& replica;
  const Availability& availability;
  OwnedLane& workers;
  StatusWatch& status_watch;
  etcd::WatchHub& hub;
  LeaseIds& ids;
};

}  // namespace firn::server
