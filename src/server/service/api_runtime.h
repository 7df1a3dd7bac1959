// SPDX-License-Identifier: Apache-2.0
//
// What the services of both APIs share: authentication, lanes, and the watches of status and
// streams. Must outlive the replica, whose last callbacks use it. Handlers never see it: each
// service lists the parts that it uses.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "base/clock.h"
#include "cluster/member/node_keys.h"
#include "cluster/member/node_proof.h"
#include "env/owned_lane.h"
#include "peer/peer_transport.h"
#include "replica/replica.h"
#include "rpc/rpc_status.h"
#include "server/access/access_control.h"
#include "server/access/access_guard.h"
#include "server/config/limits.h"
#include "server/member/availability.h"
#include "server/member/shared_key_mark.h"
#include "server/member/snapshot_registry.h"
#include "server/member/status_watch.h"
#include "server/service/node_measurements.h"
#include "server/service/stream_watch.h"

namespace firn::server {

class RelayPort;

// The node that the services run on.
struct ServedNode {
  Replica& replica;
  PeerTransport& peers;
  RelayPort& relay;
  Scheduler& scheduler;
  const Clock& clock;
  const Limits& limits;
  const Availability& availability;
  NodeMeasurements& measured;
  const std::string& directory;
};

struct ApiRuntime : ServedNode {
  struct Options {
    std::size_t worker_threads;
    net::TlsCredentials peer_tls;
    AccessControl::TokenOptions tokens;
    bool has_archive = false;
    std::function<void()> on_key_mark = [] {};  // See SharedKeyMark.
  };
  ApiRuntime(const ServedNode& node, const Options& options);
  ~ApiRuntime();

  AccessGuard::Setup GuardSetup();
  // Waits for all tasks. Stop the replica first, because its last callbacks submit more.
  void DrainLanes();

  SnapshotRegistry snapshots;

  // A task may submit to its own lane and to those above it.
  OwnedLane copying;      // Backups and snapshots, part by part.
  OwnedLane maintenance;  // Flushes and compactions.
  OwnedLane measuring;    // Estimates of space.
  OwnedLane workers;      // Any other step of a call that may block.

  StreamWatch streams;  // Streaming scans.
  StatusWatch status_watch;
  cluster::NodeKeys keys;
  cluster::NodeProofs proofs;
  SharedKeyMark key_mark;
  IdleTokens idle_tokens;
  AccessControl access;
};

}  // namespace firn::server
