// SPDX-License-Identifier: Apache-2.0
//
// The services that gRPC itself defines, for one port. It must outlive the port's calls.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "rpc/server_call.h"
#include "server/service/health_service.h"
#include "server/service/method_table.h"
#include "server/service/reflection_service.h"

namespace firn::server {

class StandardServices {
 public:
  // Adds health and, if asked, reflection to `port`. `health_of` is as for HealthService.
  StandardServices(rpc::MethodMap& port, std::set<std::string> health_of, bool has_reflection)
      : health_(std::move(health_of)) {
    table_.Add(HealthService::Methods(), health_);
    table_.AddTo(port);
    if (has_reflection) {
      table_.Add(ReflectionService::Methods(), reflection_.emplace(port));
      table_.AddTo(port);
    }
  }

  HealthService& health() { return health_; }

 private:
  HealthService health_;
  std::optional<ReflectionService> reflection_;
  MethodTable table_;
};

}  // namespace firn::server
