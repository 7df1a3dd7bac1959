// SPDX-License-Identifier: Apache-2.0
//
// StorageService (proto/firn/v1/storage.proto) inspects, flushes, compacts and backs up the local
// store. Flushes and compactions run serially on one dedicated thread, and backups on another.
#pragma once

#include "firn/statistics.h"
#include "firn/v1/storage.pb.h"
#include "rpc/server_call.h"
#include "server/services/service_context.h"

namespace firn::server {

// `node` outlives the service.
void AddStorageService(MethodMap& methods, const ServiceContext& node);

// Estimates the ratio of table bytes to the bytes left after a full compaction. Uses the deepest
// non-empty level for the latter, since newer data at worst overwrites it. Returns 1 for an empty
// store.
double SpaceAmplification(const std::vector<LevelInfo>& levels);

void Describe(const std::vector<LevelInfo>& levels, v1::GetLevelsResponse& response);
void Describe(const Statistics& statistics, v1::GetStorageStatsResponse& response);

}  // namespace firn::server
