// SPDX-License-Identifier: Apache-2.0
//
// Notifications to systemd.
#pragma once

#include <string_view>

#include "firn/result.h"

namespace firn::server {

// Sends `state` ("READY=1", "STOPPING=1"; see sd_notify(3)) to NOTIFY_SOCKET, if that is set.
// Blocks while the manager's queue is full. Returns kIo if sending fails.
Result<void> NotifyServiceManager(std::string_view state);

}  // namespace firn::server
