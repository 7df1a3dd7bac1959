// SPDX-License-Identifier: Apache-2.0
//
// What the services of one server share: the replica they speak for, and the threads, pins and
// limits around it. All of it outlives the calls.
#pragma once

#include "replica/peer/peer_transport.h"
#include "replica/replica.h"
#include "rpc/support/worker_pool.h"
#include "server/http/node_report.h"
#include "server/services/access_control.h"
#include "server/services/access_log.h"
#include "server/services/availability.h"
#include "server/services/cluster_level.h"
#include "server/services/limits.h"
#include "server/services/node_key.h"
#include "server/services/page_token.h"
#include "server/services/refusal.h"
#include "server/services/rpc_counts.h"
#include "server/services/scan_pins.h"
#include "server/services/status_watch.h"
#include "server/services/stream_watch.h"

namespace firn::server {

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
