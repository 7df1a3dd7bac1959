// SPDX-License-Identifier: Apache-2.0
#include "limits/limit.h"

#include <array>
#include <atomic>
#include <cstddef>

namespace firn {
namespace {

constexpr auto kLimitCount = static_cast<std::size_t>(Limit::kCount);

std::atomic<std::uint64_t>& CounterOf(Limit limit) {
  static std::array<std::atomic<std::uint64_t>, kLimitCount> counters{};
  return counters.at(static_cast<std::size_t>(limit));
}

LimitCount DescribeLimit(Limit limit) {
  using enum Limit;
  switch (limit) {
    case kConnections: return {"connections", "close idle connections, or raise --connections-max"};
    case kDescriptors: return {"descriptors", "raise the open file limit"};
    case kCallsPerConnection:
      return {"calls_per_connection", "use more connections, or raise --streams-max"};
    case kOverheadFrames:
      return {"overhead_frames", "find the client that floods the node with HTTP/2 frames"};
    case kStalledClient: return {"stalled_client", "check the clients and their network"};
    case kHeaderSize: return {"header_size", "send fewer headers, or raise --metadata-max"};
    case kMessageSize: return {"message_size", "send smaller requests"};
    case kAnonymousSize:
      return {"anonymous_size", "send smaller requests to methods that need no login"};
    case kRequestFields: return {"request_fields", "split the request"};
    case kOperations: return {"operations", "split the batch or transaction"};
    case kKeySize: return {"key_size", "use shorter keys"};
    case kWriteSize: return {"write_size", "split the write or the value"};
    case kResponseSize: return {"response_size", "ask for fewer keys"};
    case kDeletedKeys: return {"deleted_keys", "delete smaller ranges"};
    case kRequestMemory: return {"request_memory", "raise --request-memory"};
    case kWatchMemory: return {"watch_memory", "cancel watches, or raise --request-memory"};
    case kResponseMemory:
      return {"response_memory", "read large ranges in pages, or raise --request-memory"};
    case kUnreadResponse:
      return {"unread_response", "check the clients, or raise --request-memory"};
    case kSlowResponse:
      return {"slow_response", "read large ranges in pages, or raise --request-memory"};
    case kSlowRequest:
      return {"slow_request", "check the clients' network, or raise --request-memory"};
    case kPagedScans: return {"paged_scans", "finish open scans, or raise --scans-max"};
    case kStreamedScans: return {"streamed_scans", "finish open scans, or raise --scans-max"};
    case kBackups: return {"backups", "run fewer backups at once"};
    case kIdleStream: return {"idle_stream", "check the clients of scans, snapshots and backups"};
    case kMaintenanceQueue:
      return {"maintenance_queue", "ask for fewer flushes and compactions at once"};
    case kEstimateQueue: return {"estimate_queue", "ask for fewer estimates of space at once"};
    case kMonitoringQueue: return {"monitoring_queue", "scrape and probe less often"};
    case kPasswordQueue: return {"password_queue", "reuse tokens, or use client certificates"};
    case kLoginDelay: return {"login_delay", "find the client with the wrong password"};
    case kLoginFailures: return {"login_failures", "find the clients that guess passwords"};
    case kCatchUpQueue: return {"catch_up_queue", "use other members until this one has caught up"};
    case kAlarms: return {"alarms", "disarm alarms"};
    case kLearners: return {"learners", "promote or remove a learner"};
    case kMembershipQueue: return {"membership_queue", "change one member at a time"};
    case kSessions: return {"sessions", "close or reuse sessions"};
    case kSessionResults: return {"session_results", "keep fewer writes of a session in flight"};
    case kWriteQueue:
      return {"write_queue", "check the disks and the quorum, or write less at once"};
    case kForwardQueue:
      return {"forward_queue", "check the link to the leader, or write to the leader"};
    case kForwardWindow: return {"forward_window", "check the links between the members"};
    case kRangeDeletes: return {"range_deletes", "delete fewer ranges, and end long scans"};
    case kColdRowLoads: return {"cold_row_loads", "check the object store"};
    case kPeerSendQueue:
      return {"peer_send_queue", "check the other members and the links to them"};
    case kPeerReceiveQueue: return {"peer_receive_queue", "check this node's disk and CPU"};
    case kPeerMessageSize: return {"peer_message_size", "write smaller batches"};
    case kRaftReplies: return {"raft_replies", "check this node's disk"};
    case kRaftReads: return {"raft_reads", "check the links between the members"};
    case kSnapshotRequests: return {"snapshot_requests", "add fewer members at once"};
    case kSnapshotCreation:
      return {"snapshot_creation", "check the disk, its free space and the number of files"};
    case kCheckedKeys: return {"checked_keys", "read fewer keys in a transaction that writes"};
    case kSnapshots: return {"snapshots", "release snapshots sooner, or use more members"};
    case kChangePolls: return {"change_polls", "follow wider ranges with fewer calls"};
    case kHolds: return {"holds", "run fewer contended transactions at once"};
    case kHeldWrites: return {"held_writes", "shorten the transactions on contended keys"};
    case kKeyspaces: return {"keyspaces", "drop keyspaces, or use prefixes in one"};
    case kCount: break;
  }
  return {};
}

}  // namespace

void NoteLimitReached(Limit limit) { CounterOf(limit).fetch_add(1, std::memory_order_relaxed); }

LimitCount CountOfLimit(Limit limit) {
  LimitCount count = DescribeLimit(limit);
  count.times_reached = CounterOf(limit).load(std::memory_order_relaxed);
  return count;
}

std::vector<LimitCount> CountsOfAllLimits() {
  std::vector<LimitCount> counts;
  counts.reserve(kLimitCount);
  for (std::size_t i = 0; i < kLimitCount; ++i) {
    counts.push_back(CountOfLimit(static_cast<Limit>(i)));
  }
  return counts;
}

}  // namespace firn
