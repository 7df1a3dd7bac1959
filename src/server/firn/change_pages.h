// SPDX-License-Identifier: Apache-2.0
//
// The responses and errors that Changes and Follow share.
#pragma once

#include <chrono>
#include <optional>

#include "replica/state/change_reader.h"
#include "server/firn/database_validation.h"
#include "server/firn/key_service.h"

namespace firn::server {

// Bounds the time for which a member that lags can keep a follower waiting.
inline constexpr std::chrono::milliseconds kChangeWaitMax{30'000};

// Like PlanChanges, and checks that the request's revision is from this cluster.
std::optional<RpcError> PlanChangesHere(const KeyService& service,
                                        const v1::ChangesRequest& request, ChangesPlan& plan);

// May wait for the disk. Does not verify the keyspace, whose changes outlive its drop.
std::optional<RpcError> ReadChangePage(const KeyService& service, const StoreView& view,
                                       const ChangeQuery& query, v1::ChangesResponse& response);

void SetChange(const FoundChange& found, v1::Change& change);

}  // namespace firn::server
