// SPDX-License-Identifier: Apache-2.0
//
// Counts how often a node reaches each of its limits (docs/reference/limits.md). Code that refuses,
// drops or evicts work at a limit notes that here, and the server turns the counts into a metric
// and log lines. Like the log, the counts belong to the process. No decision may depend on them.
// Thread-safe.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace firn {

enum class Limit : std::uint8_t {
  kConnections,
  kDescriptors,
  kCallsPerConnection,
  kOverheadFrames,
  kStalledClient,
  kHeaderSize,
  kMessageSize,
  kAnonymousSize,
  kRequestFields,
  kOperations,
  kKeySize,
  kWriteSize,
  kResponseSize,
  kDeletedKeys,
  kRequestMemory,
  kWatchMemory,
  kResponseMemory,
  kUnreadResponse,
  kSlowResponse,
  kSlowRequest,
  kPagedScans,
  kStreamedScans,
  kBackups,
  kIdleStream,
  kMaintenanceQueue,
  kEstimateQueue,
  kMonitoringQueue,
  kPasswordQueue,
  kLoginDelay,
  kLoginFailures,
  kCatchUpQueue,
  kAlarms,
  kLearners,
  kMembershipQueue,
  kSessions,
  kSessionResults,
  kWriteQueue,
  kForwardQueue,
  kForwardWindow,
  kRangeDeletes,
  kColdRowLoads,
  kPeerSendQueue,
  kPeerReceiveQueue,
  kPeerMessageSize,
  kRaftReplies,
  kRaftReads,
  kSnapshotRequests,
  kSnapshotCreation,
  kCheckedKeys,
  kSnapshots,
  kChangePolls,
  kHolds,
  kHeldWrites,
  kKeyspaces,
  kRelayedCalls,
  kCount,
};

// Takes no lock and does no I/O.
void NoteLimitReached(Limit limit);

struct LimitCount {
  std::string_view name;  // The metric's label, which never changes.
  std::string_view advice;
  std::uint64_t times_reached = 0;
};
LimitCount CountOfLimit(Limit limit);
std::vector<LimitCount> CountsOfAllLimits();

}  // namespace firn
