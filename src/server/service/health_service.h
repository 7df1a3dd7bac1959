// SPDX-License-Identifier: Apache-2.0
//
// Implements grpc.health.v1. All services on a port share one status. Thread-safe.
#pragma once

#include <atomic>
#include <set>
#include <span>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "server/service/method.h"

namespace firn::server {

class HealthService {
 public:
  static std::span<const Method> Methods();

  // The empty name, the server as a whole, is always known.
  explicit HealthService(std::set<std::string> services = {}) : services_(std::move(services)) {}

  bool Knows(const std::string& name) const { return name.empty() || services_.contains(name); }
  const std::set<std::string>& services() const { return services_; }
  bool is_serving() const { return is_serving_; }
  void SetServing(bool serving) FIRN_EXCLUDES(mutex_);

 private:
  class Watcher;

  const std::set<std::string> services_;
  std::atomic<bool> is_serving_{false};
  Mutex mutex_;
  std::set<Watcher*> watchers_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::server
