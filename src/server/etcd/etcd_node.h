// SPDX-License-Identifier: Apache-2.0
//
// This node as etcd's handlers use it: it takes their commands to the log, and tells them when they
// may read. Thread-safe. Must outlive the replica, which answers commands until it is destroyed.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "env/owned_lane.h"
#include "etcd/command.h"
#include "etcd/rpc.pb.h"
#include "replica/replica.h"
#include "replica/types/timings.h"
#include "server/access/task_runner.h"
#include "server/config/limits.h"
#include "server/etcd/quota.h"
#include "server/member/availability.h"
#include "server/service/call_context.h"

namespace firn::server {

struct EtcdOutcome {
  rpc::RpcStatus status;     // Covers both replication failures and `result.error`.
  etcd::TxnResult result{};  // Set if this node has applied the command.
};

class EtcdNode {
 public:
  struct Setup {
    Replica& replica;
    const Limits& limits;
    const Availability& availability;
    OwnedLane& workers;
    const Clock& clock;
    EtcdMeasurements& measurements;
  };
  explicit EtcdNode(const Setup& setup)
      : setup_(setup),
        quota_(setup.replica, setup.clock, setup.workers, setup.limits.etcd_quota_bytes) {}

  const Quota& quota() const { return quota_; }
  NodeId id() const { return setup_.replica.identity().node; }
  // Sets the cluster ID, member ID, term and the given revision.
  void FillHeader(etcdserverpb::ResponseHeader& header, std::uint64_t revision) const;
  // Uses the current revision.
  void FillHeader(etcdserverpb::ResponseHeader& header) const;
  // The replicated alarms, plus NOSPACE for this member while its disk is full.
  std::vector<etcd::Alarm> ActiveAlarms() const;

  // Proposes a command authorized at `auth_revision` and calls `then` on `runner`, which must live
  // until then. Retries while there is no leader, because etcd clients do not retry writes.
  void Submit(TaskRunner& runner, const etcd::Command& command, std::uint64_t auth_revision,
              std::function<void(const EtcdOutcome&)> then);
  // As above, but restarts the call if permissions have changed.
  void Submit(CallContext& call, const etcd::Command& command,
              std::function<void(const EtcdOutcome&)> then);

  // As above, then fills `header` and ends the call with the command's status.
  void SubmitAndEnd(CallContext& call, const etcd::Command& command,
                    etcdserverpb::ResponseHeader& header);

  // Calls `then` on the call's thread once this node has applied all previously acknowledged
  // writes. Restarts the call instead if permissions have changed, and ends it if there is no
  // quorum.
  void AwaitLinearizable(CallContext& call, std::function<void()> then) const;
  // As above, then runs `read` on a worker and ends the call with its status.
  void ReadAndEnd(CallContext& call, etcdserverpb::ResponseHeader& header,
                  std::function<rpc::RpcStatus()> read) const;

  // Calls `then` on the call's thread after a linearizable read, or without one if there is no
  // quorum.
  void CatchUpIfPossible(CallContext& call, std::function<void()> then) const;

  // Queries the leader about a lease. Thread-safe.
  void AskLease(const etcd::AskLease& question,
                std::function<void(CommandStatus, const etcd::LeaseAnswer&)> then) const;

 private:
  void SubmitWithinQuota(TaskRunner& runner, std::string command, std::uint64_t auth_revision,
                         std::function<void(const EtcdOutcome&)> then);
  void RaiseNoSpace(TaskRunner& runner, std::uint64_t auth_revision,
                    std::function<void(const EtcdOutcome&)> then);

  const Setup setup_;
  Quota quota_;
};

// Returns the active alarms as pairs of a type, such as "NOSPACE", and a member.
std::set<std::pair<std::string, NodeId>> NamedAlarms(const EtcdNode& node);

}  // namespace firn::server
