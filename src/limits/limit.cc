// SPDX-License-Identifier: Apache-2.0
#include "limits/limit.h"

#include <array>
#include <atomic>
#include <cstddef>

#include "limits/limit_cause.h"

namespace firn {
namespace {

constexpr auto kLimitCount = static_cast<std::size_t>(Limit::kCount);

std::atomic<std::uint64_t>& CounterOf(Limit limit) {
  static std::array<std::atomic<std::uint64_t>, kLimitCount> counters{};
  return counters.at(static_cast<std::size_t>(limit));
}

using rpc::Cause;

// The limit only delays work, closes a connection, or belongs to another API than firn.v1.
constexpr Cause kNoCause = Cause::kUnspecified;

struct LimitRow {
  std::string_view name;
  std::string_view advice;
  Cause cause;
};

// The manual's tables of limits and errors are generated from these rows.
LimitRow DescribeLimit(Limit limit) {
  using enum Limit;
  switch (limit) {
    case kConnections:
      return {"connections", "close idle connections, or raise --connections-max", kNoCause};
    case kDescriptors: return {"descriptors", "raise the open file limit", kNoCause};
    case kCallsPerConnection:
      return {"calls_per_connection", "use more connections, or raise --streams-max", kNoCause};
    case kOverheadFrames:
      return {"overhead_frames", "find the client that floods the node with HTTP/2 frames",
              kNoCause};
    case kStalledClient:
      return {"stalled_client", "check the clients and their network", Cause::kSlowClient};
    case kHeaderSize:
      return {"header_size", "send fewer headers, or raise --metadata-max",
              Cause::kMetadataTooLarge};
    case kMessageSize: return {"message_size", "send smaller requests", Cause::kMessageTooLarge};
    case kAnonymousSize:
      return {"anonymous_size", "send smaller requests to methods that need no login",
              Cause::kMessageTooLarge};
    case kRequestFields: return {"request_fields", "split the request", Cause::kTooManyOperations};
    case kOperations:
      return {"operations", "split the batch or transaction", Cause::kTooManyOperations};
    case kKeySize: return {"key_size", "use shorter keys", Cause::kKeyTooLarge};
    case kWriteSize: return {"write_size", "split the write or the value", Cause::kWriteTooLarge};
    case kResponseSize: return {"response_size", "ask for fewer keys", Cause::kResponseTooLarge};
    case kDeletedKeys: return {"deleted_keys", "delete smaller ranges", kNoCause};
    case kRequestMemory: return {"request_memory", "raise --request-memory", Cause::kNoMemory};
    case kWatchMemory:
      return {"watch_memory", "cancel watches, or raise --request-memory", kNoCause};
    case kResponseMemory:
      return {"response_memory", "read large ranges in pages, or raise --request-memory", kNoCause};
    case kUnreadResponse:
      return {"unread_response", "check the clients, or raise --request-memory",
              Cause::kSlowClient};
    case kSlowResponse:
      return {"slow_response", "read large ranges in pages, or raise --request-memory",
              Cause::kSlowClient};
    case kSlowRequest:
      return {"slow_request", "check the clients' network, or raise --request-memory",
              Cause::kNoMemory};
    case kPagedScans:
      return {"paged_scans", "finish open scans, or raise --scans-max", Cause::kSnapshotLost};
    case kStreamedScans:
      return {"streamed_scans", "finish open scans, or raise --scans-max", Cause::kTooManyCalls};
    case kBackups: return {"backups", "run fewer backups at once", Cause::kTooManyCalls};
    case kIdleStream:
      return {"idle_stream", "check the clients of scans, snapshots and backups",
              Cause::kSlowClient};
    case kMaintenanceQueue:
      return {"maintenance_queue", "ask for fewer flushes and compactions at once", Cause::kBusy};
    case kEstimateQueue:
      return {"estimate_queue", "ask for fewer estimates of space at once", Cause::kBusy};
    case kMonitoringQueue: return {"monitoring_queue", "scrape and probe less often", kNoCause};
    case kPasswordQueue:
      return {"password_queue", "reuse tokens, or use client certificates", Cause::kTooManyLogins};
    case kLoginDelay:
      return {"login_delay", "find the client with the wrong password", Cause::kTooManyLogins};
    case kLoginFailures:
      return {"login_failures", "find the clients that guess passwords", kNoCause};
    case kCatchUpQueue:
      return {"catch_up_queue", "use other members until this one has caught up", kNoCause};
    case kAlarms: return {"alarms", "disarm alarms", kNoCause};
    case kLearners: return {"learners", "promote or remove a learner", kNoCause};
    case kMembershipQueue: return {"membership_queue", "change one member at a time", Cause::kBusy};
    case kSessions:
      return {"sessions", "close or reuse sessions: write through fewer, long-lived clients",
              Cause::kSessionExpired};
    case kSessionResults:
      return {"session_results", "keep fewer writes of a session in flight",
              Cause::kResultForgotten};
    case kWriteQueue:
      return {"write_queue", "check the disks and the quorum, or write less at once", Cause::kBusy};
    case kForwardQueue:
      return {"forward_queue", "check the link to the leader, or write to the leader",
              Cause::kBusy};
    case kForwardWindow:
      return {"forward_window", "check the links between the members", Cause::kUnconfirmed};
    case kRangeDeletes:
      return {"range_deletes", "delete fewer ranges, and end long scans", Cause::kBusy};
    case kColdRowLoads:
      return {"cold_row_loads", "check the object store", Cause::kArchiveUnavailable};
    case kPeerSendQueue:
      return {"peer_send_queue", "check the other members and the links to them", kNoCause};
    case kPeerReceiveQueue:
      return {"peer_receive_queue", "check this node's disk and CPU", kNoCause};
    case kPeerMessageSize: return {"peer_message_size", "write smaller batches", kNoCause};
    case kRaftReplies: return {"raft_replies", "check this node's disk", kNoCause};
    case kRaftReads: return {"raft_reads", "check the links between the members", kNoCause};
    case kSnapshotRequests: return {"snapshot_requests", "add fewer members at once", kNoCause};
    case kSnapshotCreation:
      return {"snapshot_creation", "check the disk, its free space and the number of files",
              kNoCause};
    case kCheckedKeys:
      return {"checked_keys", "read fewer keys in a transaction that writes",
              Cause::kTooManyOperations};
    case kSnapshots:
      return {"snapshots", "release snapshots sooner, or use more members",
              Cause::kTooManySnapshots};
    case kChangePolls:
      return {"change_polls", "follow wider ranges with fewer calls", Cause::kTooManyCalls};
    case kHolds: return {"holds", "run fewer contended transactions at once", Cause::kKeysHeld};
    case kHeldWrites:
      return {"held_writes", "shorten the transactions on contended keys", Cause::kKeysHeld};
    case kKeyspaces:
      return {"keyspaces", "drop keyspaces, or use prefixes in one", Cause::kTooManyKeyspaces};
    case kRelayedCalls:
      return {"relayed_calls", "check the other members and the links to them", Cause::kBusy};
    case kCount: break;
  }
  return {};
}

}  // namespace

void NoteLimitReached(Limit limit) { CounterOf(limit).fetch_add(1, std::memory_order_relaxed); }

LimitCount CountOfLimit(Limit limit) {
  const LimitRow row = DescribeLimit(limit);
  return {row.name, row.advice, CounterOf(limit).load(std::memory_order_relaxed)};
}

rpc::Cause CauseOf(Limit limit) { return DescribeLimit(limit).cause; }

std::vector<LimitCount> CountsOfAllLimits() {
  std::vector<LimitCount> counts;
  counts.reserve(kLimitCount);
  for (std::size_t i = 0; i < kLimitCount; ++i) {
    counts.push_back(CountOfLimit(static_cast<Limit>(i)));
  }
  return counts;
}

}  // namespace firn
