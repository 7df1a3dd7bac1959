// SPDX-License-Identifier: Apache-2.0
//
// State shared by a server's services: the replica, its availability, the status and stream
// watches, thread pools, pins and limits. All of it outlives the calls.
#pragma once

#include <string>

#include "base/clock.h"
#include "net/worker_pool.h"
#include "replica/peer/peer_transport.h"
#include "replica/replica.h"
#include "rpc/server_call.h"
#include "server/access/access_control.h"
#include "server/access/access_guard.h"
#include "server/access/node_keys.h"
#include "server/firn/page_token.h"
#include "server/firn/scan_pins.h"
#include "server/member/availability.h"
#include "server/member/cluster_level.h"
#include "server/member/status_watch.h"
#include "server/service/limits.h"
#include "server/service/rpc_counts.h"
#include "server/service/stream_watch.h"
#include "server/status/latency_diagnosis.h"

namespace firn::server {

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

// `node` outlives the service.
void AddKvService(MethodMap& methods, const ServiceContext& node);
void AddStorageService(MethodMap& methods, const ServiceContext& node);

}  // namespace firn::server
