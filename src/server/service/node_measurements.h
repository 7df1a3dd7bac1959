// SPDX-License-Identifier: Apache-2.0
//
// What the replica and the services measure, for the status pages.
#pragma once

#include "base/clock.h"
#include "server/access/access_log.h"
#include "server/service/call_counts.h"
#include "server/status/latency_diagnosis.h"

namespace firn::server {

struct NodeMeasurements {
  const Clock& clock;
  NodeTimings timings{};
  CallCounts counts{clock, timings};
  AccessLog access_log{clock};
  LatencyWindow latency_window{};
};

}  // namespace firn::server
