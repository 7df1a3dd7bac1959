// SPDX-License-Identifier: Apache-2.0
//
// Implements grpc.reflection, v1 and v1alpha. Thread-safe.
#pragma once

#include <set>
#include <span>
#include <string>

#include "rpc/server_call.h"
#include "server/service/method.h"

namespace firn::server {

class ReflectionService {
 public:
  static std::span<const Method> Methods();

  // Describes itself and the services that are in `methods`.
  explicit ReflectionService(const rpc::MethodMap& methods);

  const std::set<std::string>& services() const { return services_; }

 private:
  std::set<std::string> services_ = {"grpc.reflection.v1alpha.ServerReflection"};
};

}  // namespace firn::server
