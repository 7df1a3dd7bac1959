// SPDX-License-Identifier: Apache-2.0
//
// Implements db/remote/connection.h.
#pragma once

#include <chrono>
#include <memory>

#include "client/database/cluster_link.h"
#include "db/remote/connection.h"

namespace firn::client {

// See remote::Connector.
Result<std::shared_ptr<remote::Connection>> OpenConnection(
    LinkSetup setup, std::chrono::milliseconds keep_changes_for);

}  // namespace firn::client
