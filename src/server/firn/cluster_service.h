// SPDX-License-Identifier: Apache-2.0
//
// ClusterService (proto/firn/v1/cluster.proto) reports and changes membership and leadership.
#pragma once

#include <chrono>
#include <string>

#include "rpc/server_call.h"
#include "server/service/service_context.h"

namespace firn::server {

// Status fields that the replica does not know.
struct NodeFacts {
  std::string version{};
  std::string durability{};
  std::chrono::nanoseconds started{0};  // As read from the node's clock.
};

// `node` outlives the service.
void AddClusterService(MethodMap& methods, const ServiceContext& node, const NodeFacts& facts);

}  // namespace firn::server
