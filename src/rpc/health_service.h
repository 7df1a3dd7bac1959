// SPDX-License-Identifier: Apache-2.0
//
// Implements grpc.health.v1. All services on a port share one status. Thread-safe.
#pragma once

#include <atomic>
#include <set>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "rpc/server_call.h"

namespace firn::server {

class HealthService {
 public:
  // The empty name, the server as a whole, is always known.
  explicit HealthService(std::set<std::string> services = {}) : services_(std::move(services)) {}

  // The service must outlive the server.
  void AddMethods(MethodMap& methods);
  void SetServing(bool serving) FIRN_EXCLUDES(mutex_);

 private:
  class Call;

  const std::set<std::string> services_;
  std::atomic<bool> is_serving_{false};
  Mutex mutex_;
  std::set<Call*> watchers_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
