// SPDX-License-Identifier: Apache-2.0
//
// State shared by a server's services: the replica, its availability, the status and stream
// watches, thread pools, pins and limits. All of it outlives the calls.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "env/scheduler.h"
#include "net/worker_pool.h"
#include "replica/peer/peer_transport.h"
#include "replica/replica.h"
#include "rpc/server_call.h"
#include "server/access/access_control.h"
#include "server/access/access_guard.h"
#include "server/access/node_keys.h"
#include "server/firn/scan_plan.h"
#include "server/member/cluster_level.h"
#include "server/member/rpc_error.h"
#include "server/service/limits.h"
#include "server/service/rpc_counts.h"
#include "server/status/node_report.h"

namespace firn::server {

// --- Availability.
//
// Tracks whether the node accepts client requests, and if not, why. Thread-safe.

class Availability {
 public:
  bool is_open() const { return is_open_.load(std::memory_order_relaxed); }

  // Rejects new requests because the node is shutting down.
  void Drain() { is_open_.store(false); }

  // Records that `by`, in another cluster, claims this node, which most likely lost its disk and
  // founded a second cluster. The first claim wins; later ones return false.
  bool Claim(const std::string& by) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    if (!claimed_by_.empty()) {
      return false;
    }
    claimed_by_ = by;
    is_open_.store(false);
    return true;
  }
  // Empty if unclaimed.
  std::string claimed_by() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return claimed_by_;
  }

  // Whether the node has detected its removal. Peers may disconnect it before it receives that
  // entry.
  bool was_removed() const { return was_removed_.load(std::memory_order_relaxed); }
  void NoteRemoved() {
    was_removed_.store(true);
    is_open_.store(false);
  }

  // Requires !is_open().
  RpcError WhyClosed() const {
    const std::string by = claimed_by();
    return by.empty() ? Draining() : Claimed(by);
  }

 private:
  std::atomic<bool> is_open_{true};
  std::atomic<bool> was_removed_{false};
  mutable Mutex mutex_;
  std::string claimed_by_ FIRN_GUARDED_BY(mutex_);
};

// --- Status watch.
//
// Polls the replica's status until a condition holds. Meant for rare requests that complete
// elsewhere without a notification, such as leadership transfers. Thread-safe.

class StatusWatch {
 public:
  // The arguments must outlive the watch.
  StatusWatch(const Replica& replica, const Clock& clock) : replica_(replica), clock_(clock) {}

  struct Condition {
    std::function<bool(const ReplicaStatus&)> holds;
    std::chrono::nanoseconds limit{0};
    // Called once, from Poll or End, with whether the condition held and the current status.
    std::function<void(bool, const ReplicaStatus&)> done;
  };
  void Await(Condition condition) FIRN_EXCLUDES(mutex_);
  // Calls `begin`, then blocks. Returns whether the condition held within `limit`.
  bool WaitFor(Scheduler& scheduler, const std::function<void()>& begin,
               std::function<bool(const ReplicaStatus&)> holds, std::chrono::nanoseconds limit)
      FIRN_EXCLUDES(mutex_);

  // Call every few tens of milliseconds. Cheap if there are no waiters.
  void Poll() { Complete(false); }
  // Fails all pending waits.
  void End() { Complete(true); }

 private:
  struct Waiting {
    Condition condition;
    std::chrono::nanoseconds due{0};
  };

  void Complete(bool fail_all) FIRN_EXCLUDES(mutex_);

  const Replica& replica_;
  const Clock& clock_;
  Mutex mutex_;
  std::vector<Waiting> waiting_ FIRN_GUARDED_BY(mutex_);
};

// --- Stream watch.
//
// An open stream holds a snapshot or checkpoint, so this limits the number of streams and cancels
// those whose readers stall. Thread-safe.

class StreamWatch {
 public:
  struct Bounds {
    std::size_t count_max = 0;
    std::chrono::nanoseconds idle_max{0};
  };

  // `clock` outlives the watch.
  StreamWatch(const Clock& clock, const Bounds& bounds) : clock_(clock), bounds_(bounds) {}

  // Returns nullopt at the limit. Sweep calls `cancel` at most once, and never after Remove
  // returns. It must not block or call the watch.
  std::optional<std::uint64_t> Add(std::function<void()> cancel) FIRN_EXCLUDES(mutex_);
  // Resets the stream's idle timeout.
  void Touch(std::uint64_t stream) FIRN_EXCLUDES(mutex_);
  void Remove(std::uint64_t stream) FIRN_EXCLUDES(mutex_);
  // Cancels stalled streams. Call periodically.
  void Sweep() FIRN_EXCLUDES(mutex_);

  std::size_t size() const FIRN_EXCLUDES(mutex_);

 private:
  struct Stream {
    std::function<void()> cancel;  // Null once called.
    std::chrono::nanoseconds due{0};
  };

  const Clock& clock_;
  const Bounds bounds_;
  mutable Mutex mutex_;
  std::uint64_t last_ FIRN_GUARDED_BY(mutex_) = 0;
  std::map<std::uint64_t, Stream> streams_ FIRN_GUARDED_BY(mutex_);
};

// --- Service context.

struct ServiceContext {
  Replica& replica;
  const Limits& limits;
  WorkerPool& workers;      // Short tasks that may block on disk I/O.
  WorkerPool& maintenance;  // Flushes and compactions, one at a time.
  WorkerPool& copying;      // Backups, part by part.
  ScanPins& pins;
  StreamWatch& streams;  // Streaming scans.
  StreamWatch& backups;
  StatusWatch& status_watch;
  const PageTokenSeal& seal;
  RpcCounts& counts;
  const Clock& clock;
  NodeTimings& timings;
  LatencyWindow& past;
  const Availability& availability;
  const AccessControl& access;
  const NodeProofs& proofs;
  const AccessGuard& guard;
  AccessLog& access_log;
  NodeKeys& keys;
  ClusterLevel& level;
  const PeerTransport& peers;
  const std::string& peer_address;  // As advertised.

  NodeId id() const { return replica.identity().node; }
};

// Returns the leader unless it is this node. Copies the status, so use it only on error paths.
LeaderHint LeaderOf(const Replica& replica);
const MemberStatus* FindMember(const ReplicaStatus& status, NodeId id);
bool IsVoter(const ReplicaStatus& status, NodeId id);
// The replica also reports `needs_space` when it has run out of descriptors.
bool IsDiskFull(const ReplicaStatus& status);

// --- Services.

// `node` outlives the service.
void AddKvService(MethodMap& methods, const ServiceContext& node);
void AddStorageService(MethodMap& methods, const ServiceContext& node);

}  // namespace firn::server
