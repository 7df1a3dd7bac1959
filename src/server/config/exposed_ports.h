// SPDX-License-Identifier: Apache-2.0
//
// Finds the ports that other machines can reach without TLS. Such a port requires --insecure.
#pragma once

#include <string>
#include <vector>

#include "firn/result.h"
#include "server/config/config.h"

namespace firn::server {

// Adds one warning per exposed port, for the log at startup.
Result<void> CheckExposure(const Config& config, std::vector<std::string>& warnings);

}  // namespace firn::server
