// SPDX-License-Identifier: Apache-2.0
//
// Raises the cluster level for a call whose command would stop a member of an older release.
#pragma once

#include <cstdint>

#include "server/firn/key_service.h"
#include "server/service/call_context.h"

namespace firn::server {

// Returns true if the level allows the command. Otherwise it takes over the call: it restarts the
// call once the level has risen, or ends it and names the member in the way.
bool RequireLevel(const KeyService& service, CallContext& call, Command::Kind kind);
// The same for the size of the command. It passes every command that is not a wide commit.
bool RequireLevelForSize(const KeyService& service, CallContext& call, const Command& command);
// For a call that works at any level, but better at this one. Takes over the call, and restarts it
// once the level has risen, or when that proves impossible or slow.
void TryLevel(const KeyService& service, CallContext& call, std::uint64_t level);

}  // namespace firn::server
