// SPDX-License-Identifier: Apache-2.0
//
// etcd's Maintenance service: status, alarms, hashes, snapshots and leadership.
#pragma once

#include <memory>
#include <span>

#include "env/owned_lane.h"
#include "replica/replica.h"
#include "server/config/limits.h"
#include "server/etcd/etcd_node.h"
#include "server/member/shared_key_mark.h"
#include "server/member/snapshot_registry.h"
#include "server/member/status_watch.h"
#include "server/service/method.h"
#include "server/service/stream_watch.h"

namespace firn::server {

class SnapshotExport;

struct EtcdMaintenanceService {
  static std::span<const Method> Methods();

  EtcdNode& node;
  Replica& replica;
  const Limits& limits;
  OwnedLane& workers;
  OwnedLane& copying;  // Backups and snapshots, part by part.
  StatusWatch& status_watch;
  StreamWatch& streams;
  SnapshotRegistry& registry;
  const SharedKeyMark& key_mark;
  // The one whose plan is outside the request budget. Owned by the copying thread.
  std::weak_ptr<const SnapshotExport> uncounted_export{};
};

}  // namespace firn::server
