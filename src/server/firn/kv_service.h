// SPDX-License-Identifier: Apache-2.0
//
// KVService (proto/firn/v1/kv.proto): writes, point reads, scans and estimates.
#pragma once

#include <span>

#include "env/owned_lane.h"
#include "replica/replica.h"
#include "server/config/limits.h"
#include "server/firn/page_token.h"
#include "server/firn/scan_pins.h"
#include "server/member/availability.h"
#include "server/member/cluster_level.h"
#include "server/service/method.h"
#include "server/service/stream_watch.h"

namespace firn::server {

struct KvService {
  static std::span<const Method> Methods();

  Replica& replica;
  const Limits& limits;
  const Availability& availability;
  ClusterLevel& level;
  OwnedLane& workers;
  StreamWatch& streams;  // The streaming scans of both APIs.
  ScanPins& pins;
  const PageTokenSeal seal{};
};

}  // namespace firn::server
