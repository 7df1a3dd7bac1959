// SPDX-License-Identifier: Apache-2.0
//
// etcd's KV service. Writes go through the log, and the receiving node responds once it has applied
// them. Reads wait for a read index from the leader unless they are serializable. Response data is
// read on the call's thread if it is in memory, and on a worker otherwise.
#pragma once

#include <span>

#include "env/owned_lane.h"
#include "replica/replica.h"
#include "server/config/limits.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/page_counts.h"
#include "server/member/availability.h"
#include "server/service/method.h"
#include "server/service/stream_watch.h"

namespace firn::server {

struct EtcdKvService {
  static std::span<const Method> Methods();
  // Has a worker split the segments of KeyCounts that have grown. Call periodically.
  void SplitKeyCounts() const;

  EtcdNode& node;
  Replica& replica;
  const Limits& limits;
  const Availability& availability;
  OwnedLane& workers;
  StreamWatch& streams;  // The streaming scans of both APIs.
  PageCounts counts{};
};

}  // namespace firn::server
