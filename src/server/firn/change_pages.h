// SPDX-License-Identifier: Apache-2.0
//
// The responses and errors that Changes, Follow and Read share.
#pragma once

#include <chrono>
#include <optional>

#include "replica/state/change_reader.h"
#include "server/firn/database_service.h"
#include "server/firn/database_validation.h"

namespace firn::server {

// Bounds the time for which a member that lags can keep a follower waiting.
inline constexpr std::chrono::milliseconds kChangeWaitMax{30'000};

// Like PlanChanges, and checks that the request's revision is from this cluster.
std::optional<RpcError> PlanChangesHere(const KeyService& service,
                                        const v1::ChangesRequest& request, ChangesPlan& plan);

// May wait for the disk. Does not verify the keyspace, whose changes outlive its drop.
std::optional<RpcError> ReadChangePage(const KeyService& service, const StoreView& view,
                                       const ChangeQuery& query, v1::ChangesResponse& response);

// These two answer a read that asks for changes, from the view of its results. The first may wait
// for the disk. The second returns false if it would have to, or if there may be a new change.
void AddChangesToRead(DatabaseService& service, const StoreView& view,
                      const v1::ChangesRequest& request, const ChangesPlan& plan,
                      v1::ReadResponse& response);
bool AddNoChangesToRead(DatabaseService& service, const StoreView& view,
                        const v1::ChangesRequest& request, const ChangesPlan& plan,
                        v1::ReadResponse& response);

void SetChange(const FoundChange& found, v1::Change& change);

}  // namespace firn::server
