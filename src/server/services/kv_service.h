// SPDX-License-Identifier: Apache-2.0
//
// KVService (proto/firn/v1/kv.proto) over a replica. A write is checked, encoded, given to the
// replica and answered when it is applied; a read waits for the replica's word that the store is
// fresh enough, and reads it: in the loop of the call where it is in memory, else on a worker.
//
// A write whose deadline passes may still be applied.
#pragma once

#include "rpc/server_call.h"
#include "server/services/service_context.h"

namespace firn::server {

// `node` outlives the service.
void AddKvService(MethodMap& methods, const ServiceContext& node);

}  // namespace firn::server
