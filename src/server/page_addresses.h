// SPDX-License-Identifier: Apache-2.0
//
// How the status port relates to the node's other addresses. Pure functions.
#pragma once

#include <string>

#include "server/config/config.h"
#include "server/status/key_viewer.h"

namespace firn::server {

// Returns the URL of the live page for those who reach the advertised `client` address, or "" if
// they cannot reach the page. `bound` is the address of the status port, or empty.
std::string PageUrl(const Config& config, const std::string& bound, const std::string& client);

PortProtection PortProtectionOf(const Config& config);

}  // namespace firn::server
