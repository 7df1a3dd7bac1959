// SPDX-License-Identifier: Apache-2.0
// Lets a leader answer reads without a round of messages (Raft dissertation §6.4.1).
//
// The leader stamps each heartbeat with its clock. A member may answer with a promise to elect no
// successor for some time (lease_promise.h). The leader counts that time from the stamp, so a
// delayed message or a paused process only shortens it. The lease holds while the promises of a
// quorum of the current voters do.
//
// Raft knows nothing of leases: the driver passes each message through this class. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>

#include "base/clock.h"
#include "raft/raft.h"
#include "replica/lease_gate.h"
#include "replica/types/driver_config.h"

namespace firn {

class LeaderLease {
 public:
  LeaderLease(const DriverConfig& config, const Clock& clock)
      : duration_(config.leader_lease),
        clock_(clock),
        gate_(std::make_shared<LeaseGate>(clock, config.timings)) {}

  void Receive(const RaftMessage& message, const Raft& raft);
  // Call before the message leaves.
  void Stamp(RaftMessage& message, const Raft& raft);
  // Gives up all promises, also those that are on their way. Call when the leadership ends.
  void Revoke();

  // Whether the commit index is a read index.
  bool Holds(const Raft& raft) const;
  // Whether a read should cause heartbeats. The gate closes then, so that the driver sees a read.
  bool IsRenewalDue(const Raft& raft) const { return clock_.Now() >= RenewalTime(raft); }
  void UpdateGate(const Raft& raft, bool is_store_fit);
  std::shared_ptr<const LeaseGate> gate() const { return gate_; }

 private:
  struct Grant {
    std::chrono::nanoseconds renew_at{0};
    std::chrono::nanoseconds expiry{0};
  };

  bool IsUsable(const Raft& raft) const;
  std::uint64_t NextStamp();
  std::chrono::nanoseconds RenewalTime(const Raft& raft) const;
  std::chrono::nanoseconds QuorumTime(const Raft& raft,
                                      std::chrono::nanoseconds Grant::* time) const;

  const std::chrono::milliseconds duration_;
  const Clock& clock_;
  const std::shared_ptr<LeaseGate> gate_;
  std::map<NodeId, Grant> grants_;
  std::chrono::nanoseconds last_stamp_{0};
  std::chrono::nanoseconds revoked_stamp_{0};  // Replies up to this stamp do not count.
  LogIndex announced_;  // Another member may have applied the log up to here.
};

}  // namespace firn
