// SPDX-License-Identifier: Apache-2.0
//
// StorageService (proto/firn/v1/storage.proto) inspects, flushes, compacts and backs up the local
// store. Flushes and compactions run serially on one dedicated thread, and backups on another.
#pragma once

#include "rpc/server_call.h"
#include "server/services/service_context.h"

namespace firn::server {

// `node` outlives the service.
void AddStorageService(MethodMap& methods, const ServiceContext& node);

}  // namespace firn::server
