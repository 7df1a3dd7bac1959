// SPDX-License-Identifier: Apache-2.0
//
// Tells a client why the replica failed its request.
#pragma once

#include <string_view>

#include "replica/replica.h"
#include "server/member/rpc_error.h"

namespace firn::server {

// The firn.v1 status of a request that the replica failed, with the leader as a hint.
rpc::RpcStatus StatusOfFailure(CommandStatus status, RequestKind kind, const Replica& replica,
                               std::string_view reason = {});

}  // namespace firn::server
