// SPDX-License-Identifier: Apache-2.0
//
// The services of the etcd API, each with the parts of the node that it uses. Must outlive the
// workers and the replica, whose callbacks may run after a client has left.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "server/access/access_guard.h"
#include "server/etcd/auth_service.h"
#include "server/etcd/cluster_service.h"
#include "server/etcd/etcd_metrics.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/import_service.h"
#include "server/etcd/kv_service.h"
#include "server/etcd/lease_ids.h"
#include "server/etcd/lease_service.h"
#include "server/etcd/lock_service.h"
#include "server/etcd/maintenance_service.h"
#include "server/etcd/open_streams.h"
#include "server/etcd/password_workers.h"
#include "server/etcd/watch_service.h"
#include "server/service/api_runtime.h"
#include "server/service/method_table.h"

namespace firn::server {

class EtcdServices {
 public:
  static std::vector<Method> Methods() {
    return MethodsOf<EtcdKvService, EtcdWatchService, EtcdLeaseService, EtcdClusterService,
                     EtcdMaintenanceService, EtcdAuthService, EtcdLockService, EtcdImportService>();
  }

  struct Setup {
    etcd::WatchHub& hub;
    std::size_t password_threads = 1;
    std::uint64_t seed = 0;
    std::function<MembershipReply(const MembershipRequest&)> change_at_leader;
  };
  EtcdServices(ApiRuntime& runtime, const Setup& setup);
  ~EtcdServices();

  const MethodTable& table() const { return table_; }
  // The part of the table that the client port serves too.
  rpc::MethodMap LoginMethods() const;
  const EtcdNode& node() const { return node_; }
  const EtcdKvService& kv() const { return kv_; }
  PasswordWorkers& passwords() { return passwords_; }
  OpenStreams& open_streams() { return open_streams_; }
  // May block.
  std::string RenderMetrics() const { return RenderEtcdMetrics(metrics_); }

 private:
  bool AdmitStream(const IncomingCall& call, const std::shared_ptr<Outbox>& outbox);

  const Replica& replica_;
  const AccessGuard guard_;
  EtcdNode node_;
  LeaseIds ids_;
  OpenStreams open_streams_;
  PasswordWorkers passwords_;
  EtcdKvService kv_;
  EtcdWatchService watch_;
  EtcdLeaseService lease_;
  EtcdClusterService cluster_;
  EtcdMaintenanceService maintenance_;
  EtcdAuthService auth_;
  EtcdLockService lock_;
  EtcdImportService import_;
  MethodTable table_;
  const EtcdMetricsSources metrics_;
};

}  // namespace firn::server
