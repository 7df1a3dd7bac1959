// SPDX-License-Identifier: Apache-2.0
//
// Receives the changes that a member pushes (docs/internals/client-transport.md, "Changes").
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "client/database/cluster_link.h"
#include "db/remote/connection.h"

namespace firn::client {

// Decodes a response to Changes or Follow.
Result<remote::ChangePage> ChangePageOf(ClusterLink::Answer answer, std::uint64_t after_revision);

// See Connection::Follow.
std::unique_ptr<remote::ChangeFeed> FollowChanges(SharedLink link,
                                                  const remote::ChangePosition& start,
                                                  std::function<void()> wake);

}  // namespace firn::client
