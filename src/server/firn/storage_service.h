// SPDX-License-Identifier: Apache-2.0
//
// StorageService (proto/firn/v1/storage.proto) inspects, flushes, compacts and backs up the local
// store, reports the space and load of its keys, and ends the snapshots that pin space.
#pragma once

#include <span>

#include "env/owned_lane.h"
#include "replica/replica.h"
#include "server/config/limits.h"
#include "server/member/availability.h"
#include "server/member/shared_key_mark.h"
#include "server/member/snapshot_registry.h"
#include "server/service/method.h"
#include "server/service/stream_watch.h"
#include "server/status/latency_diagnosis.h"
#include "server/usage/load_sampler.h"

namespace firn::server {

class RelayPort;

struct StorageService {
  static std::span<const Method> Methods();

  Replica& replica;
  const Limits& limits;
  const Availability& availability;
  OwnedLane& workers;
  OwnedLane& maintenance;  // Flushes and compactions, one at a time.
  OwnedLane& copying;      // Backups and snapshots, part by part.
  OwnedLane& measuring;    // Estimates of space, one at a time.
  LoadSampler& load;
  StreamWatch& backups;
  const NodeTimings& timings;
  const LatencyWindow& past;
  const SharedKeyMark& key_mark;
  SnapshotRegistry& registry;
  RelayPort& relay;
};

}  // namespace firn::server
