// SPDX-License-Identifier: Apache-2.0
//
// What the services of one server share: the replica they speak for, and the threads, pins and
// limits around it. All of it outlives the calls.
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
#include "replica/peer/peer_transport.h"
#include "replica/replica.h"
#include "rpc/support/worker_pool.h"
#include "server/http/node_report.h"
#include "server/services/access_control.h"
#include "server/services/access_guard.h"
#include "server/services/cluster_level.h"
#include "server/services/limits.h"
#include "server/services/node_key.h"
#include "server/services/page.h"
#include "server/services/rpc_counts.h"
#include "server/services/rpc_error.h"

namespace firn::server {

// --- Availability.
//
// Whether the node takes requests of clients, and what it says to them when it does not.
// Thread-safe.

class Availability {
 public:
  bool is_open() const { return is_open_.load(std::memory_order_relaxed); }

  // Nothing new is begun from now on, since the node is being stopped.
  void Drain() { is_open_.store(false); }

  // Members of another cluster take this node for theirs, so that its own data are most likely a
  // second beginning after a lost disk. `by` names them; the first stays. False: it was known.
  bool Claim(const std::string& by) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    if (!claimed_by_.empty()) {
      return false;
    }
    claimed_by_ = by;
    is_open_.store(false);
    return true;
  }
  // Empty: nobody.
  std::string claimed_by() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return claimed_by_;
  }

  // Whether the others were found to go on without this node. They may have closed their
  // connections before it could hear so.
  bool was_removed() const { return was_removed_.load(std::memory_order_relaxed); }
  void NoteRemoved() {
    was_removed_.store(true);
    is_open_.store(false);
  }

  // Of a node that is not open.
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
// Waits for the status of a replica to become what somebody asked for, by looking now and then: for
// rare requests such as a transfer of leadership, which ends somewhere in the cluster and is
// announced by nobody. Thread-safe.

class StatusWatch {
 public:
  // Both outlive it.
  StatusWatch(const Replica& replica, const Clock& clock) : replica_(replica), clock_(clock) {}

  struct Condition {
    std::function<bool(const ReplicaStatus&)> holds;
    std::chrono::nanoseconds limit{0};
    // Called once, from Poll or End: with true, and the status that fulfilled it, or with false.
    std::function<void(bool, const ReplicaStatus&)> done;
  };
  void Await(Condition condition) FIRN_EXCLUDES(mutex_);
  // Begins what may lead to it, and waits. Whether it came to hold.
  bool WaitFor(Scheduler& scheduler, const std::function<void()>& begin,
               std::function<bool(const ReplicaStatus&)> holds, std::chrono::nanoseconds limit)
      FIRN_EXCLUDES(mutex_);

  // To be called every few hundredths of a second. Cheap when nobody waits.
  void Poll() FIRN_EXCLUDES(mutex_);
  // Tells all who wait that it did not happen.
  void End() FIRN_EXCLUDES(mutex_);

 private:
  struct Waiting {
    Condition condition;
    std::chrono::nanoseconds due{0};
  };

  const Replica& replica_;
  const Clock& clock_;
  Mutex mutex_;
  std::vector<Waiting> waiting_ FIRN_GUARDED_BY(mutex_);
};

// --- Stream watch.
//
// Streams hold a snapshot or a checkpoint for as long as their readers take, so their number is
// bounded and a reader that takes nothing for too long loses its stream. Thread-safe.

class StreamWatch {
 public:
  struct Bounds {
    std::size_t count_max = 0;
    std::chrono::nanoseconds idle_max{0};
  };

  // `clock` outlives the watch.
  StreamWatch(const Clock& clock, const Bounds& bounds) : clock_(clock), bounds_(bounds) {}

  // Nothing when there are too many. `cancel` is called at most once, by Sweep, only until Remove
  // has returned; it must not call the watch and must not block.
  std::optional<std::uint64_t> Add(std::function<void()> cancel) FIRN_EXCLUDES(mutex_);
  // It made progress.
  void Touch(std::uint64_t stream) FIRN_EXCLUDES(mutex_);
  void Remove(std::uint64_t stream) FIRN_EXCLUDES(mutex_);
  // Cancels those that stood still for too long; to be called now and then.
  void Sweep() FIRN_EXCLUDES(mutex_);

  std::size_t size() const FIRN_EXCLUDES(mutex_);

 private:
  struct Stream {
    std::function<void()> cancel;  // Null once it was called.
    std::chrono::nanoseconds due{0};
  };

  const Clock& clock_;
  const Bounds bounds_;
  mutable Mutex mutex_;
  std::uint64_t last_ FIRN_GUARDED_BY(mutex_) = 0;
  std::map<std::uint64_t, Stream> streams_ FIRN_GUARDED_BY(mutex_);
};

// --- Service context.

class AccessGuard;
class NodeProofs;

struct ServiceContext {
  Replica& replica;
  const Limits& limits;
  WorkerPool& workers;      // Short work that may wait for a disk.
  WorkerPool& maintenance;  // Flushes and compactions, one after another.
  WorkerPool& copying;      // Backups, part by part.
  ScanPins& pins;
  StreamWatch& streams;  // Of scans.
  StreamWatch& backups;
  StatusWatch& status_watch;
  const PageTokenSeal& seal;
  RpcCounts& counts;
  const Clock& clock;
  NodeTimings& timings;
  RecentPast& past;
  const Availability& availability;
  const AccessControl& access;
  const NodeProofs& proofs;
  const AccessGuard& guard;
  AccessLog& access_log;
  NodeKeys& keys;
  ClusterLevel& level;
  const PeerTransport& peers;
  const std::string& peer_address;  // Where the others are told that this node is.

  NodeId id() const { return replica.identity().node; }
};

// Who leads instead of this node. Takes a copy of the status: for calls that are refused.
LeaderHint LeaderOf(const Replica& replica);
const MemberStatus* FindMember(const ReplicaStatus& status, NodeId id);
bool IsVoter(const ReplicaStatus& status, NodeId id);

}  // namespace firn::server
