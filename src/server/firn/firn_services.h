// SPDX-License-Identifier: Apache-2.0
//
// The services of firn.v1, each with the parts of the node that it uses. Must outlive their calls,
// and be destroyed before the replica.
#pragma once

#include <vector>

#include "server/access/access_guard.h"
#include "server/firn/cluster_service.h"
#include "server/firn/database_service.h"
#include "server/firn/kv_service.h"
#include "server/firn/scan_pins.h"
#include "server/firn/storage_service.h"
#include "server/service/api_runtime.h"
#include "server/service/method_table.h"
#include "server/service/stream_watch.h"

namespace firn::server {

class FirnServices {
 public:
  static std::vector<Method> Methods() {
    return MethodsOf<KvService, StorageService, ClusterService, DatabaseService>();
  }

  // `runtime` must outlive the services.
  FirnServices(ApiRuntime& runtime, cluster::MembershipRunner& membership, const NodeFacts& facts);
  ~FirnServices();

  const MethodTable& table() const { return table_; }
  DatabaseCounts database_counts() const { return database_.counts(); }
  // Ends idle scans, snapshots and backups, and ticks the load sampler. Call once a second.
  void Sweep();
  // Ends all paged scans and snapshots.
  void DropPins() {
    pins_.Clear();
    database_.snapshots.Clear();
  }

 private:
  const AccessGuard guard_;
  ScanPins pins_;
  StreamWatch backups_;
  KvService kv_;
  DatabaseService database_;
  StorageService storage_;
  ClusterService cluster_;
  MethodTable table_;
};

}  // namespace firn::server
