// SPDX-License-Identifier: Apache-2.0
//
// The page /api/v1/status.
#pragma once

#include <string>

#include "server/status/node_report.h"

namespace firn::server {

// One JSON object. `with_charts` adds the history and the positions of tables.
std::string RenderStatus(const NodeReport& report, bool with_charts = false);

}  // namespace firn::server
