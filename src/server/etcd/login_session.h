// SPDX-License-Identifier: Apache-2.0
//
// Opens a session of firn.v1 as part of a login (docs/reference/protocol.md, "Start in one round
// trip"). OpenSession needs the login's token, so it would cost the client another round trip.
//
// The session is optional: if it cannot be opened, the login succeeds without it. The client
// then calls OpenSession, which reports the cause.
#pragma once

#include "replica/replica.h"
#include "server/service/call_context.h"

namespace firn::server {

// Ends a successful login, with a session for `user` if the call asks for one. The password must
// have been checked at the user's auth revision, and the name must outlive the call. Any thread.
void EndLogin(Replica& replica, CallContext& call, const Author& user);

}  // namespace firn::server
