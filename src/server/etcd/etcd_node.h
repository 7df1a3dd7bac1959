// SPDX-License-Identifier: Apache-2.0
//
// State and helpers shared by the etcd services. The state is thread-safe and outlives all calls.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/command.h"
#include "etcd/rpc.pb.h"
#include "etcd/watch_hub.h"
#include "server/etcd/lease_ids.h"
#include "server/etcd/login_throttle.h"
#include "server/etcd/open_streams.h"
#include "server/etcd/page_counts.h"
#include "server/etcd/password_workers.h"
#include "server/etcd/quota.h"
#include "server/service/call_context.h"
#include "server/service/service_context.h"

namespace firn::server {

// --- Shared state.

// Name prefix of temporary snapshot files.
inline constexpr std::string_view kSnapshotPrefix = "etcd-snapshot-";

// --- Alarms and quota.

// The replicated alarms, plus NOSPACE for this member while its disk is full.
std::vector<etcd::Alarm> ActiveAlarms(const ServiceContext& server);

// --- Shared state and command submission.

struct EtcdNode {
  const ServiceContext& server;
  // Forwards a membership change to the leader. Blocks.
  const std::function<MembershipReply(const MembershipRequest&)> change_at_leader;
  const std::string snapshot_directory;  // Where snapshots are written before they are sent.
  etcd::WatchHub hub;
  LeaseIds ids;
  OpenStreams streams;
  PageCounts counts{};
  Quota quota{};
  const std::shared_ptr<std::atomic<int>> renewals_in_flight = std::make_shared<std::atomic<int>>();
  LoginThrottle throttle;
  PasswordWorkers passwords;  // Destroyed first: its threads use the members above.

  // Sets the cluster ID, member ID, term and the given revision.
  void FillHeader(etcdserverpb::ResponseHeader& header, std::uint64_t revision) const;
  // Uses the current revision.
  void FillHeader(etcdserverpb::ResponseHeader& header) const;
};

struct EtcdOutcome {
  RpcStatus status;          // Covers both replication failures and `result.refusal`.
  etcd::TxnResult result{};  // Set if this node has applied the command.
};

// Proposes a command authorized at `auth_revision` and calls `then` on `runner`, which must live
// until then. Retries while there is no leader, because etcd clients do not retry writes.
void Submit(EtcdNode& node, TaskRunner& runner, const etcd::Command& command,
            std::uint64_t auth_revision, std::function<void(const EtcdOutcome&)> then);
// As above, but restarts the call if permissions have changed.
void Submit(EtcdNode& node, CallContext& call, const etcd::Command& command,
            std::function<void(const EtcdOutcome&)> then);

// As above, then fills `header` and ends the call with the command's status.
void SubmitAndEnd(EtcdNode& node, CallContext& call, const etcd::Command& command,
                  etcdserverpb::ResponseHeader& header);

// Calls `then` on the call's thread once this node has applied all previously acknowledged writes.
// Restarts the call instead if permissions have changed, and ends it if there is no quorum.
void AwaitLinearizable(EtcdNode& node, CallContext& call, std::function<void()> then);
// As above, then runs `read` on a worker and ends the call with its status.
void ReadAndEnd(EtcdNode& node, CallContext& call, etcdserverpb::ResponseHeader& header,
                std::function<RpcStatus()> read);

// Calls `then` on the call's thread after a linearizable read, or without one if there is no
// quorum.
void CatchUpIfPossible(EtcdNode& node, CallContext& call, std::function<void()> then);

// Queries the leader about a lease. Thread-safe.
void AskLease(EtcdNode& node, const etcd::AskLease& question,
              std::function<void(CommandStatus, const etcd::LeaseAnswer&)> then);

}  // namespace firn::server
