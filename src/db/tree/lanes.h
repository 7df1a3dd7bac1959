// SPDX-License-Identifier: Apache-2.0
//
// The lanes of the engine's background work.
#pragma once

#include "env/scheduler.h"

namespace firn {

// Writers wait for it.
inline constexpr Lane kFlushLane{"firn-flush", Lane::Work::kLong};
// Compactions, and the accounts of the picker.
inline constexpr Lane kCompactionLane{"firn-compact", Lane::Work::kBackground,
                                      Lane::Order::kSideBySide};
// The same, while they are far behind.
inline constexpr Lane kOverdueLane{"firn-overdue", Lane::Work::kOverdue, Lane::Order::kSideBySide};
// Prepares memory ahead of writers and readers: 1 ms per task at most.
inline constexpr Lane kPrepareLane{"firn-prepare"};
// Syncs flushed tables and publishes them.
inline constexpr Lane kSyncLane{"firn-sync"};
// Syncs the log every sync_interval. Nothing else runs here, because that delay is a promise.
inline constexpr Lane kWalSyncLane{"firn-wal-sync"};
// The periodic work of the Housekeeper.
inline constexpr Lane kHousekeepingLane{"firn-upkeep"};
// Rereads stored files in short steps.
inline constexpr Lane kScrubLane{"firn-scrub", Lane::Work::kOptional};

}  // namespace firn
