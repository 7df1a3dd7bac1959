// SPDX-License-Identifier: Apache-2.0
//
// Finds the ports that other machines can reach. Without TLS, such a port requires --insecure.
#pragma once

#include <string>
#include <vector>

#include "firn/result.h"
#include "server/config/config.h"

namespace firn::server {

// Adds one warning per exposed port, for the log at startup.
Result<void> CheckExposure(const Config& config, std::vector<std::string>& warnings);

// Returns a setting and its address, as in "listen db1:7101", at which other machines can connect
// without a certificate, and are refused unless they log in. Empty if there is none.
std::string PortForStrangers(const Config& config);

}  // namespace firn::server
