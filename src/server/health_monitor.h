// SPDX-License-Identifier: Apache-2.0
//
// Follows the replica's status, and decides whether the node serves. Tells the health services, and
// everything else that waits for a change of the status. Thread-safe.
#pragma once

#include <functional>
#include <optional>

#include "base/mutex.h"
#include "env/periodic_task.h"
#include "server/service/api_runtime.h"
#include "server/service/health_service.h"

namespace firn::server {

class EtcdApi;

class HealthMonitor {
 public:
  // Polls once before it returns. `on_status` gets each status, and its calls do not overlap. The
  // other arguments must outlive the monitor.
  HealthMonitor(ApiRuntime& runtime, HealthService& health,
                std::function<void(const ReplicaStatus&)> on_status);
  // Fails the waits for a status, which nothing else would end.
  ~HealthMonitor();

  // Polls `etcd` too, starting now. Calls `on_ready` once, when it has committed its first write.
  void AddEtcd(EtcdApi& etcd, std::function<void()> on_ready) FIRN_EXCLUDES(mutex_);

 private:
  void Poll() FIRN_EXCLUDES(mutex_);

  ApiRuntime& runtime_;
  HealthService& health_;
  const std::function<void(const ReplicaStatus&)> on_status_;
  Mutex mutex_;
  std::optional<bool> serves_ FIRN_GUARDED_BY(mutex_);  // As last reported.
  EtcdApi* etcd_ FIRN_GUARDED_BY(mutex_) = nullptr;
  std::function<void()> on_etcd_ready_ FIRN_GUARDED_BY(mutex_);
  PeriodicTask poll_;
};

}  // namespace firn::server
