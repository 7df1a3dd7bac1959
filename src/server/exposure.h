// SPDX-License-Identifier: Apache-2.0
//
// Which ports of a node other machines can reach without a certificate. That has to be asked for
// (--insecure), and the log says at each start what is open.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "server/config.h"

namespace firn::server {

// Whether only this machine can reach it.
bool IsLoopback(std::string_view address);

// kInvalidArgument names a port that would be open though nobody asked for that.
Result<void> CheckExposure(const Config& config);

// One line for each port that is open, with what that permits.
std::vector<std::string> DescribeExposure(const Config& config);

}  // namespace firn::server
