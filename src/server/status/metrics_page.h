// SPDX-License-Identifier: Apache-2.0
//
// The page /metrics.
#pragma once

#include <string>

#include "server/status/node_report.h"

namespace firn::server {

// Prometheus' text format.
std::string RenderMetrics(const NodeReport& report);

}  // namespace firn::server
