// SPDX-License-Identifier: Apache-2.0
//
// etcd's Lease service. Grants and revocations go through the log. The leader reports remaining
// TTLs, after a quorum has confirmed its leadership.
#pragma once

#include <atomic>
#include <span>

#include "base/clock.h"
#include "env/owned_lane.h"
#include "replica/replica.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/lease_ids.h"
#include "server/member/availability.h"
#include "server/member/status_watch.h"
#include "server/service/method.h"

namespace firn::server {

struct EtcdLeaseService {
  static std::span<const Method> Methods();

  EtcdNode& node;
  Replica& replica;
  const Availability& availability;
  OwnedLane& workers;
  StatusWatch& status_watch;
  const Clock& clock;
  LeaseIds& ids;
  std::atomic<int> renewals_in_flight{0};  // Of all streams.
};

}  // namespace firn::server
