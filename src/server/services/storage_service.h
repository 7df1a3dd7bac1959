// SPDX-License-Identifier: Apache-2.0
//
// StorageService (proto/firn/v1/storage.proto): the store of this node, as it is and on request
// flushed, compacted and copied. Flushes and compactions run one after another on a thread of their
// own, and so do the parts of backups (storage_service.cc).
#pragma once

#include "firn/statistics.h"
#include "firn/v1/storage.pb.h"
#include "rpc/server_call.h"
#include "server/services/service_context.h"

namespace firn::server {

// `node` outlives the service.
void AddStorageService(MethodMap& methods, const ServiceContext& node);

// What the tables hold for each byte that a full merge would leave, estimated by the deepest level
// that holds anything: all else is newer, and at worst replaces what is there. 1 for an empty
// store.
double SpaceAmplification(const std::vector<LevelInfo>& levels);

void Describe(const std::vector<LevelInfo>& levels, v1::GetLevelsResponse& response);
void Describe(const Statistics& statistics, v1::GetStorageStatsResponse& response);

}  // namespace firn::server
