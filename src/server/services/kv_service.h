// SPDX-License-Identifier: Apache-2.0
//
// KVService (proto/firn/v1/kv.proto): writes, point reads and scans. A write is validated, encoded
// and submitted to the replica, and completes once applied. A read waits until the store is fresh
// enough, then runs on the call's loop if the data is in memory and on a worker otherwise.
//
// A write whose deadline passes may still be applied.
#pragma once

#include "rpc/server_call.h"
#include "server/services/service_context.h"

namespace firn::server {

// `node` outlives the service.
void AddKvService(MethodMap& methods, const ServiceContext& node);

}  // namespace firn::server
