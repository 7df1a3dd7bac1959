// SPDX-License-Identifier: Apache-2.0
//
// The lanes of a replica's work.
#pragma once

#include "env/scheduler.h"

namespace firn {

// Ticks, and the turns that no guest runs: one task for the replica's whole lifetime. Like an event
// loop it mostly sleeps, so it is no long work, which would take a helper from compactions for
// good.
inline constexpr Lane kReplicaLane{"firn-replica"};
// Applies committed entries, which may wait for the store's disk.
inline constexpr Lane kApplyLane{"firn-apply"};
// Loads the rows that entries will read once they are committed, and serves the ExpiryChecker.
inline constexpr Lane kPrefetchLane{"firn-prefetch"};
// Helps the tasks that read events for watchers.
inline constexpr Lane kHistoryLane{.name = "firn-history", .order = Lane::Order::kSideBySide};
// Writes and syncs of the log: acknowledgements wait for it.
inline constexpr Lane kRaftLogLane{"firn-raft-log"};
// Reads and deletes old segments of the log.
inline constexpr Lane kLogFilesLane{"firn-log-files"};
// Periodic syncs of the log at process durability.
inline constexpr Lane kLogSyncLane{"firn-log-sync"};
// Whole-store work: checkpoint transfers and consistency checks.
inline constexpr Lane kWholeStoreLane{"firn-transfer", Lane::Work::kLong};

}  // namespace firn
