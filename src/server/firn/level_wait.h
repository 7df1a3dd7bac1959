// SPDX-License-Identifier: Apache-2.0
//
// Raises the cluster level for a call whose command would stop a member of an older release.
#pragma once

#include "server/firn/key_service.h"
#include "server/service/call_context.h"

namespace firn::server {

// Returns true if the level allows the command. Otherwise it takes over the call: it restarts the
// call once the level has risen, or ends it and names the member in the way.
bool RequireLevel(const KeyService& service, CallContext& call, Command::Kind kind);

}  // namespace firn::server
